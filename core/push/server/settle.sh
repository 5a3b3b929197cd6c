#!/bin/sh
# Runs the steps of a configuration push, and handles rejected files, rollbacks and interruptions. Sourced by push.sh.
set -eu

PUSH_HISTORY=$STATE/pushes # the last 200 pushes, as "TIME BUNDLE changed|failed by AUTHOR: FILE…"
REASON=/run/ha-cluster-push/reason # stderr of the last run_push_step; stored in /run because the disk may be full
RECOVERY_PENDING= # "yes" while daemons may still be using the files of an interrupted push
CHANGE_IN_PROGRESS= # "yes" from the first change to a live file until the push finishes or starts to roll back
# shellcheck disable=SC2034 # used by push.sh
EXIT_STILL_RUNNING=75 # exit code of a step whose work continues in the background and must not be rolled back
LEFT_UNHEALTHY= # "yes" if a failure left the server unhealthy, even with the previous files
STEP_FAILED= # exit code of the last run_push_step, or empty if it succeeded

# run_push_step FUNCTION ARGUMENT…: runs the function in a subshell with `set -e`, and sets STEP_FAILED to its exit code,
# or to "" on success. Do not call this inside a condition, which would disable `set -e`.
run_push_step() {
    set +e
    (
        set -e
        "$@"
    ) 2>"$REASON"
    STEP_FAILED=$?
    set -e
    [ $STEP_FAILED -ne 0 ] || STEP_FAILED=
}

# log_push_error TEXT…: like log, but prints to stderr.
log_push_error() { printf '%s\n' "$*" >&2 2>/dev/null || :; }

print_step_error() { redact <"$REASON" >&2 || :; }

# append_to_push_history OUTCOME: appends this push to the server's push history. Write errors (a full disk) are ignored.
append_to_push_history() {
    local files
    files=$(cut -d ' ' -f 2 "$INCOMING/changes" 2>/dev/null | sed 's|.*/||' | paste -s -d ' ')
    {
        tail -n 199 "$PUSH_HISTORY" 2>/dev/null || :
        echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) $BUNDLE $1${WHO:+ by $WHO}: $files"
    } >"$PUSH_HISTORY.new" || return 0
    mv "$PUSH_HISTORY.new" "$PUSH_HISTORY" || :
}

# reject_push REASON: aborts a push that has not changed any live file.
reject_push() {
    cp "$REASON" "$REASON.refused"
    finish_interrupted_push_rollback
    mv "$REASON.refused" "$REASON"
    save_rejected_files || log_push_error "Could not save a copy of the rejected files in $STATE/refused/$BUNDLE."
    log_push_error "$ROLE $BUNDLE: refused, nothing was touched: $1"
    print_step_error
    exit 1
}

# Saves the rejected files for debugging. Only root can read them, because they may contain secrets.
save_rejected_files() {
    rm -rf "$STATE/refused/$BUNDLE"
    mkdir -p "$STATE/refused/$BUNDLE"
    cp -a "$INCOMING/files" "$STATE/refused/$BUNDLE/files"
    redact <"$REASON" >"$STATE/refused/$BUNDLE/reason"
}

# finish_interrupted_push_rollback: makes the daemons load the files that files_undo_interrupted_push restored. A push that installs
# new files does not need this, because its own apply step covers those paths.
finish_interrupted_push_rollback() {
    [ -n "$RECOVERY_PENDING" ] || return 0
    RECOVERY_PENDING=
    cp "$INCOMING/carried" "$INCOMING/paths"
    record_pre_push_config_dirs
    run_push_step apply_previous_files
    if [ -z "$STEP_FAILED" ]; then
        files_remove_push_journal
        return
    fi
    LEFT_UNHEALTHY=yes
    log_push_error "The files from before the interrupted push were restored, but this server is still unhealthy:"
    print_step_error
}

# record_pre_push_config_dirs TREE…: records the directories with file versions that daemons may still have loaded.
record_pre_push_config_dirs() {
    {
        [ $# -eq 0 ] || printf '%s\n' "$@"
        find "$STATE/interrupted" -mindepth 2 -maxdepth 2 -name files 2>/dev/null || :
    } >"$INCOMING/old-trees"
}

# roll_back_push: restores and applies the previous files after a failed change. Saves the new files for debugging.
roll_back_push() {
    trap '' INT TERM # a push that fails just before its time limit must still finish its rollback
    CHANGE_IN_PROGRESS=
    LEFT_UNHEALTHY=yes
    log_push_error "$ROLE $BUNDLE: failed after $(seconds_since "$RUN_START_TIME") s:"
    print_step_error
    cp "$REASON" "$REASON.refused"
    files_restore_previous "$BUNDLE"
    restore_boot_network
    # Save the rejected files only now, because the disk may have just enough space for the rollback.
    mv "$REASON.refused" "$REASON"
    save_rejected_files || log_push_error "Could not save a copy of the rejected files in $STATE/refused/$BUNDLE."
    record_pre_push_config_dirs "$INCOMING/files"
    run_push_step apply_previous_files
    if [ -z "$STEP_FAILED" ]; then
        LEFT_UNHEALTHY=
        files_remove_push_journal
        log_push_error "The previous files were restored and applied. Fix the cause and run pulumi up again." \
            "The rejected files are in $STATE/refused/$BUNDLE on this server."
    else
        log_push_error "The previous files were restored, but this server is still unhealthy:"
        print_step_error
        log_push_error "Log in and repair the server (start with systemctl --failed), then run pulumi up again."
    fi
}

# end_push_without_rollback: ends the push without a rollback. All files are installed, but the work that they
# started outlasts the push's time limit. The next push resumes from there.
end_push_without_rollback() {
    CHANGE_IN_PROGRESS=
    files_remove_push_journal
    files_prune_obsolete_secret_list
    log_push_error "$ROLE $BUNDLE: not finished after $(seconds_since "$RUN_START_TIME") s:"
    print_step_error
}

# clean_up_push_on_exit: EXIT trap that rolls back an unfinished change. After SIGKILL, the next configuration push
# rolls it back instead.
clean_up_push_on_exit() {
    local code=$?
    set +e # run all of the cleanup, even if the rollback fails
    trap '' INT TERM
    if [ -n "$CHANGE_IN_PROGRESS" ]; then
        call_role_hook describe_ongoing_sync >"$REASON"
        [ ! -s "$REASON" ] || end_push_without_rollback
    fi
    if [ -n "$CHANGE_IN_PROGRESS" ]; then
        echo "the push was interrupted by its time limit or a signal" >"$REASON"
        (
            set -e
            roll_back_push
            [ -z "$LEFT_UNHEALTHY" ]
        )
        # "( … ) || …" would disable `set -e` inside the subshell.
        # shellcheck disable=SC2181
        [ $? -eq 0 ] || LEFT_UNHEALTHY=yes
    fi
    [ $code -eq 0 ] || append_to_push_history failed
    call_role_hook post_push
    packages_allow_daemon_starts
    rm -rf "$INCOMING" "$REASON" "$REASON.refused"
    exit $code
}
