/**
 * What a database engine or data store guarantees when its writer node fails, as verified by `ha-cluster drill`. Its
 * `on-demand/writes.sh` implements the functions listed in commands/drill/probes/writes.sh.
 */
export interface FailoverGuarantee {
  /** The longest write outage during a failover, in seconds. */
  seconds: number;
  /** Whether every acknowledged write survives the failover. */
  keepsAcknowledgedWrites: boolean;
  /** The milliseconds between the test writes of a drill. Default: 200. Raise it if the database client is slow to start. */
  writeIntervalMs?: number;
  /** The seconds after which an elected writer steps down if its peers can reach it but clients cannot; see core/tiers/elected. */
  stepDownSeconds?: number;
  /** Closes connections to an unreachable peer on `port` after `seconds`. Used instead of `stepDownSeconds`. */
  closesDeadConnections?: { port: number; seconds: number };
  /** The stack file key that enables resetting the writer's server when its daemons hang or crash. */
  watchdogSettingName?: string;
}
