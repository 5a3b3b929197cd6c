import { requireAtLeast, type ServerSettingRule } from "../serverSettings.ts";

export const MARIADB_SETTING_RULES: ServerSettingRule[] = [
  { names: "skip_name_resolve", cause: "is always on" },
  {
    names: "(loose|skip|enable|disable|maximum|autoset)_.*",
    cause: "starts with an option prefix, which is not supported",
    hint: "write the plain name of the variable, with a value such as `false`",
  },
  {
    names: "enforce_storage_engine",
    cause: "is managed by ha-cluster",
    hint: "use `database.enforceInnodb`",
  },
  { names: "ssl(_.*)? require_secure_transport", cause: "is managed by ha-cluster", hint: "use `database.tls`" },
  {
    names: `wsrep_(?!slave_threads|sync_wait|retry_autocommit|log_conflicts|max_ws_|trx_fragment_|auto_increment_control).*
      binlog_format binlog_(do|ignore)_db replicate_.* server_id gtid_.* auto_increment_.* innodb_autoinc_lock_mode innodb
      (default_)?storage_engine lower_case_table_names innodb_page_size (innodb_|transaction_|tx_)?read_only
      innodb_force_recovery`,
    cause: "can break Galera's replication or state transfers",
  },
  {
    names: "innodb_flush_log_at_trx_commit innodb_doublewrite sync_binlog debug_no_sync",
    cause: "can lose acknowledged writes in a power failure",
  },
  {
    names: `log_bin(_.*)? log_basename log_slave_updates binlog_row_image binlog_expire_logs_seconds expire_logs_days
      secure_timestamp bind_address port socket unix_socket user chroot pid_file log_error basedir datadir
      innodb_data_(file_path|home_dir) innodb_log_group_home_dir innodb_undo_directory aria_log_dir_path init_file
      autocommit`,
    cause: "would break ha-cluster's health checks, backups or recovery",
  },
  {
    names: "max_statement_time",
    cause: "would also abort restores and imports",
    hint: "set it in the application's sessions instead",
  },
  {
    names: "sql_mode",
    accepts: (value) => !/ansi|db2|maxdb|mssql|oracle|postgres|no_backslash|empty_string|^[1-9]/i.test(value),
    cause: "changes the SQL syntax that ha-cluster's scripts use",
    hint: "set that mode in the application's sessions instead",
  },
  {
    names: "default_time_zone",
    accepts: (value) => /^(SYSTEM|[+-](0?\d|1[0-2]):[0-5]\d|\+13:00)$/.test(value),
    cause: "is not an offset from UTC, and a new node must start before it has the tables of named time zones",
    hint: 'write an offset such as `"+01:00"`, or set `time_zone` in the application\'s sessions',
  },
  requireAtLeast("max_connections", 25),
  requireAtLeast("wait_timeout interactive_timeout", 10),
];
