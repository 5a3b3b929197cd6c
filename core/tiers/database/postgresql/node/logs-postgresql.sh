#!/bin/sh
# PostgreSQL under Patroni: what backup-logs.sh asks of an engine. Sourced by backup.sh. Positions are the numbers of WAL segments.
#
# No archive_command, with which a host that is away fills the disk: segments are taken while wal_keep_size has them there anyway.
set -eu

pg_segment_sql() { echo "floor(($1 - '0/1') / 16777216)"; }

postgresql_log_size() { echo 0; }

postgresql_spare() { :; }

postgresql_run() { postgresql_ask 'SELECT extract(epoch FROM pg_postmaster_start_time())'; }

postgresql_position() { postgresql_ask "SELECT $(pg_segment_sql redo_lsn) FROM pg_control_checkpoint()"; }

postgresql_base() {
    as_postgres pg_basebackup --username replicator --pgdata - --format tar --wal-method none --checkpoint fast --no-manifest </dev/null
}

# A recovery knows that it has reached a moment only by a commit after it.
postgresql_mark() (
    second=$(echo "SELECT floor(extract(epoch FROM now())) FROM pg_logical_emit_message(true, 'ha-cluster', '')" | pg_sql "$(postgresql_writer)" 30) &&
        postgresql_catch_up &&
        postgresql_ask "SELECT '$second ' || $(pg_segment_sql 'CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END')"
)

# Of whatever timeline.
pg_log_files() (
    cd "$PG_DATA/pg_wal" || exit 1
    for number in $(seq "$1" "$2"); do
        ls -- ????????"$(printf %08X%08X $((number / 256)) $((number % 256)))" || exit 1
    done
    find . -name '*.history'
)

postgresql_has_logs() { pg_log_files "$@" >/dev/null 2>&1; }

# The last one is being written (tar's exit code 1), and comes again with the next part. One that was recycled meanwhile has another name.
postgresql_logs() {
    { pg_log_files "$@" | tar -c --warning=no-file-changed -C "$PG_DATA/pg_wal" --files-from - || [ $? -eq 1 ]; } && pg_log_files "$@" >/dev/null
}

postgresql_replay_base() { mkdir "$SCRATCH/data" && tar -x --no-same-owner -C "$SCRATCH/data"; }

postgresql_replay() (
    cd "$SCRATCH/data" || exit 1
    rm -f standby.signal postgresql.auto.conf postgresql.conf pg_hba.conf
    touch recovery.signal
    # Checksums are of a dump's text, which has times in the server's zone.
    pg_value "$NODE" "SELECT format('timezone = %L', current_setting('timezone'))" >postgresql.conf || exit 1
    echo 'local all all trust' >pg_hba.conf
    chown -R postgres "$SCRATCH" &&
        postgresql_scratch_run -c hot_standby=off -c max_prepared_transactions=200 -c "restore_command=cp $SCRATCH/logs/%f %p" \
            -c "recovery_target_time=$(logs_utc "$1")+00" -c recovery_target_inclusive=off -c recovery_target_action=promote || exit 1
    until postgresql_scratch_answers; do
        runs_scratch || fail "$(recent_logs "$SCRATCH_UNIT" | grep -E 'FATAL|PANIC' | grep -v 'database system is' || echo 'PostgreSQL has ended')"
        sleep 0.5
    done
)

runs_scratch() { systemctl -q is-active "$SCRATCH_UNIT"; }
