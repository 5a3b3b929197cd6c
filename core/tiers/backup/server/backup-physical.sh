#!/bin/sh
# Physical backups, which contain the data files of all SQL databases. Sourced by backup.sh.
#
# commands/restore/restorePhysical.ts runs the steps of a restore in this order, as `backup.sh physical COMMAND`.
# SOURCE is "ID" for a backup, or "ID TIME PART…" for a backup whose transaction log is replayed up to the Unix time TIME.
#   stage SOURCE     on one node: builds a data directory from the backup, while the live database keeps running
#   read SOURCE      instead of `stage`: only checks the database version, and reads the backup and the log
#   save             on one node: takes the safety backup, while the live database keeps running
#   complete ID      on that node, during the lockout: adds the log since `save` to that backup. Fails if there is no log
#   stop             on every node: stops the database
#   install SOURCE   on the first node: replaces the data, and bootstraps the cluster with applications locked out
#   erase, join      on the other nodes: delete the data, and then copy it from the first node
#   open             on the first node: ends the lockout, once one other node has joined
#   archive          on every node: starts a new log chain in the background
# Other commands:
#   databases [all]  prints the names of the declared databases, and with `all`, those of the others too
#   unstage          deletes the result of `stage`
#   extract ID CLUSTER DATASET_ID TIME   saves one database of the backup as a dump
#
# physical-ENGINE.sh defines these hooks, as functions named ENGINE_physical_HOOK:
#   databases        prints the names of all databases that are not the server's own
#   version          prints the major version of the installed database server
#   stream           prints a backup
#   unpack           unpacks the backup on standard input into SCRATCH/data
#   prepare          verifies SCRATCH/data, and makes it ready for a server
#   start [TIME]     starts the scratch instance on that data. With TIME, also replays SCRATCH/logs
#   adopt DATASET_ID stores the dataset ID in the scratch instance, locks applications out, and shuts the instance down
#   bootstrap DIR    moves the data in DIR into place, starts a new cluster, and applies this stack's accounts
#   stop, erase, join, open   implement the commands with the same names; `open` acts on DATABASE
# shellcheck disable=SC2034 # used by backup.sh and the engine scripts
set -eu

STAGED_SOURCE_FILE=$STAGED_RESTORE_DIR/source # the SOURCE of the staged data; written once that data is complete
SAVED_DATASET_ID_FILE=$STATE/backup/dataset-id # keeps the dataset ID available while the database is stopped
SAFETY_BACKUP_FILE=$STATE/backup/safety # "ID RUN_ID POSITION": the last safety backup, and where its log starts

# take_physical_backup REASON: backs up all databases, and sets SNAPSHOT. REASON is schedule, operator or restore.
take_physical_backup() {
    local began
    began=$(uptime_centiseconds)
    : >"$WORK/physical-attempted"
    require_no_unfinished_restore "$1"
    upload_backup_snapshot "$PHYSICAL_FILE" "ha-cluster,why=$1,version=$(call_backup_hook physical_version)" stream_physical_backup "$1" || DATABASE='the databases' fail_backup "$1"
    record_backup_success "$1" "$began" 'data files of all databases'
    backup_test_add_candidate "$SNAPSHOT" "$(list_databases)"
    for_each_database backup_warn_about_omissions
}

stream_physical_backup() { call_backup_hook physical_stream && require_no_unfinished_restore "$1"; }

require_no_unfinished_restore() {
    [ "$1" = restore ] || [ -z "$(list_locked_databases)" ] ||
        fail "Cannot back up the databases: a restore is running or did not finish. Complete it, or run: ha-cluster restore --reopen"
}

for_each_database() (
    for name in $(list_databases); do
        select_database "$name"
        "$@"
    done
)

# physical_require_version BACKUP_VERSION: data files are specific to a major version.
physical_require_version() {
    set -- "$1" "$(call_backup_hook physical_version)"
    [ "$1" = "$2" ] || fail "The backup is from database version ${1:-unknown}, but this server runs $2. Restore it into a cluster with the backup's version."
}

# run_load_hook ID HOOK ARGUMENT…: runs a hook that acts on the scratch instance, and reports its error.
run_load_hook() {
    local id="$1"
    shift
    (call_backup_hook "$@") >"$WORK/words" 2>&1 </dev/null || fail "Cannot load backup $id: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_summarize_error)"
}

take_safety_backup() {
    local run
    backup_require_dataset_id
    run=$(call_backup_hook server_run_id)
    with_logs_held take_physical_backup restore
    echo "$SNAPSHOT $run ${HELD_LOG_POSITION-}" >"$SAFETY_BACKUP_FILE"
}

# complete_safety_backup ID: the log is tagged like a backup, so that the two expire together.
complete_safety_backup() {
    local id run position flushed
    read -r id run position <"$SAFETY_BACKUP_FILE"
    backup_require_dataset_id
    [ -n "$position" ] || fail "The database keeps no transaction log."
    [ "$id $run" = "$1 $(call_backup_hook server_run_id)" ] || fail "The database has restarted since backup $1."
    sleep 1 # a replay stops before a whole second, which must follow the last commit
    flushed=$(call_backup_hook flush_transaction_log)
    # shellcheck disable=SC2086 # splits into the time, the position and the fingerprint
    set -- $flushed
    call_backup_hook has_transaction_logs "$position" "$2" || fail "The database has deleted the transaction log since backup $id."
    upload_backup_snapshot logs.tar "ha-cluster,why=logs,completes=$id,until=$1" call_backup_hook archive_logs "$position" "$2" ||
        fail "Cannot upload the transaction log: $UPLOAD_ERROR"
}

# find_completing_log ID: prints "TIME PART" if complete_safety_backup has added a log to the backup.
find_completing_log() {
    list_backup_snapshots_json 300 --tag "completes=$1" >"$WORK/completing" 2>"$WORK/restic" || fail "Cannot read backup $1: $(backup_summarize_error <"$WORK/restic")"
    sed -n 's/.*"until=\([0-9]*\)".*"short_id":"\([0-9a-f]*\)".*/\1 \2/p' "$WORK/completing"
}

# physical_load_into_scratch SOURCE: leaves the scratch instance running with the backup's data.
physical_load_into_scratch() {
    local id="$1" unix_time completing_log=''
    [ $# -gt 1 ] || completing_log=$(find_completing_log "$id")
    # shellcheck disable=SC2086 # splits into the time and the part
    set -- "$@" $completing_log
    unix_time=${2-}
    restore_select_scratch_instance
    mkdir "$SCRATCH/data"
    if [ -n "$unix_time" ]; then
        shift 2
        replay_download_parts "$@"
    fi
    restore_pipe_snapshot_file "$id" "$PHYSICAL_FILE" call_backup_hook physical_unpack
    run_load_hook "$id" physical_prepare
    run_load_hook "$id" physical_start "$unix_time"
}

physical_test_restore() {
    local began
    began=$(uptime_centiseconds)
    physical_load_into_scratch "$1"
    log "backup $1: restored into a scratch instance on $(uname -n) in $(seconds_since "$began") s; the data files are intact, and the database server starts"
}

# The dataset ID tags a cluster's backups, and must survive a restore. Otherwise the earlier backups would never expire,
# and a copy of a cluster would count the original's backups as its own. A new ID is generated only if none is found.
save_dataset_id() {
    DATASET_ID=$(call_backup_hook dataset_id)
    [ -n "$DATASET_ID" ] || DATASET_ID=$(grep -s . "$SAVED_DATASET_ID_FILE" || cat /proc/sys/kernel/random/uuid)
    mkdir -p "${SAVED_DATASET_ID_FILE%/*}"
    echo "$DATASET_ID" >"$SAVED_DATASET_ID_FILE"
}

stage_backup() {
    local began
    began=$(uptime_centiseconds)
    rm -rf "$STAGED_RESTORE_DIR"
    save_dataset_id
    physical_load_into_scratch "$@"
    [ $# -eq 1 ] || [ -z "$(list_locked_databases)" ] || fail "A database was being restored at the requested time. Choose a time before or after that restore."
    run_load_hook "$1" physical_adopt "$DATASET_ID"
    while restore_is_scratch_instance_running; do sleep 0.1; done
    [ ! -e "$WORK/short" ] || fail "Cannot load backup $1: $(cat "$WORK/short")"
    IN_SCRATCH=
    mkdir "$STAGED_RESTORE_DIR"
    mv "$SCRATCH/data" "$STAGED_RESTORE_DIR/data"
    restore_remove_scratch_instance
    sync --file-system "$STAGED_RESTORE_DIR"
    echo "$*" >"$STAGED_SOURCE_FILE"
    log "backup $1: loaded and verified on $(uname -n) in $(seconds_since "$began") s"
}

read_backup() {
    local version part
    version=$(list_backup_snapshots_json 300 "$1" | sed -n 's/.*"version=\([0-9.]*\)".*/\1/p')
    [ -z "$version" ] || physical_require_version "$version"
    restore_pipe_snapshot_file "$1" "$PHYSICAL_FILE" true
    # shellcheck disable=SC2046 # splits into the time and the part
    [ $# -gt 1 ] || set -- "$1" $(find_completing_log "$1")
    [ $# -gt 1 ] || return 0
    shift 2
    for part in "$@"; do restore_pipe_snapshot_file "$part" logs.tar true; done
}

erase_data() {
    call_backup_hook physical_erase
    with_log_lock abandon_log_chain
}

install_backup() {
    erase_data
    [ "$(cat "$STAGED_SOURCE_FILE" 2>/dev/null)" = "$*" ] || stage_backup "$@"
    rm "$STAGED_SOURCE_FILE"
    call_backup_hook physical_bootstrap "$STAGED_RESTORE_DIR/data"
    rm -rf "$STAGED_RESTORE_DIR"
}

reopen_database() {
    call_backup_hook physical_open
    rm -f "$PARTIAL_RESTORE_MARKER"
}

extract_database() {
    CLUSTER=$2 DATASET_ID=$3 SNAPSHOT_TIME=$(logs_format_utc "$4")
    physical_load_into_scratch "$1"
    call_backup_hook has_database "$DATABASE" || fail "Backup $1 has no database $DATABASE. Check the value of --database."
    take_backup extract
}

# Locks out pushes, and loads the functions with which a push starts and stops the database.
take_control_of_database() {
    lock_server
    # shellcheck source=/dev/null
    . "$HERE"/engine-"$ENGINE".sh
    RUN_START_TIME=$(uptime_centiseconds) INCOMING=$WORK DATABASE_SECRET=/etc/ha-cluster/secrets/database
}

# stop_backup_services PATTERN: a restore does not wait for scheduled work, which the timers repeat anyway.
stop_backup_services() {
    systemctl stop "$1"
    systemctl reset-failed "$1" 2>/dev/null || :
}

run_physical_command() {
    local command="$1"
    shift
    [ "$command" != save ] || stop_backup_services ha-cluster-backup.service
    case $command in stage | read | save | install | extract) require_backup_lock ;; esac
    case $command in stop | install | erase | join) take_control_of_database ;; esac
    case $command in
    databases)
        list_databases
        [ $# -eq 0 ] || call_backup_hook physical_databases || : # a restore also works while the database is down
        ;;
    stage) stage_backup "$@" ;;
    unstage) rm -rf "$STAGED_RESTORE_DIR" ;;
    read) read_backup "$@" ;;
    save) take_safety_backup ;;
    complete) with_log_lock complete_safety_backup "$1" ;;
    stop)
        stop_backup_services 'ha-cluster-backup*.service'
        save_dataset_id
        call_backup_hook physical_stop
        ;;
    install) install_backup "$@" ;;
    erase) erase_data ;;
    join) call_backup_hook physical_join ;;
    archive)
        rm -f "$BASE_ATTEMPTS_FILE"
        ! logs_are_archived || logs_request_base_backup
        ;;
    open) for_each_database reopen_database ;;
    extract) extract_database "$@" ;;
    *) fail "Unknown physical backup command: $command" ;;
    esac
}
