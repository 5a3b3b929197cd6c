#!/bin/sh
# Takes backups and removes expired ones. Sourced by backup.sh.
set -eu

SNAPSHOT_TIME= # the timestamp of a point-in-time backup; empty means now
DATASET_ID=    # distinguishes this cluster's data from other clusters'; set by backup_require_dataset_id
PRUNE_DUE_MARKER=$STATE/backup/forget-due # exists if a backup was taken since expired backups were last pruned
BACKUP_SUCCESS_MARKER='@BACKUP_SUCCESS_MARKER@'
DUMP_WARNINGS=$WORK/warnings  # the dump hook may write a line "PROBLEM => FIX" for each thing that a restore would change
DUMP_RETRY_MARKER=$WORK/retry # the dump hook may create this file if a concurrent schema change made it fail
PHYSICAL_FILE='@PHYSICAL_FILE@'

is_backup_method_physical() { [ "$(backup_setting METHOD)" = physical ]; }

# is_physical_backup ID: the repository may hold both kinds of backup, whatever the current method is.
is_physical_backup() { [ "$TARGET_NOUN" = database ] && list_backup_snapshots_json 300 "$1" 2>/dev/null | grep -qF "\"/$PHYSICAL_FILE\""; }

# list_backup_units: prints the databases that get a backup of their own. A physical backup contains all databases, and
# is tracked as the backup of the default database.
list_backup_units() { if is_backup_method_physical; then echo "$DEFAULT_DATABASE"; else list_databases; fi; }

# scheduled_backup_file: prints the name of the file that holds DATABASE in new backups.
scheduled_backup_file() { if is_backup_method_physical; then echo $PHYSICAL_FILE; else echo "$DUMP_FILE"; fi; }

backup_require_dataset_id() {
    DATASET_ID=$(call_backup_hook dataset_id lasting)
    [ -n "$DATASET_ID" ] || fail "The database on $(uname -n) does not respond. For causes and fixes, run: ha-cluster verify"
}

# list_backup_snapshots_json SECONDS ARGUMENT…: prints the snapshots as JSON. Uses a cache, because there may be thousands, each
# in its own file. The list of files still comes from the repository, so the cache cannot hide a lost snapshot.
list_backup_snapshots_json() (
    # shellcheck disable=SC2034 # used by repository_exec_restic
    RESTIC_CACHE_OPTION=--cache-dir=$STATE/backup/cache seconds=$1
    shift
    repository_exec_restic "$seconds" --no-lock snapshots --json "$@" </dev/null
)

# list_dataset_backups SECONDS: prints "TIME /FILE ID" for each snapshot of this dataset, except those taken by restores.
# For a part of a log chain, the line continues with "BASE PART FROM UNTIL".
list_dataset_backups() (
    # shellcheck disable=SC2046 # the options must be split into arguments
    listed=$(list_backup_snapshots_json "$1" $(printf " --tag data=$DATASET_ID,why=%s" schedule operator base logs)) || exit 1
    printf '%s\n' "$listed" | LC_ALL=C grep -oE '"(time|paths|short_id)":\[?"[^"]*"|"(base|part|from|until)=[0-9a-f]+"' | awk -F '["=]' '
        { field[$2] = $3 ~ /^:/ ? $4 : $3 }
        $2 == "short_id" {
            print field["time"], field["paths"], $4 ("base" in field ? " " field["base"] " " field["part"] " " field["from"] " " field["until"] : "")
            split("", field)
        }'
)

# backup_newest_time FILE [FILE] <listing: prints the Unix time at which the newest backup of a FILE started, or 0 if there is
# none. Ignores times in the future: after one backup with a wrong clock, no other would become due.
backup_newest_time() {
    awk -v file="/$1" -v other="/${2-$1}" '$2 == file || $2 == other { print $1 }' | date -f - +%s |
        awk -v limit=$(($(date +%s) + 600)) '$1 <= limit && $1 > newest { newest = $1 } END { printf "%d\n", newest }'
}

# backup_last_due_time [INTERVAL_HOURS]
# shellcheck disable=SC2120 # backup-check.sh passes the interval
backup_last_due_time() (
    now=$(date +%s)
    echo $((now - (now - $(backup_setting HOUR) * 3600) % (${1:-$(backup_setting EVERY_HOURS)} * 3600)))
)

# backup_should_delay_retry FILE: allows two attempts right away and then one per hour, because each failed attempt
# leaves data in the repository. FILE has one byte per attempt.
backup_should_delay_retry() { [ -n "$(find "$1" -mmin -55 -size +1c 2>/dev/null)" ]; }

# Databases and stores share the repository, and pruning locks it exclusively. Before version 0.16, restic cannot wait
# for a lock itself.
was_repository_locked() { grep -q 'is already locked' "$WORK/restic"; }

is_repository_unlocked() { repository_run_restic 60 cat config >"$WORK/restic" 2>&1 </dev/null || ! was_repository_locked || { sleep 3 && false; }; }

# upload_backup_snapshot FILE TAGS COMMAND…: saves the command's output as a snapshot. Sets SNAPSHOT to its ID, or UPLOAD_ERROR
# on failure.
upload_backup_snapshot() {
    for _ in 1 2 3 4 5; do
        rm -f "$DUMP_RETRY_MARKER" "$DUMP_WARNINGS"
        ! try_snapshot_upload "$@" || return 0
        # The pause lets a migration with several statements finish.
        [ ! -e "$DUMP_RETRY_MARKER" ] || { sleep 5 && continue; }
        was_repository_locked || return 1
        backup_remove_stale_locks || :
        wait_for 600 is_repository_unlocked || return 1
    done
    return 1
}

# restic saves a snapshot as soon as its input ends. If the dump command fails, restic is therefore killed before the
# pipe is closed.
try_snapshot_upload() {
    local restic_pid
    rm -f "$WORK/dump" && mkfifo "$WORK/dump"
    repository_exec_restic 0 backup --stdin --stdin-filename "$1" --host "$CLUSTER" ${SNAPSHOT_TIME:+--time "$SNAPSHOT_TIME"} --force \
        --tag "$2,engine=$ENGINE,data=$DATASET_ID" <"$WORK/dump" >"$WORK/restic" 2>&1 &
    restic_pid=$! SNAPSHOT=
    shift 2
    exec 7>"$WORK/dump"
    if ("$@") >&7 2>"$WORK/words"; then
        exec 7>&-
        : >"$WORK/words"
        ! wait $restic_pid || SNAPSHOT=$(sed -n 's/^snapshot \([0-9a-f]*\) saved$/\1/p' "$WORK/restic")
    else
        kill $restic_pid 2>/dev/null || :
        wait $restic_pid 2>/dev/null || :
    fi
    UPLOAD_ERROR=$(cat "$WORK/words" "$WORK/restic" | backup_summarize_error)
    [ -n "$SNAPSHOT" ]
}

# backup_remove_stale_locks: removes only the repository locks of processes that have exited.
backup_remove_stale_locks() { repository_run_restic 60 unlock >/dev/null 2>&1 </dev/null; }

# take_backup REASON: dumps DATABASE. REASON is schedule, operator, restore, moment or extract.
take_backup() {
    local began
    began=$(uptime_centiseconds)
    require_backup_allowed "$1"
    backup_remove_stale_locks || :
    upload_backup_snapshot "$DUMP_FILE" "ha-cluster,why=$1" dump_for_backup "$1" || fail_backup "$1"
    record_backup_success "$1" "$began" "$DUMP_LABEL$DATABASE"
    backup_test_add_candidate "$SNAPSHOT" "$DATABASE"
    case $1 in schedule | operator) cat "$DUMP_WARNINGS" >"$STATE/backup/warnings-$DATABASE" 2>/dev/null || : ;; esac
    backup_print_dump_warnings
    backup_warn_about_omissions
}

# record_backup_success REASON START CONTENTS: reports SNAPSHOT. START is a value of uptime_centiseconds.
record_backup_success() {
    rm -f "$FAILED_ATTEMPTS_FILE"
    case $1 in schedule | operator) [ -e "$PRUNE_DUE_MARKER" ] || : >"$PRUNE_DUE_MARKER" ;; esac
    log "backup $SNAPSHOT$BACKUP_SUCCESS_MARKER on $(uname -n) in $(seconds_since "$2") s;$(sed -n 's/^processed [0-9]* files,\( .*\) in .*/\1/p' "$WORK/restic") of $3"
    backup_check_warn_if_damaged
}

backup_warn_about_omissions() {
    local omitted
    omitted=$(call_backup_hook list_dump_omissions | paste -s -d ' ')
    [ -z "$omitted" ] || log "WARNING: $OMITTED_MESSAGE: $omitted"
}

backup_print_dump_warnings() { sed 's/^/WARNING: /; s/ => /. Fix: /' "$DUMP_WARNINGS" 2>/dev/null || :; }

# backup_print_recent_warnings: prints "warning-DB-NUMBER PROBLEM => FIX" for the dumps of the last backup interval.
backup_print_recent_warnings() {
    ! is_backup_method_physical || return 0
    find "$STATE/backup" -maxdepth 1 -name 'warnings-*' -mmin -$((($(backup_setting EVERY_HOURS) + 2) * 60)) \
        -exec awk '{ database = FILENAME; sub(/.*-/, "", database); print "warning-" database "-" FNR, $0 }' {} + 2>/dev/null || :
}

dump_for_backup() { call_backup_hook dump "$DATABASE" && require_backup_allowed "$1" && echo "$DUMP_TRAILER"; }

# require_backup_allowed REASON: while a restore has locked applications out, the database may be partly loaded, so only
# that restore may back it up.
require_backup_allowed() {
    [ "$1" = restore ] || [ "$1" = extract ] || case $(call_backup_hook client_lockout_state) in
    open) ;;
    shut) fail "Cannot back up $DATABASE: a restore is running or did not finish. Complete it, or run: ha-cluster restore --reopen" ;;
    *) fail "Cannot back up $DATABASE: the database does not exist or does not respond. To find the cause, run: ha-cluster verify" ;;
    esac
}

backup_prune_partial_uploads() {
    if [ "$(backup_setting APPEND_ONLY)" != true ] && backup_remove_stale_locks; then repository_run_restic 600 prune >/dev/null 2>&1 </dev/null || :; fi
}

# fail_backup REASON: reports a failed backup. Prunes the partial upload, unless that would prolong a restore.
fail_backup() {
    echo >>"$FAILED_ATTEMPTS_FILE"
    [ "$1" = restore ] || backup_prune_partial_uploads
    fail "Cannot back up $DATABASE: $UPLOAD_ERROR"
}

# prune_expired_backups: age is measured from each database's newest backup, so nothing expires once backups stop.
# Only this dataset is pruned, because a rebuilt cluster may still have to restore the backups of its predecessor.
prune_expired_backups() {
    local days group=paths
    days=$(backup_setting KEEP_DAYS)
    if is_backup_method_physical; then
        # Treat all backups as one restic group, so that dumps from before the switch to physical backups also expire.
        # Keep physical backups longer than the transaction log, which is replayed on them.
        group=
        ! logs_are_archived || [ "$days" -gt "$(backup_setting LOG_DAYS)" ] || days=$(($(backup_setting LOG_DAYS) + 1))
    fi
    if [ "$(backup_setting APPEND_ONLY)" = true ] || { backup_remove_stale_locks || :; { [ -n "$LOGS_FAILED" ] || logs_prune_expired; } &&
        repository_run_restic 0 forget --quiet --prune --tag "ha-cluster,engine=$ENGINE,data=$DATASET_ID" --group-by "$group" --keep-within "${days}d"; } \
        >"$WORK/restic" 2>&1 </dev/null; then
        rm "$PRUNE_DUE_MARKER"
    elif was_repository_locked && [ -z "$(find "$PRUNE_DUE_MARKER" -mmin +1440)" ]; then
        log "The repository is in use, so expired backups will be removed later."
    else
        was_repository_locked || rm "$PRUNE_DUE_MARKER"
        fail "The backup succeeded, but removing expired backups failed: $(backup_summarize_error <"$WORK/restic")"
    fi
}

# take_all_backups schedule|operator: backs up each database, and continues with the others if one fails.
take_all_backups() {
    local retry_delayed name
    backup_require_dataset_id
    list_dataset_backups 300 >"$WORK/listing"
    run_step archive_logs_and_base_backup "$1"
    LOGS_FAILED=$BACKUP_STEP_FAILED retry_delayed='' # while base backups fail, the last good one must not expire
    for name in $(list_backup_units); do
        select_database "$name"
        if [ "$1" = schedule ]; then
            [ "$(backup_newest_time "$(scheduled_backup_file)" <"$WORK/listing")" -lt "$(backup_last_due_time)" ] || continue
            ! backup_should_delay_retry "$FAILED_ATTEMPTS_FILE" || { retry_delayed=yes && continue; }
        fi
        if ! is_backup_method_physical; then
            run_step take_backup "$1"
        elif [ ! -e "$WORK/physical-attempted" ]; then # the base backup of a new log chain also counts
            run_step with_logs_held take_physical_backup "$1"
        fi
    done
    # Don't prune during a restore, which may be reading the oldest backup.
    [ ! -e "$PRUNE_DUE_MARKER" ] || [ -n "$(list_locked_databases)" ] || prune_expired_backups
    [ -z "$BACKUP_STEP_FAILED" ] || exit 1
    [ -n "$retry_delayed" ] || rm -f "$LAST_FAILURE"
}

# take_scheduled_backups: takes the backups that are due. Never creates the restic repository, because that would hide
# the loss of all backups.
take_scheduled_backups() {
    repository_is_readable || fail "Cannot back up to $(backup_destination): $REPOSITORY_ERROR"
    take_all_backups schedule
}
