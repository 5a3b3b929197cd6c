/** Names of the environment variables that control one run of the program. Only program/options.ts reads them. */
export const SWITCHES = {
  /** Ids of servers that leave the cluster and are lost for good. They are deleted without being decommissioned. */
  lostServers: "HA_CLUSTER_LOST_SERVERS",
  /** The number of the run that this one may overwrite although the checkout or the state is older. */
  overwriteRun: "HA_CLUSTER_OVERWRITE_RUN",
  /** The `database.tls` step that the servers are really at, when the state was restored from a backup. */
  deployedDatabaseTls: "HA_CLUSTER_DEPLOYED_DATABASE_TLS",

  /** Set by `replace`: host names of the servers to recreate. */
  serversToReplace: "HA_CLUSTER_MAY_REPLACE",
  /** Set by `verify --repair`: host names of servers that Nova has rebuilt from their user data. */
  rebuiltServers: "HA_CLUSTER_REBUILT",
  /** Set by `verify --repair`: host names of servers that are not serving. */
  unhealthyServers: "HA_CLUSTER_UNWELL",
  /** Set by `verify --repair` for `pulumi up --target`. The program cannot detect that itself, and would record the rollout as complete. */
  targetedRun: "HA_CLUSTER_IN_PART",
  /** Set by `recover`, which runs the program to learn what an interrupted run may have created. */
  recoveryRun: "HA_CLUSTER_RECOVERS",
} as const;

/** Older names that are still accepted. The current name wins if both are set. */
export const SWITCH_ALIASES: Partial<Record<keyof typeof SWITCHES, string>> = {
  lostServers: "HA_CLUSTER_UNHEARD",
  overwriteRun: "HA_CLUSTER_MAY_TAKE_BACK",
  deployedDatabaseTls: "HA_CLUSTER_TLS",
};
