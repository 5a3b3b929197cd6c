#!/bin/sh
# The server side of `ha-cluster import`. Sourced by backup-sql.sh, and called as `backup.sh import COMMAND`:
#
#   count               prints how many tables, views and routines the database has
#   upload ID           stores the gzipped SQL on its standard input
#   test ID             stores the database's setup (see dump.ts) on its standard input, loads the SQL into a scratch
#                       instance, and prints warnings
#   replace ID [force]  while applications are locked out: replaces the database with the stored SQL, and ends the
#                       lockout. Without `force` the database must be empty. Exit code 3: the import failed, and the
#                       database has its previous data
#   remove ID           deletes the stored SQL
#
# import-ENGINE.sh provides ENGINE_count_schema_objects, ENGINE_import_dry_run, ENGINE_import_over_database and
# ENGINE_import_roll_back. The SQL is untrusted: they run it under an account that can write only this database, in a
# client whose own commands are disabled. A failed dry run may write a fix to WORK/advice.
# ENGINE_list_import_findings prints a "WARNING: " line for each thing that the imported database loses, which the
# operator must confirm, and a "NOTE: " line for each piece of advice. ENGINE_import_log_kib KIB prints the size of the
# transaction log that loading so much data leaves on disk.
set -eu

IMPORT_DIR=$STATE/import
# Starts the names of the tables that ha-cluster creates in a database, for drills and for PHP's sessions. They are not
# the application's data, so `count` and an export ignore them.
# shellcheck disable=SC2034 # used by the engine scripts
OWN_TABLE_PREFIX=ha_cluster_

# shellcheck source=/dev/null
. "$HERE"/import-"$ENGINE".sh

import() {
    IMPORT_FILE=$IMPORT_DIR/upload-${2-}.sql.gz IMPORT_SETUP=$IMPORT_DIR/upload-${2-}.setup
    case $1 in
    count) call_backup_hook count_schema_objects ;;
    upload) require_backup_lock; import_receive_dump ;;
    test) require_backup_lock; import_dry_run ;;
    replace) import_over_database "${3-}" ;;
    remove) rm -f "$IMPORT_FILE" "$IMPORT_SETUP" ;;
    *) fail "Unknown import command: $1" ;;
    esac
}

# import_save_dump FILE: saves standard input, which must be a complete gzip stream. Leaves RESERVED_DISK_KIB free.
import_save_dump() {
    local kib
    kib=$(($(restore_free_disk_kib) - RESERVED_DISK_KIB))
    [ $kib -gt 0 ] && head -c "${kib}K" >"$1" && gzip -t "$1" 2>/dev/null && return
    rm -f "$1"
    return 1
}

# import_read_dump LABEL: prints the stored SQL, and reports progress on descriptor 3.
import_read_dump() {
    perl -e 'my ($label, $size, $done, $shown) = ($ARGV[0], -s STDIN, 0, time);
        while (my $length = read STDIN, my $block, 65536) {
            print $block or exit 1;
            $done += $length;
            next if time < $shown + 5;
            $shown = time;
            printf STDERR "%s: %d%%\n", $label, 100 * $done / $size;
        }' "$1" <"$IMPORT_FILE" 2>&3 | gzip -dc 2>/dev/null
}

import_random_token() { od -An -N16 -tx1 /dev/urandom | tr -d ' \n'; }

summarize_import_error() { cat "$WORK/short" "$WORK/errors" 2>/dev/null | grep -av ': WARNING: ' | backup_summarize_error; }

import_receive_dump() {
    mkdir -p "$IMPORT_DIR"
    rm -f "$IMPORT_DIR"/upload-*
    import_save_dump "$IMPORT_FILE" ||
        fail "The upload to $(uname -n) is incomplete: it was interrupted, or the disk is too small ($(($(restore_free_disk_kib) / 1024)) MiB free, of which $((RESERVED_DISK_KIB / 1024)) are reserved). In a cloud, enlarge it with a larger \`$FLAVOR_KEY\`."
}

import_require_upload() { [ -e "$IMPORT_FILE" ] || fail "Another import has removed the uploaded dump from $(uname -n). Wait for it to finish."; }

import_scratch_kib() { du -sk "$SCRATCH" 2>/dev/null | cut -f 1; }

# import_require_log_space KIB: the scratch instance has shown that this much data fits, but it keeps no transaction log.
import_require_log_space() {
    local missing
    missing=$(($(call_backup_hook import_log_kib "$1") + RESERVED_DISK_KIB - $(restore_free_disk_kib)))
    [ $missing -le 0 ] || fail "The import needs $((missing / 1024 + 1)) MiB more disk space on $(uname -n) for the transaction log. Enlarge the disk, in a cloud with a larger \`$FLAVOR_KEY\`."
}

import_dry_run() {
    local empty_kib
    import_require_upload
    cat >"$IMPORT_SETUP"
    trap 'rm -f "$IMPORT_FILE"; remove_temporary_data' EXIT
    log "Loading the dump into a scratch instance on $(uname -n)"
    restore_select_scratch_instance
    call_backup_hook start_scratch_instance >"$WORK/errors" 2>&1 || fail "The scratch instance on $(uname -n) did not start: $(summarize_import_error)"
    empty_kib=$(import_scratch_kib)
    call_backup_hook import_dry_run 3>&1 >/dev/null 2>"$WORK/errors" || fail "The dump failed in the scratch instance: $(summarize_import_error && cat "$WORK/advice" 2>/dev/null)"
    [ "$(call_backup_hook count_schema_objects)" -gt 0 ] || fail "The dump creates no table, view or routine. Check the command that wrote it."
    import_require_log_space $(($(import_scratch_kib) - empty_kib))
    call_backup_hook list_import_findings
    trap remove_temporary_data EXIT
}

import_over_database() {
    local count
    trap 'exit 3' EXIT
    require_backup_lock
    trap 'rm -f "$IMPORT_FILE"; remove_temporary_data; exit 3' EXIT
    import_require_upload
    is_locked_out || fail "Another command has unlocked database $DATABASE. Run the import again."
    lock_server
    count=$(call_backup_hook count_schema_objects)
    if [ "$count" != 0 ]; then
        [ "$1" = force ] || fail "Database $DATABASE is no longer empty. Add --replace to overwrite it."
        if [ -e "$BACKUP_SETTINGS" ]; then
            backup_require_dataset_id
            take_backup restore
        fi
    fi
    wait_for 15 is_writer || fail "$(uname -n) is no longer the writer. Run the import again."
    log "Loading the dump into database $DATABASE"
    call_backup_hook import_over_database 3>&1
    import_mark_point_of_no_return
    call_backup_hook end_client_lockout
    rm -f "$PARTIAL_RESTORE_MARKER" "$IMPORT_FILE" "$IMPORT_SETUP"
    trap remove_temporary_data EXIT
}

import_undo_interrupted() {
    call_backup_hook import_roll_back >/dev/null 2>"$WORK/errors" || fail "Cannot put back the previous data of database $DATABASE: $(summarize_import_error)"
}

# import_mark_point_of_no_return: marks the point of no return. Later failures exit with 1, not 3 (previous data intact).
import_mark_point_of_no_return() { trap 'rm -f "$IMPORT_FILE"; remove_temporary_data; exit 1' EXIT; }
