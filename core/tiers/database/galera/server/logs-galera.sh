#!/bin/sh
# The point-in-time recovery hooks for MariaDB with Galera; see backup-logs.sh. Sourced by backup-sql.sh.
# A log position is the number of a binary log file.
set -eu

BINARY_LOG_PREFIX=/var/lib/mysql/ha-cluster-log

galera_log_to_dump_size_ratio() { echo 1; }

galera_purge_logs() { galera_admin_query 'PURGE BINARY LOGS BEFORE NOW()'; }

galera_has_log() { logs_are_archived && [ "$(galera_admin_query 'SELECT @@log_bin' 2>/dev/null)" != 0 ]; }

# MariaDB keeps its binary log for binlog_expire_logs_seconds, whatever its size.
galera_retain_logs() { :; }

galera_release_logs() { :; }

galera_server_run_id() { unit_property mariadb InvocationID; }

galera_log_position() { galera_admin_query 'SHOW MASTER STATUS' | sed 's/\t.*//; s/.*\.0*//' | grep .; }

galera_flush_transaction_log() (
    unix_time=$(date +%s)
    galera_wait_for_replication && galera_admin_query 'FLUSH LOCAL BINARY LOGS' && position=$(galera_log_position) &&
        echo "$unix_time $position $(galera_log_fingerprint "$position")"
)

galera_log_file() { printf '%s.%06d\n' $BINARY_LOG_PREFIX "$1"; }

galera_log_files() { seq -f "$BINARY_LOG_PREFIX.%06.0f" "$1" $(($2 - 1)); }

galera_log_files_since() { printf '%s\n' "$BINARY_LOG_PREFIX".[0-9]* | awk -F . -v first="$1" 'NF == 2 && $2 + 0 >= first'; }

galera_log_kib_since() { galera_log_files_since "$1" | xargs -r du -k | awk '{ kib += $1 } END { printf "%d\n", kib }'; }

# Prints the file's inode and the time of its first event. A full state transfer deletes the log, and may reuse its numbers.
galera_log_fingerprint() { echo "$(stat -c %i "$(galera_log_file "$1")")-$(od -An -j 4 -N 4 -t u4 "$(galera_log_file "$1")" | tr -d ' ')"; }

# An incremental state transfer logs the writes that the node has missed. After a crash, however, it starts from InnoDB's
# position, which need not be the end of the log. A crash leaves the "in use" flag set in the header of its log file.
galera_log_continues() {
    [ "$(galera_log_fingerprint "$1" 2>/dev/null)" = "$2" ] &&
        ! galera_log_files_since "$1" | sed '$d' | xargs -r -n 1 od -An -j 21 -N 1 -t u1 | grep '[13579]$' >/dev/null
}

galera_has_transaction_logs() { [ "$1" -lt "$2" ] && galera_log_files "$@" | xargs ls >/dev/null 2>&1; }

galera_archive_logs() { galera_log_files "$@" | tar -cP --transform 's/.*\.0*//' --files-from -; }

galera_restore_base_backup() {
    galera_start_scratch_instance </dev/null && galera_admin_query 'SET GLOBAL max_allowed_packet = 1073741824' &&
        LC_ALL=C sed "/^-- CHANGE MASTER TO MASTER_LOG_FILE=/w $WORK/begins" | galera_replay_sql
}

galera_replay_sql() { run_mariadb_client mariadb --binary-mode --skip-reconnect --skip-print-query-on-error >/dev/null; }

galera_replay_logs() {
    # shellcheck disable=SC2046 # splits into the log file number and the offset
    galera_replay_logs_from "$1" $(sed "s/.*\.0*\([0-9]*\)', MASTER_LOG_POS=\([0-9]*\);/\1 \2/; q" "$WORK/begins")
}

# galera_replay_logs_from TIME FILE_NUMBER OFFSET: a transaction that is still open at the target time is rolled back.
galera_replay_logs_from() (
    cd "$SCRATCH/logs" && "$HERE/galera-name-database.pl" ./* || exit 1
    case $1 in *+) stop_time= ;; *) stop_time=$(logs_format_utc "$1") ;; esac
    {
        # shellcheck disable=SC2046 # splits into the log file numbers
        TZ=UTC mariadb-binlog --no-defaults --skip-gtid-strict-mode ${stop_time:+"--stop-datetime=$stop_time"} --start-position="$3" \
            $(seq "$2" "$(printf '%s\n' * | sort -n | tail -n 1)") && : >"$WORK/read"
    } | galera_replay_sql && [ -e "$WORK/read" ]
)
