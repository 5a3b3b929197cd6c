#!/bin/sh
# Runs the scheduled test restores, and records the results of all test restores. Sourced by backup.sh.
#
# Loading a backup can run code as root, and other servers can write to the repository. A scheduled test therefore only
# loads a backup that the same process has just taken.
# shellcheck disable=SC2153 # backup.sh sets DATABASE
set -eu

# For each database, the file tested-DB holds the Unix time of the last success, and test-failed-DB holds "TIME ERROR".
# test-read-DB holds "TIME MIB" if the last scheduled test only read the backup, because the disk lacked that much space.
TEST_RESULTS=$STATE/backup/tests

# backup_test_add_candidate ID DATABASES: registers a new backup of these databases for backup_test_run_due.
backup_test_add_candidate() { echo "$*" >>"$WORK/test-candidates"; }

# is_test_restore_due DB: counts from the scheduled time of the backup, so that the tests keep their time of day.
is_test_restore_due() {
    local tested
    tested=$(cut -d ' ' -f 1 "$TEST_RESULTS/tested-$1" "$TEST_RESULTS/test-read-$1" 2>/dev/null | sort -n | tail -n 1)
    [ -e "$TEST_RESULTS/test-failed-$1" ] ||
        [ "${tested:-0}" -lt $(($(backup_last_due_time) - $(backup_setting TEST_DAYS) * 86400 + $(backup_setting EVERY_HOURS) * 3600)) ]
}

# backup_test_run_due: tests the new backups whose test is due. `ha-cluster verify` reports a failure.
backup_test_run_due() (
    [ -n "$(backup_setting TEST_DAYS)" ] && [ -e "$WORK/test-candidates" ] || exit 0
    while read -r id databases; do
        select_database "${databases%% *}"
        if is_test_restore_due "$DATABASE"; then
            test_and_record_backup "$id" "$databases" "$(backup_test_missing_mib "$id" </dev/null)" </dev/null
        fi
    done <"$WORK/test-candidates"
)

# backup_test_missing_mib ID: prints the disk space that a scratch instance would lack, if any. Nobody watches a scheduled
# test, so it must not take the disk near the reserve, where the live database stops writing.
backup_test_missing_mib() {
    local bytes missing factor=2 # a dump's tables also need indexes
    [ -n "$CAN_START_SCRATCH_INSTANCE" ] || return 0
    ! is_backup_method_physical || factor=1
    bytes=$(restore_snapshot_bytes "$1")
    missing=$((${bytes:-0} * factor / 1024 + RESERVED_DISK_KIB * 2 - $(restore_free_disk_kib)))
    [ $missing -le 0 ] || echo $((missing / 1024 + 1))
}

backup_test_read() { if is_backup_method_physical; then read_backup "$1"; else restore_verify_dump "$1"; fi; }

# backup_test_on_request ID: implements `check`. Only the result for this cluster's newest backup is recorded.
backup_test_on_request() {
    local newest databases=
    # shellcheck disable=SC2034 # used by list_dataset_backups
    DATASET_ID=$(call_backup_hook dataset_id)
    newest=$(list_dataset_backups 300 | sort | awk -v id="$1" '{ newest[$2] = $3 } END { for (file in newest) if (newest[file] == id) print file }')
    case $newest in
    "/$DUMP_FILE") databases=$DATABASE ;;
    "/$PHYSICAL_FILE") databases=$(list_databases) ;;
    esac
    test_and_record_backup "$1" "$databases"
    [ -z "$BACKUP_STEP_FAILED" ]
}

# test_and_record_backup ID DATABASES [MISSING_MIB]: sets BACKUP_STEP_FAILED if the test fails. With MISSING_MIB, only
# reads the backup.
test_and_record_backup() {
    local database began
    began=$(date +%s) BACKUP_STEP_FAILED=
    rm -f "$WORK/short"
    if [ -n "${3-}" ]; then run_step backup_test_read "$1"; else run_step restore_test_backup "$1"; fi 2>"$WORK/test-error"
    restore_remove_scratch_instance
    mkdir -p "$TEST_RESULTS"
    for database in $2; do
        if [ -n "$BACKUP_STEP_FAILED" ]; then
            echo "$began $(backup_summarize_error <"$WORK/test-error")" >"$TEST_RESULTS/test-failed-$database"
        elif [ -n "${3-}" ]; then
            echo "$began $3" >"$TEST_RESULTS/test-read-$database"
            rm -f "$TEST_RESULTS/test-failed-$database"
        else
            echo "$began" >"$TEST_RESULTS/tested-$database"
            rm -f "$TEST_RESULTS/test-failed-$database" "$TEST_RESULTS/test-read-$database"
        fi
    done
    cat "$WORK/test-error" >&2
}

# backup_test_print_status: prints this node's results for commands/verify/checks/testRestores.ts.
backup_test_print_status() (
    # No test is overdue before the first scheduled backup with these settings.
    [ -n "$(find "$BACKUP_SETTINGS" -mmin -$((($(backup_setting EVERY_HOURS) + 2) * 60)))" ] || backup_setting TEST_DAYS | sed 's/^/test-days /'
    for database in $(list_databases); do
        select_database "$database"
        echo "tested$DATABASE_SUFFIX $(cat "$TEST_RESULTS/tested-$database" 2>/dev/null || echo 0)"
        for result in failed read; do
            sed "s/^/test-$result$DATABASE_SUFFIX /" "$TEST_RESULTS/test-$result-$database" 2>/dev/null || :
        done
    done
)
