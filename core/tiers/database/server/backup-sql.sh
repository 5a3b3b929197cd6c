#!/bin/sh
# The backup code that all SQL engines share. Sourced by backup-ENGINE.sh, which defines a function ENGINE_HOOK for each
# hook that backup.sh lists, and for these:
#   load_dump DB      runs the dump on standard input in the database
#   has_database DB   whether the database exists
#   checksum_tables   runs table-sums.pl with the patterns for the engine's dump format
# shellcheck disable=SC2034 # used by backup.sh
set -eu

. "$HERE/database-users.sh"

FACTS=/etc/ha-cluster/$ENGINE
NODE=$(setting "$FACTS" NODE)
NODES=$(setting "$FACTS" NODES)
DEFAULT_DATABASE=$(setting "$FACTS" DATABASE)
TARGET_NOUN=database
DUMP_LABEL='SQL of '
OMITTED_MESSAGE='the rows of these tables are not replicated, and may be missing from the backup'
VERIFIED_MESSAGE='every table matches the backup'

# shellcheck source=/dev/null
. "$HERE"/logs-"$ENGINE".sh
. "$HERE/import.sh"
. "$HERE/export.sh"
# shellcheck source=/dev/null
. "$HERE"/physical-"$ENGINE".sh

call_backup_hook() {
    local hook
    hook=${ENGINE}_$1
    shift
    "$hook" "$@"
}

list_databases() { echo "$DEFAULT_DATABASE $(users_setting DATABASES)"; }

dump_file_name() { if [ "$DATABASE" = "$DEFAULT_DATABASE" ]; then echo dump.sql; else echo "dump-$DATABASE.sql"; fi; }

# Nothing to do: a restore locks applications out through the database's own state, which replicates to all nodes.
sync_client_lockout() { :; }

dump_with_trailer() { call_backup_hook dump "$1" && echo "$DUMP_TRAILER"; }

# restore_verify_dump ID: writes each table's row count and checksum to WORK/wanted. restic authenticates all data that
# it reads, so this also detects corruption.
restore_verify_dump() {
    local is_complete
    is_complete=yes
    restore_download_dump "$1" | call_backup_hook checksum_tables >"$WORK/wanted" || is_complete=
    [ ! -e "$WORK/unread" ] || fail "Cannot read backup $1: $(cat "$WORK/unread")"
    [ -n "$is_complete" ] || fail "Backup $1 is incomplete: its dump is truncated. Choose another from: ha-cluster backup list"
}

# load_and_verify_dump ID DB: loads the backup into an empty database, and compares its tables with WORK/wanted.
load_and_verify_dump() {
    restore_download_dump "$1" | call_backup_hook load_dump "$2" >/dev/null 2>"$WORK/words" || fail "Cannot load backup $1: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_summarize_error)"
    [ ! -e "$WORK/unread" ] || fail "Cannot read backup $1: $(cat "$WORK/unread")"
    dump_with_trailer "$2" 2>"$WORK/words" | call_backup_hook checksum_tables >"$WORK/found" || fail "Cannot verify the data restored from backup $1: $(backup_summarize_error <"$WORK/words")"
    diff "$WORK/wanted" "$WORK/found" >"$WORK/differences" || fail "The restored rows differ from backup $1 (rows, checksum, table):
$(sed -n 's/^</    in the backup/p; s/^>/    restored     /p' "$WORK/differences")"
    awk '{ rows = $1; sum = $2; sub(/^[^ ]* [^ ]* /, ""); printf "%12s rows  %s  %s\n", rows, sum, $0 }' "$WORK/found" 2>/dev/null || :
    [ -n "$IN_SCRATCH" ] || backup_print_dump_warnings
}

# sql_sync_users: reapplies the stack file's privileges on DATABASE, because a dump may contain outdated ones. Also
# locks or unlocks the database's users to match its lockout state.
sql_sync_users() (
    [ -e "$USERS_SETTINGS" ] || exit 0
    user_pattern=$(sed -n "s/^READS_\([^=]*\)=.*[\" ]${DATABASE}[\" ].*/\1/p" "$USERS_SETTINGS" | paste -s -d '|')
    users_reconcile "$ENGINE" " (private|readable|(reads|writes|changes) \w+) $DATABASE\$| login ($user_pattern)\$" >/dev/null
)

# sql_sync_users_or_warn: a failure is only a warning, because the data is already fully restored.
sql_sync_users_or_warn() { sql_sync_users 2>&1 || log "WARNING: the users of database $DATABASE differ from the stack file. To fix them, run: ha-cluster verify --repair"; }

# sql_sync_all_users_or_warn: also creates the declared databases and users, and sets their passwords.
sql_sync_all_users_or_warn() {
    users_reconcile "$ENGINE" 2>&1 || log "WARNING: the database users differ from the stack file. To fix them, run: ha-cluster verify --repair"
}

restore_as_copy() {
    local began
    began=$(uptime_centiseconds) COPY_NAME=${DATABASE}_$1
    require_declared_database
    ! call_backup_hook has_database "$COPY_NAME" || fail "Database $COPY_NAME already exists, and is incomplete if its restore was interrupted. Drop it, then try again."
    lock_server
    restore_verify_dump "$1"
    restore_require_disk_space "$1" 2 # twice the dump size, for the tables and their indexes
    call_backup_hook create_database "$COPY_NAME"
    trap 'call_backup_hook drop_database "$COPY_NAME" || :; remove_temporary_data' EXIT
    load_and_verify_dump "$1" "$COPY_NAME"
    trap remove_temporary_data EXIT
    log "backup $1: restored as database $COPY_NAME in $(seconds_since "$began") s; $DATABASE is unchanged"
}
