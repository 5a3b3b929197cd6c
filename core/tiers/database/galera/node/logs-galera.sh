#!/bin/sh
# MariaDB with Galera: what backup-logs.sh asks of an engine. Sourced by backup.sh. Positions are the numbers of binary logs.
set -eu

galera_log_size() { echo 1; }

galera_spare() { galera_do 'PURGE BINARY LOGS BEFORE NOW()'; }

galera_run() { unit_property mariadb InvocationID; }

galera_position() { galera_do 'SHOW MASTER STATUS' | sed 's/\t.*//; s/.*\.0*//' | grep .; }

# With the accounts, which the log goes on to alter. Beside --single-transaction, --master-data takes no lock (mariadb-dump(1)).
galera_base() {
    as_root mariadb-dump --all-databases --single-transaction --master-data=2 --routines --events --hex-blob --skip-add-locks --flush-privileges </dev/null
}

galera_mark() (
    second=$(date +%s)
    galera_catch_up && galera_do 'FLUSH LOCAL BINARY LOGS' && position=$(galera_position) && echo "$second $position"
)

galera_log_files() { seq -f "$(galera_do 'SELECT @@log_bin_basename').%06.0f" "$1" $(($2 - 1)); }

galera_has_logs() { [ "$1" -lt "$2" ] && galera_log_files "$@" | xargs ls >/dev/null 2>&1; }

galera_logs() { galera_log_files "$@" | tar -cP --transform 's/.*\.0*//' --files-from -; }

galera_replay_base() {
    galera_scratch </dev/null && galera_do 'SET GLOBAL max_allowed_packet = 1073741824' &&
        LC_ALL=C sed "/^-- CHANGE MASTER TO MASTER_LOG_FILE=/w $WORK/begins" | galera_follow
}

galera_follow() { as_root mariadb --binary-mode --skip-reconnect --skip-print-query-on-error >/dev/null; }

# A transaction that is open at that second is rolled back.
galera_replay() (
    # shellcheck disable=SC2046 # two numbers
    set -- "$(logs_utc "$1")" $(sed "s/.*\.0*\([0-9]*\)', MASTER_LOG_POS=\([0-9]*\);/\1 \2/; q" "$WORK/begins")
    cd "$SCRATCH/logs" && "$HERE/galera-name-database.pl" ./* || exit 1
    {
        # shellcheck disable=SC2046 # numbers
        TZ=UTC mariadb-binlog --no-defaults --skip-gtid-strict-mode --stop-datetime="$1" --start-position="$3" \
            $(seq "$2" "$(printf '%s\n' * | sort -n | tail -n 1)") && : >"$WORK/read"
    } | galera_follow && [ -e "$WORK/read" ]
)
