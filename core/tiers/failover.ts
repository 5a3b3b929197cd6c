/**
 * A tier's guarantees when its writer fails, which `ha-cluster drill` verifies. The tier's `on-demand/writes.sh`
 * implements the functions listed in operations/measure/probes/writes.sh.
 */
export interface FailoverGuarantee {
  /** The longest time during which no write is acknowledged. */
  seconds: number;
  /** Whether every acknowledged write survives the failover. */
  keepsAcknowledgedWrites: boolean;
  /** The seconds after which an elected writer steps down if its peers can reach it but clients cannot; see core/tiers/elected. */
  stepDownSeconds?: number;
  /** The alternative to `stepDownSeconds`: connections on this port to an unreachable peer are closed after these seconds. */
  closesDeadConnections?: { port: number; seconds: number };
  /** The stack file key that enables resetting the writer's server when its daemons hang or crash. */
  resetBy?: string;
}
