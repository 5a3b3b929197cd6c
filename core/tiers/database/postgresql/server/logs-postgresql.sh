#!/bin/sh
# The point-in-time recovery hooks for PostgreSQL; see backup-logs.sh. Sourced by backup-sql.sh.
# A log position is the number of a WAL segment.
set -eu

. "$HERE/postgresql-slot.sh"

PG_SEGMENT_BYTES=16777216
PG_RESTORE_COMMAND="restore_command=cp $SCRATCH/logs/%f %p"

pg_wal_segment_number_sql() { echo "floor(($1 - '0/1') / $PG_SEGMENT_BYTES)"; }

# pg_last_wal_byte: prints the offset of the last byte that this node has written or replayed.
pg_last_wal_byte() { postgresql_admin_query "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/1'"; }

postgresql_has_log() { :; }

postgresql_log_kib_since() (last=$(pg_last_wal_byte) && echo $(((last - $1 * PG_SEGMENT_BYTES) / 1024)))

postgresql_log_to_dump_size_ratio() { echo 0; }

postgresql_purge_logs() { :; }

postgresql_server_run_id() { postgresql_admin_query 'SELECT extract(epoch FROM pg_postmaster_start_time())'; }

postgresql_log_position() { postgresql_admin_query "SELECT $(pg_wal_segment_number_sql redo_lsn) FROM pg_control_checkpoint()"; }

# Commits an empty WAL message, because recovery detects that it has reached the target time only when it sees a later
# commit.
postgresql_flush_transaction_log() (
    unix_time=$(echo "SELECT floor(extract(epoch FROM now())) FROM pg_logical_emit_message(true, 'ha-cluster', '')" | pg_sql "$(postgresql_find_writer)" 30) &&
        postgresql_wait_for_replication && last=$(pg_last_wal_byte) && segment=$((last / PG_SEGMENT_BYTES)) &&
        echo "$unix_time $segment $(pg_wal_fingerprint "$segment" $((last % PG_SEGMENT_BYTES + 1)))"
)

# pg_wal_fingerprint SEGMENT BYTES: prints "BYTES-CHECKSUM" for the start of the segment on its newest timeline. A promotion
# copies those bytes to the new timeline, unless that forks before them.
pg_wal_fingerprint() {
    echo "$2-$(head -c "$2" "$PG_DATA/pg_wal/$(pg_list_wal_files "$1" "$1" | grep -v history | tail -n 1)" | cksum | cut -d ' ' -f 1)"
}

postgresql_log_continues() { [ "$(pg_wal_fingerprint "$1" "${2%-*}" 2>/dev/null)" = "$2" ]; }

# pg_list_wal_files FROM TO: lists these WAL segments on all timelines, and the timeline history files.
pg_list_wal_files() (
    cd "$PG_DATA/pg_wal" || exit 1
    for number in $(seq "$1" "$2"); do
        ls -- ????????"$(printf %08X%08X $((number / 256)) $((number % 256)))" || exit 1
    done
    find . -name '*.history'
)

postgresql_has_transaction_logs() { pg_list_wal_files "$@" >/dev/null 2>&1; }

# The last WAL segment is still being written (tar's exit code 1), and is included again in the next upload. The second
# listing detects a segment that was recycled in the meantime, because recycling renames it.
postgresql_archive_logs() {
    { pg_list_wal_files "$@" | tar -c --warning=no-file-changed -C "$PG_DATA/pg_wal" --files-from - || [ $? -eq 1 ]; } && pg_list_wal_files "$@" >/dev/null
}

postgresql_restore_base_backup() { mkdir "$SCRATCH/data" && tar -x --no-same-owner -C "$SCRATCH/data"; }

# pg_dump_restored_wal OPTION…: runs pg_waldump on each timeline in SCRATCH/logs. It always fails where the log ends.
pg_dump_restored_wal() {
    local first_segment last_segment
    find "$SCRATCH/logs" -type f ! -name '*.*' -printf '%f\n' | LC_ALL=C sort | uniq -w 8 | while read -r first_segment; do
        last_segment=$(find "$SCRATCH/logs" -name "$(printf %.8s "$first_segment")*" ! -name '*.*' -printf '%f\n' | LC_ALL=C sort | tail -n 1)
        TZ=UTC "$(pg_bin_dir)/pg_waldump" --path "$SCRATCH/logs" "$@" "$first_segment" "$last_segment" 2>/dev/null || :
    done
}

# pg_find_early_drop TIME: prints the LSN of a DROP DATABASE that lies between the commits before and after TIME.
# Recovery to a time stops only at the later commit, but the drop takes effect at once, by updating pg_database in place.
pg_find_early_drop() {
    pg_dump_restored_wal --rmgr Database | grep -q 'desc: DROP' || return 0
    pg_dump_restored_wal --rmgr Heap --rmgr Transaction | awk -v time="$1" '
        /desc: INPLACE.* rel 1664\/0\// && match($0, /lsn: [^,]+/) { lsn = substr($0, RSTART + 5, RLENGTH - 5) }
        /desc: (COMMIT|ABORT)/ && match($0, /[0-9]+-[0-9]+-[0-9]+ [0-9:.]+/) {
            if (substr($0, RSTART, RLENGTH) >= time) { print lsn; exit }
            lsn = ""
        }'
}

postgresql_replay_logs() {
    local drop_lsn recovery_target
    touch "$SCRATCH/data/recovery.signal" || return 1
    case $1 in *+)
        pg_replay_whole_log "${1%+}"
        return
        ;;
    esac
    drop_lsn=$(pg_find_early_drop "$(logs_format_utc "$1")")
    recovery_target="time=$(logs_format_utc "$1")+00"
    [ -z "$drop_lsn" ] || recovery_target=lsn=$drop_lsn
    postgresql_recover_scratch_instance -c "$PG_RESTORE_COMMAND" \
        -c "recovery_target_$recovery_target" -c recovery_target_inclusive=off -c recovery_target_action=promote
}

# pg_replay_whole_log TIME: without a target, PostgreSQL takes the first unreadable record for the end of the log.
pg_replay_whole_log() {
    postgresql_recover_scratch_instance -c "$PG_RESTORE_COMMAND" || return 1
    [ "$(postgresql_admin_query "SELECT pg_last_xact_replay_timestamp() >= to_timestamp($1)")" = t ] ||
        fail "The log is unreadable before its end at $(logs_format_utc "$1") UTC. Give --at an earlier time."
}

# postgresql_recover_scratch_instance OPTION…: starts the base backup in SCRATCH/data, and waits until recovery ends.
postgresql_recover_scratch_instance() (
    cd "$SCRATCH/data" || exit 1
    rm -f standby.signal postgresql.auto.conf postgresql.conf pg_hba.conf
    # Use the live server's time zone: checksums are computed from the dump's text, which contains local times.
    pg_value "$NODE" "SELECT format('timezone = %L', current_setting('timezone'))" >postgresql.conf || :
    echo 'local all all trust' >pg_hba.conf
    prepared_limit=$(LC_ALL=C "$(pg_bin_dir)/pg_controldata" . | sed -n 's/^max_prepared_xacts setting: *//p')
    chown -R postgres: "$SCRATCH" && postgresql_launch_scratch_instance -c hot_standby=off -c "max_prepared_transactions=$prepared_limit" "$@" || exit 1
    until postgresql_is_scratch_instance_ready; do
        restore_is_scratch_instance_running || fail "$(recent_logs "$SCRATCH_UNIT" | grep -E 'FATAL|PANIC' | grep -v 'database system is' || echo 'PostgreSQL exited during recovery')"
        sleep 0.5
    done
)
