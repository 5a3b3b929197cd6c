#!/bin/sh
# Archives the transaction log for point-in-time recovery. Sourced by backup.sh.
#
# A log chain is a base backup of the whole server, followed by the server's transaction log in numbered parts. Each
# node has its own log, so a chain stays on the node that started it, through restarts and changes of role. A new backup
# node starts its own chain, and the previous one keeps uploading until the two overlap.
# The base backup is a physical backup. With `backup.method: dump`, it is tagged so that it expires with the log.
#
# logs-ENGINE.sh defines these hooks, as functions named ENGINE_HOOK:
#   log_to_dump_size_ratio prints the temporary disk usage of the log after a restore, as a multiple of the dump size
#   purge_logs             frees that disk space
#   server_run_id          prints an ID that changes whenever the database server restarts
#   log_position           prints the first log position needed by a base backup that starts now
#   retain_logs POSITION   keeps the log from there on, within a limit that protects the disk
#   release_logs           undoes retain_logs
#   log_kib_since POSITION prints the size of the log from there on
#   has_log                whether the server writes a log that can be replayed
#   flush_transaction_log  prints "TIME POSITION FINGERPRINT": the log up to POSITION has every commit from before TIME
#   log_continues POSITION FINGERPRINT
#                          whether this is still the same log, and not one that a full copy or a rewind has replaced
#   has_transaction_logs FROM TO
#                          whether all log files between these positions still exist
#   archive_logs FROM TO   prints those files as a tar archive
#   restore_base_backup    restores the file /base of release 0.3.0 or earlier from standard input into SCRATCH
#   replay_logs TIME       replays SCRATCH/logs up to the Unix time TIME, and leaves the scratch instance running.
#                          "TIME+" replays the whole log, which reaches at least that far
set -eu

# This node's chain: "FINGERPRINT@PLACE BASE FROM PART POSITION [FIRST_PART FIRST_POSITION]". FROM is the earliest time that
# the base backup BASE can be recovered to, and the file's modification time is the latest. PART and POSITION are the
# number and the start of the next part. The last upload included everything since FIRST_PART. Before the first upload,
# and in files of earlier releases, FINGERPRINT is the server's run ID.
LOG_CHAIN_FILE=$STATE/backup/chain
LOG_HOLD_FILE=/run/ha-cluster-log-hold         # "PID POSITION": the log that a running backup needs
TAKEOVER_CHECKS_FILE=/run/ha-cluster-takeover # one byte for each minute as the backup node without a chain
LOG_OVERDUE_SECONDS=630 # the backup timer has missed an upload, usually because its service is still running
LOG_BACKLOG_KIB=262144  # this much log is uploaded without waiting for the backup timer
LOG_LOW_DISK_KIB=32768  # the same, while low disk space has the log purged every minute
LOG_REPEAT_KIB=131072   # up to this size, a part includes its predecessors
BASE_ATTEMPTS_FILE=$STATE/backup/bases # counts base backup attempts (a byte each) until a second log part is uploaded

logs_are_archived() { [ -n "$(backup_setting LOG_DAYS)" ]; }

# After an upgrade of ha-cluster, MariaDB has no binary log until its next restart.
logs_can_be_archived() { logs_are_archived && call_backup_hook has_log; }

is_log_disk_low() { [ "$(restore_free_disk_kib)" -lt $((RESERVED_DISK_KIB * 4)) ]; }

logs_disk_usage_per_dump_size() { if logs_are_archived; then call_backup_hook log_to_dump_size_ratio; else echo 0; fi; }

# logs_purge_if_disk_low: deletes transaction logs when disk space is low. All database nodes log the same writes, so
# their disks would fill up at the same time.
logs_purge_if_disk_low() { ! logs_are_archived || ! is_log_disk_low || call_backup_hook purge_logs || :; }

# with_log_lock COMMAND…: uploads have their own lock and temporary files, so that they continue during a backup.
# shellcheck disable=SC2034 # used by upload_backup_snapshot
with_log_lock() {
    local WORK="$STATE/backup/log-work" DUMP_RETRY_MARKER DUMP_WARNINGS
    DUMP_RETRY_MARKER=$WORK/retry DUMP_WARNINGS=$WORK/warnings
    mkdir -p "$WORK"
    (
        flock -w 3600 6 || fail "An upload of the transaction log has been running on $(uname -n) for an hour. See: journalctl -u 'ha-cluster-backup*'"
        "$@"
    ) 6>"$WORK/lock"
}

# save_log_chain UNTIL FIELD…
save_log_chain() {
    local recoverable_until="$1"
    shift
    echo "$*" >"$LOG_CHAIN_FILE.new"
    touch -d "@$recoverable_until" "$LOG_CHAIN_FILE.new"
    sync "$LOG_CHAIN_FILE.new"
    mv "$LOG_CHAIN_FILE.new" "$LOG_CHAIN_FILE"
}

log_chain_field() { cut -d ' ' -f "$1" "$LOG_CHAIN_FILE"; }

abandon_log_chain() {
    [ -s "$LOG_CHAIN_FILE" ] || return 0
    [ "$(log_chain_field 4)" -eq 1 ] || stat -c %Y "$LOG_CHAIN_FILE" >"$BROKEN_CHAIN_END_FILE"
    rm "$LOG_CHAIN_FILE"
}

# logs_update_retention: keeps the log that the chain or a running backup still needs, and no more.
logs_update_retention() {
    local oldest pid position
    oldest=$({
        [ ! -s "$LOG_CHAIN_FILE" ] || ! logs_are_archived || log_chain_field 5
        if [ -s $LOG_HOLD_FILE ] && read -r pid position <$LOG_HOLD_FILE && [ -e "/proc/$pid" ]; then echo "$position"; fi
    } | sort -n | head -n 1)
    if [ -n "$oldest" ]; then call_backup_hook retain_logs "$oldest"; else call_backup_hook release_logs; fi
}

# with_logs_held COMMAND…: keeps the log from HELD_LOG_POSITION on while the command takes a backup.
with_logs_held() {
    if ! call_backup_hook has_log; then
        "$@"
        return
    fi
    HELD_LOG_POSITION=$(call_backup_hook log_position)
    echo "$$ $HELD_LOG_POSITION" >$LOG_HOLD_FILE
    with_log_lock logs_update_retention
    "$@"
    rm $LOG_HOLD_FILE
    with_log_lock logs_update_retention
}

# logs_release_abandoned_hold: cleans up after a failed backup. With log archiving, `watch` does that.
logs_release_abandoned_hold() {
    if [ -e $LOG_HOLD_FILE ] && rm $LOG_HOLD_FILE && ! logs_are_archived; then call_backup_hook release_logs || :; fi
}

can_log_chain_continue() {
    local source position
    read -r source _ _ _ position _ <"$LOG_CHAIN_FILE"
    [ "${source#*@}" = "$(backup_setting PLACE)" ] || return 1
    call_backup_hook log_continues "$position" "${source%@*}" || [ "$source" = "$(current_database_run_id)" ]
}

# upload_transaction_logs: uploads the next part of this node's chain, or abandons a chain that cannot continue.
#
# A small part repeats its predecessors, which restic deduplicates. A replay can then skip them, instead of starting restic
# once for every ten minutes.
upload_transaction_logs() {
    local base from part position first_part first_position flushed flushed_at end fingerprint
    [ -s "$LOG_CHAIN_FILE" ] || return 0
    [ -n "$DATASET_ID" ] || backup_require_dataset_id
    read -r _ base from part position first_part first_position <"$LOG_CHAIN_FILE"
    flushed=$(call_backup_hook flush_transaction_log 2>"$WORK/words") || fail "Cannot upload the transaction log: $(backup_summarize_error <"$WORK/words")"
    read -r flushed_at end fingerprint <<END
$flushed
END
    if ! can_log_chain_continue || ! call_backup_hook has_transaction_logs "$position" "$end"; then
        log "transaction log: the log on $(uname -n) no longer continues from its last upload; a new base backup is needed"
        abandon_log_chain
        return
    fi
    if [ -z "$first_part" ] || ! call_backup_hook has_transaction_logs "$first_position" "$end" ||
        [ "$(call_backup_hook log_kib_since "$first_position")" -gt $LOG_REPEAT_KIB ]; then
        first_part=$part first_position=$position
    fi
    upload_backup_snapshot logs.tar "ha-cluster-logs,why=logs,base=$base,part=$part,first=$first_part,from=$from,until=$flushed_at" \
        call_backup_hook archive_logs "$first_position" "$end" || fail "Cannot upload the transaction log: $UPLOAD_ERROR"
    save_log_chain "$flushed_at" "$fingerprint@$(backup_setting PLACE)" "$base" "$from" $((part + 1)) "$end" "$first_part" "$first_position"
    rm -f "$BROKEN_CHAIN_END_FILE"
    [ "$part" -eq 1 ] || [ "$from" -lt "$(backup_last_due_time)" ] || rm -f "$BASE_ATTEMPTS_FILE"
    log "transaction log: uploaded up to $(logs_format_utc "$flushed_at") UTC"
}

is_log_upload_urgent() {
    local backlog_kib=$LOG_BACKLOG_KIB
    ! is_log_disk_low || backlog_kib=$LOG_LOW_DISK_KIB
    # The chain of an earlier release survives a restart only after an upload has recorded its fingerprint.
    [ -n "$(log_chain_field 6)" ] || return 0
    [ $(($(date +%s) - $(stat -c %Y "$LOG_CHAIN_FILE"))) -ge $LOG_OVERDUE_SECONDS ] || ! can_log_chain_continue ||
        [ "$(call_backup_hook log_kib_since "$(log_chain_field 5)")" -ge $backlog_kib ]
}

logs_request_base_backup() { systemctl start --no-block ha-cluster-backup.service; }

# logs_watch: implements `watch`.
logs_watch() {
    local backup_node
    logs_update_retention
    backup_node=$(find_backup_node) || :
    if [ -s "$LOG_CHAIN_FILE" ]; then
        rm -f $TAKEOVER_CHECKS_FILE
        ! is_log_upload_urgent || upload_transaction_logs
        if [ ! -s "$LOG_CHAIN_FILE" ]; then
            logs_request_base_backup
        elif [ "${backup_node:-$NODE}" != "$NODE" ] && call_backup_hook is_healthy "$NODE" && logs_newer_chain_exists; then
            # Until this upload, there is a gap between the two chains.
            logs_hand_over_chain
        fi
    elif [ "$backup_node" = "$NODE" ] && logs_can_be_archived; then
        # A backup node that only restarts is back before the third check, and continues its own chain.
        echo >>$TAKEOVER_CHECKS_FILE
        [ "$(wc -c <$TAKEOVER_CHECKS_FILE)" -ne 3 ] || logs_request_base_backup
    else
        rm -f $TAKEOVER_CHECKS_FILE
    fi
}

# logs_newer_chain_exists: whether the repository has a chain that starts after this node's. Saves the listing in WORK.
logs_newer_chain_exists() {
    local newest_start
    backup_require_dataset_id
    list_dataset_backups 300 >"$WORK/listing" || exit 1
    newest_start=$(gaps_list_chains <"$WORK/listing" | tail -n 1 | cut -d ' ' -f 1)
    [ -s "$LOG_CHAIN_FILE" ] && [ "${newest_start:-0}" -gt "$(log_chain_field 3)" ]
}

# logs_hand_over_chain: on a node that is not the backup node, continues the chain until it overlaps a newer one. The
# listing also keeps restic's cache warm, so that `status` need not download a week of snapshots.
logs_hand_over_chain() {
    local is_superseded=
    ! logs_newer_chain_exists || is_superseded=yes
    upload_transaction_logs
    gaps_forget_closed <"$WORK/listing"
    [ -z "$is_superseded" ] || rm -f "$LOG_CHAIN_FILE" "$BASE_ATTEMPTS_FILE"
}

logs_stop_archiving() {
    rm -f "$LOG_CHAIN_FILE" "$BROKEN_CHAIN_END_FILE"
    call_backup_hook release_logs
}

current_database_run_id() { echo "$(call_backup_hook server_run_id)@$(backup_setting PLACE)"; }

# end_broken_log_chain: stops uploading transaction logs for the current base backup if the restic repository lost that
# backup or a log part, since later parts would be useless.
end_broken_log_chain() {
    local base part stored_parts
    [ -s "$LOG_CHAIN_FILE" ] || return 0
    read -r _ base _ part _ <"$LOG_CHAIN_FILE"
    list_dataset_backups 300 >"$WORK/listing"
    stored_parts=$(awk -v base="$base" -v next_part="$part" '$4 == base "" && $5 < next_part + 0 { print $5 }' "$WORK/listing" | sort -u | wc -l)
    if [ "$stored_parts" -eq $((part - 1)) ] && grep -q " $base\$" "$WORK/listing"; then return; fi
    log "transaction log: base backup $base or a later log part is missing from the repository; starting a new chain"
    abandon_log_chain
}

# archive_logs_and_base_backup REASON: uploads the transaction log. Also takes a new base backup once per backup interval, which limits
# the length of a replay.
archive_logs_and_base_backup() {
    logs_can_be_archived || return 0
    backup_remove_stale_locks || :
    with_log_lock end_broken_log_chain
    with_log_lock upload_transaction_logs
    [ ! -s "$LOG_CHAIN_FILE" ] || [ "$(log_chain_field 3)" -lt "$(backup_last_due_time)" ] || return 0
    [ "$1" = operator ] || ! backup_should_delay_retry "$BASE_ATTEMPTS_FILE" || fail "Cannot start a new transaction log chain: two base backups in a row failed (docs/backups.md, \"Point-in-time recovery\"). To retry now, run: ha-cluster backup now"
    echo >>"$BASE_ATTEMPTS_FILE"
    with_logs_held take_base_backup "$1"
}

take_base_backup() {
    local run
    run=$(current_database_run_id)
    if is_backup_method_physical; then
        take_physical_backup "$1"
    elif ! upload_backup_snapshot "$PHYSICAL_FILE" "ha-cluster-logs,why=base" call_backup_hook physical_stream; then
        backup_prune_partial_uploads
        fail "Cannot take the base backup for point-in-time recovery: $UPLOAD_ERROR"
    fi
    log "transaction log: base backup $SNAPSHOT taken on $(uname -n)"
    with_log_lock start_log_chain "$run" "$SNAPSHOT" $(($(date +%s) + 1))
}

# start_log_chain RUN_ID BASE FROM
start_log_chain() {
    # Extend the previous base backup's logs up to the new one's start time, so that every moment is recoverable.
    sleep 1
    upload_transaction_logs
    save_log_chain "$3" "$@" 1 "$HELD_LOG_POSITION"
    upload_transaction_logs
    [ -e "$LOG_CHAIN_FILE" ] || fail "Cannot upload the transaction log: the database purged it or restarted during the base backup. To retry, run: ha-cluster backup now"
}

# logs_prune_expired: deletes expired base backups and transaction logs. Keeps one extra backup interval, because each
# base backup is needed until the next one.
logs_prune_expired() {
    ! logs_are_archived || repository_run_restic 0 forget --quiet --prune --tag "ha-cluster-logs,data=$DATASET_ID" --group-by '' \
        --keep-within "$(backup_setting LOG_DAYS)d$(backup_setting EVERY_HOURS)h"
}

logs_format_utc() { date -u -d "@${1%+}" '+%F %T'; }
