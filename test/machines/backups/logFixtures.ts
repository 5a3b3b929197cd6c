/** One engine's commands for the tests of the log archive. */
interface LogFixture {
  /** `database.settings` that restart the database. */
  restartSettings: object;
  /** A table with the numbers from 1 to 20,000 in its column `seq`. */
  series: string;
  /** As the administrator: moves on until the server would no longer keep the current log for its own needs. */
  advanceLog: string;
  /** As the administrator: deletes the log that nothing retains. */
  trimLog: string;
  /** Lowers the limit of the retained log until `advanceLog` exceeds it, with `database.settings` or with SQL. */
  lowLimit: { settings: object } | { sql: string; undo: string };
  /** A shell command that prints what the server retains for the archive. */
  listRetained: string;
}

export const LOG_FIXTURES: Record<string, LogFixture> = {
  galera: {
    restartSettings: { innodb_ft_min_token_size: 2 },
    series: "seq_1_to_20000",
    advanceLog: "FLUSH LOCAL BINARY LOGS",
    trimLog: "FLUSH LOCAL BINARY LOGS; DO SLEEP(3); FLUSH LOCAL BINARY LOGS",
    lowLimit: {
      sql: "SET GLOBAL binlog_expire_logs_seconds = 1",
      undo: "SET GLOBAL binlog_expire_logs_seconds = 21600",
    },
    listRetained: "ls /var/lib/mysql | grep ha-cluster-log || :",
  },
  postgresql: {
    restartSettings: { max_connections: 210 },
    series: "generate_series(1, 20000) seq",
    // 70 segments exceed wal_keep_size, and empty ones are the cheapest to write.
    advanceLog: `${"SELECT pg_switch_wal(); SELECT pg_logical_emit_message(true, '', '');\n".repeat(70)} CHECKPOINT`,
    trimLog: "CHECKPOINT",
    lowLimit: { settings: { max_slot_wal_keep_size: "1GB" } },
    listRetained:
      "cd /var/lib/postgresql/ha-cluster; ls pg_replslot | grep backup; grep slot postgresql.auto.conf || :",
  },
};
