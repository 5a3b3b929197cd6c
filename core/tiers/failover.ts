/**
 * What a tier promises when its writer fails, and `npm run drill` holds it to. Its `visitors/writes.sh` has the functions that
 * operations/measure/probes/writes.sh lists.
 */
export interface Failover {
  /** For which at most no write is acknowledged. */
  seconds: number;
  /** Whether all that was acknowledged is there afterwards. */
  keepsAll: boolean;
  /** Seconds after which an elected writer hands over that clients alone can't reach; see core/tiers/elected. */
  yieldsAfter?: number;
  /** Instead: after how long connections on that port are ended with a peer whose machine is silent. */
  hangsUp?: { port: number; seconds: number };
  /** The key of the stack file for which a writer's machine is reset when its daemons hang or die. */
  resetBy?: string;
}
