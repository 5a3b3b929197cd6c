#!/bin/sh
# Tests and restores backups. Sourced by backup.sh.
set -eu

SCRATCH=/var/lib/ha-cluster-scratch # data of the temporary test database; outside STATE, which is root-only
SCRATCH_UNIT=ha-cluster-scratch.service
STAGED_RESTORE_DIR=$STATE/backup/staged # a loaded physical backup that is about to replace the live data
FLAVOR_KEY=database.flavor # the stack file key that disk space errors suggest changing; stores override it
CAN_START_SCRATCH_INSTANCE=yes # empty for the shared storage, whose backups are tested by reading them
RESTORED_MESSAGE='applications can connect again' # ends the report of a restore; the shared storage overrides it
# The disk space that must stay free for the live database, whose writes stop at its reserve; see reserve-watch.pl.
RESERVED_DISK_KIB=$(($(cat /run/ha-cluster-reserve/reserve-mib 2>/dev/null || echo 0) * 1024))
[ $RESERVED_DISK_KIB -ge 524288 ] || RESERVED_DISK_KIB=524288
SCRATCH_FULL_CODE='@SCRATCH_FULL_CODE@'

restore_free_disk_kib() { df -Pk /var/lib | awk 'NR == 2 { print $4 }'; }

# restore_download_dump ID [FILE]: prints the snapshot's dump, or FILE. Writes any error to WORK/unread, because a pipeline
# loses the exit code. Takes no repository lock, which could not be written if the backup host's disk is full.
restore_download_dump() {
    rm -f "$WORK/unread"
    repository_run_restic 0 --no-lock dump "$1" "/${2:-$DUMP_FILE}" 2>"$WORK/restic" </dev/null || backup_summarize_error <"$WORK/restic" >"$WORK/unread"
}

# restore_pipe_snapshot_file ID FILE COMMAND…: passes a file of a snapshot to the command's standard input.
restore_pipe_snapshot_file() {
    local id file code
    id=$1 file=$2 code=0
    shift 2
    restore_download_dump "$id" "$file" | { "$@" || code=$?; cat >/dev/null; exit $code; } >"$WORK/words" 2>&1 || code=$?
    [ ! -e "$WORK/unread" ] || fail "Cannot read $file of snapshot $id: $(cat "$WORK/unread")"
    [ $code -eq 0 ] || fail "Cannot load $file of snapshot $id: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_summarize_error)"
}

# restore_launch_scratch_instance USER COMMAND…: starts a sandboxed database without network access. Root connects to its socket.
restore_launch_scratch_instance() {
    local user="$1"
    shift
    systemd-run -q --collect --unit $SCRATCH_UNIT --uid "$user" --nice 10 -p OOMScoreAdjust=1000 -p PrivateNetwork=yes \
        -p ProtectSystem=strict -p ReadWritePaths=$SCRATCH -p NoNewPrivileges=yes -p KillSignal=KILL "$@"
}

restore_is_scratch_instance_running() { systemctl -q is-active $SCRATCH_UNIT; }

# Frees the disk space of a physical restore that was interrupted more than a day ago.
restore_remove_abandoned_data() { [ ! -e "$STAGED_RESTORE_DIR" ] || find "$STAGED_RESTORE_DIR" -maxdepth 0 -mtime +0 -exec rm -rf {} +; }

restore_remove_scratch_instance() {
    [ -e $SCRATCH ] || return 0
    systemctl stop $SCRATCH_UNIT 2>/dev/null || :
    rm -rf $SCRATCH
}

# watch_scratch_disk: stops the temporary database instance before it fills the disk, and writes the error to
# WORK/short. The space that a dump needs is not known in advance.
watch_scratch_disk() {
    while [ -e $SCRATCH ] && [ -e /proc/$$ ] && [ "$(restore_free_disk_kib)" -ge $RESERVED_DISK_KIB ]; do sleep 0.2; done
    [ -e $SCRATCH ] || return 0
    echo "The scratch instance on $(uname -n) was stopped: less than $((RESERVED_DISK_KIB / 1024)) MiB of disk space was left. $SCRATCH_FULL_CODE" >"$WORK/short"
    restore_remove_scratch_instance
}

restore_create_scratch_dir() {
    [ ! -e $SCRATCH ] || return 0
    [ "$(restore_free_disk_kib)" -ge $((RESERVED_DISK_KIB * 2)) ] || fail "Cannot start a scratch instance on $(uname -n): only $(($(restore_free_disk_kib) / 1024)) MiB of disk space is free. $SCRATCH_FULL_CODE"
    mkdir $SCRATCH
    watch_scratch_disk 8>&- 9>&- >/dev/null 2>&1 &
}

restore_select_scratch_instance() {
    restore_create_scratch_dir
    # shellcheck disable=SC2034 # used by the engine scripts
    IN_SCRATCH=yes
}

restore_into_scratch_instance() { if is_physical_backup "$1"; then physical_test_restore "$1"; else test_restore_dump "$1"; fi; }

test_restore_dump() {
    local began
    began=$(uptime_centiseconds)
    restore_verify_dump "$1"
    [ -n "$CAN_START_SCRATCH_INSTANCE" ] || return 0
    restore_select_scratch_instance
    call_backup_hook start_scratch_instance >"$WORK/words" 2>&1 || fail "The scratch instance on $(uname -n) did not start: $(backup_summarize_error <"$WORK/words")
$(recent_logs $SCRATCH_UNIT)"
    call_backup_hook create_database "$DATABASE"
    load_and_verify_dump "$1" "$DATABASE"
    log "backup $1: restored into a scratch instance on $(uname -n) in $(seconds_since "$began") s; $VERIFIED_MESSAGE"
}

restore_test_backup() {
    restore_into_scratch_instance "$1"
    [ "$(backup_setting APPEND_ONLY)" != true ] || is_proxied_repository || check_append_only
}

# check_append_only: checks that the backup key can neither run commands nor delete a disposable test snapshot.
check_append_only() {
    local hint test_snapshot
    hint='Restrict the key to the command in docs/backups.md, "Backups that an intruder cannot delete".'
    [ "$($(backup_ssh_command) echo a shell </dev/null 2>/dev/null)" != 'a shell' ] || fail "$(backup_destination) is not append-only: the backup key can run any command. $hint"
    [ -n "$(find_test_snapshot)" ] || echo bait | repository_run_restic 120 backup --quiet --stdin --tag bait
    test_snapshot=$(find_test_snapshot)
    [ -n "$test_snapshot" ] || fail "Cannot check whether $(backup_destination) is append-only: the repository does not list the test snapshot."
    # The timeout is short because restic keeps retrying a refused deletion.
    repository_run_restic 10 forget "$test_snapshot" >"$WORK/restic" 2>&1 </dev/null || :
    backup_remove_stale_locks || :
    [ "$(find_test_snapshot)" = "$test_snapshot" ] || fail "$(backup_destination) is not append-only: the backup key can delete backups. $hint"
    grep -q 403 "$WORK/restic" || fail "Cannot check whether $(backup_destination) is append-only: $(backup_summarize_error <"$WORK/restic")"
    log "$(backup_destination) is append-only: the backup key cannot delete backups."
}

find_test_snapshot() { repository_run_restic 60 --no-lock snapshots --json --tag bait </dev/null | grep -o '"short_id":"[^"]*"' | cut -d '"' -f 4 | head -n 1; }

restore_snapshot_bytes() { repository_run_restic 600 --no-lock stats --json "$1" </dev/null | sed -n 's/.*"total_size":\([0-9]*\).*/\1/p'; }

# restore_require_disk_space ID FACTOR: requires FACTOR times the dump's size, plus space for the transaction log.
restore_require_disk_space() {
    local size_factor bytes needed
    size_factor=$(($2 + $(logs_disk_usage_per_dump_size)))
    [ $size_factor -gt 0 ] || return 0
    bytes=$(restore_snapshot_bytes "$1")
    needed=$((${bytes:-0} * size_factor / 1024 + RESERVED_DISK_KIB))
    [ "$(restore_free_disk_kib)" -ge $needed ] || fail "Restoring backup $1 may need $((needed / 1024)) MiB of disk space on every server, but $(uname -n) has $(($(restore_free_disk_kib) / 1024)) MiB free. Enlarge the disks, in a cloud with a larger \`$FLAVOR_KEY\`."
}

recreate_database_from_backup() {
    call_backup_hook drop_database "$DATABASE"
    call_backup_hook create_database "$DATABASE"
    load_and_verify_dump "$1" "$DATABASE"
}

# save_exact_safety_backup: adds a physical backup to a safety backup whose dump has changed something.
save_exact_safety_backup() {
    backup_print_dump_warnings >"$WORK/rollback-warnings"
    is_backup_method_physical || return 0
    with_logs_held take_physical_backup restore
    echo "To get the previous data back exactly, run: ha-cluster restore --from $SNAPSHOT --all-databases" >>"$WORK/rollback-warnings"
}

# roll_back_restore ID WAS_PARTIAL: loads the safety backup, and exits with 4. The lockout remains for `resume` to end.
# WAS_PARTIAL is not empty if the safety backup holds the partly loaded data of an earlier restore.
roll_back_restore() {
    echo "The restore failed. Rolling back to backup $1." >&2 || :
    cat "$WORK/rollback-warnings" >&2 2>/dev/null || :
    restore_verify_dump "$1" >/dev/null
    recreate_database_from_backup "$1" >/dev/null
    [ -n "$2" ] || rm "$PARTIAL_RESTORE_MARKER"
    trap remove_temporary_data EXIT
    exit 4
}

restore_over_live_database() {
    local began safety_id='' was_partial=''
    trap 'exit 3' EXIT
    require_backup_lock
    trap 'remove_temporary_data; exit 3' EXIT
    is_locked_out || fail "Cannot restore $DATABASE: applications are not locked out. Run the restore again."
    lock_server
    restore_verify_dump "$1"
    if [ "$2" != discard ]; then
        backup_require_dataset_id
        take_backup restore
        safety_id=$SNAPSHOT
        [ ! -s "$DUMP_WARNINGS" ] || save_exact_safety_backup
    fi
    wait_for 15 is_writer || fail "$(uname -n) is no longer the writer. Run the restore again."
    began=$(uptime_centiseconds)
    trap 'remove_temporary_data; exit 1' EXIT
    [ ! -e "$PARTIAL_RESTORE_MARKER" ] || was_partial=yes
    : >"$PARTIAL_RESTORE_MARKER"
    run_step recreate_database_from_backup "$1"
    # Retry after a read error. The backup was just readable, so another server has pruned the repository meanwhile.
    if [ -n "$BACKUP_STEP_FAILED" ] && [ -e "$WORK/unread" ]; then
        BACKUP_STEP_FAILED=
        run_step recreate_database_from_backup "$1"
    fi
    if [ -n "$BACKUP_STEP_FAILED" ]; then
        [ -n "$safety_id" ] || exit 1
        roll_back_restore "$safety_id" "$was_partial"
    fi
    call_backup_hook end_client_lockout
    rm "$PARTIAL_RESTORE_MARKER"
    trap remove_temporary_data EXIT
    log "backup $1: restored as $TARGET_NOUN $DATABASE in $(seconds_since "$began") s; $RESTORED_MESSAGE"
}
