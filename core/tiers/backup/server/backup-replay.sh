#!/bin/sh
# Replays the transaction log that backup-logs.sh has archived. Sourced by backup.sh.
set -eu

# replay_transaction_logs TIME BASE PART…: recovers a temporary database instance to the Unix time TIME.
replay_transaction_logs() {
    local began unix_time base
    began=$(uptime_centiseconds) unix_time=$1 base=$2
    shift 2
    if is_physical_backup "$base"; then
        physical_load_into_scratch "$base" "$unix_time" "$@"
    else
        restore_select_scratch_instance
        replay_download_parts "$@"
        restore_pipe_snapshot_file "$base" base call_backup_hook restore_base_backup
        call_backup_hook replay_logs "$unix_time" >"$WORK/words" 2>&1 || fail "Cannot replay the transaction log: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_summarize_error)"
    fi
    log "transaction log: base backup $base and $# part(s) replayed up to $(logs_format_utc "$unix_time") UTC, in a scratch instance on $(uname -n), in $(seconds_since "$began") s"
}

# replay_download_parts PART…: unpacks these parts of the transaction log into SCRATCH/logs.
replay_download_parts() {
    local part
    mkdir "$SCRATCH/logs"
    for part in "$@"; do restore_pipe_snapshot_file "$part" logs.tar tar -x --no-same-owner -C "$SCRATCH/logs"; done
}

# replay_into_backup CLUSTER DATASET_ID TIME BASE PART…: creates the backup that the cluster would have taken at TIME.
replay_into_backup() {
    # shellcheck disable=SC2034 # used by upload_backup_snapshot
    CLUSTER=$1 DATASET_ID=$2 SNAPSHOT_TIME=$(logs_format_utc "$3")
    shift 2
    replay_transaction_logs "$@"
    call_backup_hook has_database "$DATABASE" || fail "Database $DATABASE did not exist at the requested time. Choose another time."
    ! is_locked_out || fail "Database $DATABASE was being restored at the requested time. Choose a time before or after that restore."
    take_backup moment
}
