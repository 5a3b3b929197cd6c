import { requireAtLeast, type ServerSettingRule } from "../serverSettings.ts";

export const POSTGRESQL_SETTING_RULES: ServerSettingRule[] = [
  { names: "wal_sender_timeout", cause: "is managed by ha-cluster", hint: "use `database.leaderTtl`" },
  {
    names: `synchronous_standby_names hot_standby(_feedback)? wal_log_hints wal_retrieve_retry_interval primary_.*
      recovery_(target.*|min_apply_delay|end_command) restore_command promote_trigger_file archive_cleanup_command`,
    cause: "can break Patroni's replication or failover",
  },
  { names: "fsync full_page_writes", cause: "can lose acknowledged writes in a power failure" },
  {
    names: "synchronous_commit",
    accepts: (value) => ["true", "on", "remote_apply"].includes(value),
    cause: "can lose acknowledged writes in a failover",
    hint: "remove it, and use `SET LOCAL synchronous_commit` in the transactions that may be lost",
  },
  {
    names: "wal_level",
    accepts: (value) => ["replica", "logical"].includes(value),
    cause: "does not support standbys",
    hint: "write `replica` or `logical`",
  },
  {
    names: `listen_addresses port cluster_name unix_socket_.* data_directory (config|hba|ident|external_pid)_file
      include(_.*)? password_encryption default_transaction_read_only logging_collector log_destination lc_messages`,
    cause: "would break ha-cluster's health checks, backups or recovery",
  },
  {
    names: "default_transaction_isolation",
    accepts: (value) => !/serializable/i.test(value),
    cause: "would make every query on a standby fail, including Patroni's",
    hint: "choose the serializable level in the application's sessions instead",
  },
  {
    names: "wal_keep_size max_slot_wal_keep_size",
    accepts: (value) => /^[1-9]\d*GB$/.test(value),
    cause: "must keep at least 1 GB of WAL for standbys and backups",
    hint: "write whole gigabytes, such as `4GB`",
  },
  // Standbys and base backups need WAL senders and replication slots.
  requireAtLeast("max_wal_senders max_replication_slots", 10),
  // Patroni silently ignores lower values.
  requireAtLeast("max_connections", 25),
  requireAtLeast("max_locks_per_transaction", 32),
  requireAtLeast("max_worker_processes", 2),
  requireAtLeast("max_prepared_transactions superuser_reserved_connections", 0),
];
