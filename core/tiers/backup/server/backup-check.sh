#!/bin/sh
# Checks the repository for damage. restic never uploads data that its index already lists, so a backup that needs a
# lost file succeeds and is unreadable. Sourced by backup.sh.
#
# The check has its own service and takes no lock, so that nothing waits for it and it writes nothing to the repository.
# In return, it can fail because another server is pruning, so only repeated failures are reported.
set -eu

CHECK_PASSED_MARKER=$STATE/backup/checked
CHECK_FAILURES_FILE=$STATE/backup/check-failures # "SUBSET ERROR" for each failure since the last success
CHECK_FAILURES_TO_REPORT=3
CHECK_SUBSETS=30 # each day's check reads one subset of the data

is_repository_damaged() { [ "$(wc -l 2>/dev/null <"$CHECK_FAILURES_FILE" || echo 0)" -ge $CHECK_FAILURES_TO_REPORT ]; }

# backup_check_start_if_due: starts the daily check. The stores share the repository, and leave that to the database.
backup_check_start_if_due() {
    [ "$TARGET_NOUN" = database ] && [ ! -e "$CHECK_FAILURES_FILE" ] || return 0
    [ "$(stat -c %Y "$CHECK_PASSED_MARKER" 2>/dev/null || echo 0)" -ge "$(backup_last_due_time 24)" ] || backup_check_start
}

# backup_check_repeat_if_failed: a server repeats its failed check until it passes, even if it no longer takes the backups.
backup_check_repeat_if_failed() {
    [ -e "$CHECK_FAILURES_FILE" ] || return 0
    if ! is_repository_damaged || [ -n "$(find "$CHECK_FAILURES_FILE" -mmin +55)" ]; then backup_check_start; fi
}

backup_check_start() { systemctl start --no-block ha-cluster-backup-check.service || :; }

# backup_check_repository: implements `check-repository`.
backup_check_repository() {
    local subset output
    subset=$(sed -n '1s/ .*//p' "$CHECK_FAILURES_FILE" 2>/dev/null) || :
    subset=${subset:-$(($(date +%s) / 86400 % CHECK_SUBSETS + 1))}
    mkdir -p "${CHECK_PASSED_MARKER%/*}"
    if output=$(repository_run_restic 43200 --no-lock check --quiet --read-data-subset "$subset/$CHECK_SUBSETS" 2>&1 >/dev/null </dev/null); then
        touch "$CHECK_PASSED_MARKER"
        rm -f "$CHECK_FAILURES_FILE"
        log "repository: no errors in its structure, or in subset $subset of $CHECK_SUBSETS of its data"
        return
    fi
    # A repository that is unreachable is reported as such.
    repository_is_readable || fail "Cannot check $(backup_destination): $REPOSITORY_ERROR"
    # restic's advice is left out, because `repair snapshots` would leave dumps that load but lack rows.
    echo "$subset $(printf '%s\n' "$output" | sed '/^rclone: .* NOTICE: /d; /^The repository /,$d' | backup_summarize_error)" >>"$CHECK_FAILURES_FILE"
    fail "The check of $(backup_destination) failed: $(backup_check_last_error)"
}

backup_check_last_error() { tail -n 1 "$CHECK_FAILURES_FILE" | cut -d ' ' -f 2-; }

backup_check_print_status() { ! is_repository_damaged || echo "damaged $(backup_check_last_error)"; }

backup_check_warn_if_damaged() {
    ! is_repository_damaged || log "WARNING: the repository is damaged, so this backup may be unreadable. See docs/backups.md, \"Repair the repository\"."
}
