/** Names of the environment variables that control one run of the program. Only program/options.ts reads them. */
export const RUN_ENV_VARIABLES = {
  /**
   * IDs of permanently lost servers that are being removed from the cluster. ha-cluster does not log in to drain them
   * before their deletion.
   */
  lostServers: "HA_CLUSTER_LOST_SERVERS",
  /** The number of a newer `pulumi up` run whose changes may be overwritten from an older checkout or Pulumi state. */
  overwriteRun: "HA_CLUSTER_OVERWRITE_RUN",
  /** The `database.tls` value that the servers actually use. Needed after restoring the Pulumi state from a backup. */
  deployedDatabaseTls: "HA_CLUSTER_DEPLOYED_DATABASE_TLS",
  /** Allows restarting or stopping the last healthy server of an application group. */
  restartLastHealthy: "HA_CLUSTER_RESTART_LAST_HEALTHY",

  /** Set by `ha-cluster replace`: host names of the servers to recreate. */
  serversToReplace: "HA_CLUSTER_MAY_REPLACE",
  /** Set by `verify --repair`: host names of servers that Nova has rebuilt from their user data. */
  rebuiltServers: "HA_CLUSTER_REBUILT",
  /** Set by `verify --repair`: host names of servers that are not serving traffic. */
  unhealthyServers: "HA_CLUSTER_UNWELL",
  /**
   * Marks a `pulumi up --target` run started by `verify --repair`. It counts as unfinished, so that the next run pushes
   * to every server.
   */
  targetedRun: "HA_CLUSTER_IN_PART",
  /**
   * Set by `ha-cluster recover`, which runs the Pulumi program to list the resources that an interrupted `pulumi up`
   * may have created.
   */
  recoveryRun: "HA_CLUSTER_RECOVERS",
  /** Set by a command that holds the operation lock for the `pulumi up` that it starts. */
  lockHeld: "HA_CLUSTER_LOCK_HELD",
  /** Set by commands that need the arguments of `HaCluster`: the program writes them to this file, and stops. */
  argsFile: "HA_CLUSTER_ARGS_FILE",
  /** Set by the toolchain's own language host, whose command plugin needs no SSH agent. */
  ownCommandPlugin: "HA_CLUSTER_OWN_COMMAND_PLUGIN",
} as const;
