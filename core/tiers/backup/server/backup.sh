#!/bin/sh
# Backs up and restores the databases, stores and shared storage. Run by the backup timer, and by the ha-cluster
# commands backup, restore, import and verify.
#
# Usage: backup.sh [--engine NAME] [--database DB] COMMAND
#
#   part     prints the flags that apply to this node: "writer", "taker" (it is the backup node, which takes the
#            backups), "shut [DB]" (a restore has locked applications out), "gap-since TIME" (its log chain broke)
#            and "chain-end TIME" (its log chain continues from there)
#   look     prints the backup status as "KEY VALUE" lines for commands/verify/checks/backups.ts
#   data     prints the dataset ID, which distinguishes this cluster's data from that of other clusters
#   list     prints restic's JSON for all backups in the repository, including those of other clusters
#   due      on the backup node: uploads the transaction log, and runs the backups and test restores that are due
#   now      uploads the transaction log and backs up every database, regardless of the schedule
#   send     uploads the transaction log, if this node has a log chain; see backup-logs.sh
#   watch    runs every minute: uploads the log if it is large, overdue or needed to reach a newer chain, and starts a
#            base backup if a chain is missing
#   check-repository         checks the repository for damage, and records the result; see backup-check.sh
#   proxy NAME               serves one request of the store NAME, or of the shared storage; see backup-proxy.sh
#   stop-archiving           forgets the log chain, and lets the database delete its log
#   replay TIME BASE PART…   replays the log in a scratch instance, up to the Unix time TIME, or with "TIME+" to its end
#   physical COMMAND…        the steps of a physical restore, on database servers; see backup-physical.sh
#   upgrade STEP…            the steps of `ha-cluster upgrade-database`; see upgrade-ENGINE.sh
#
# These commands apply to the application's database, or to the one given with --database:
#   moment CLUSTER DATASET_ID TIME BASE PART…   replays the log, and backs up the result
#   check ID     restores the backup into a scratch instance and compares every table; also tests `appendOnly`
#   try ID       before `replace`: checks the disk space and test-restores, without the `appendOnly` test
#   read ID      like `try`, but only reads the whole backup
#   beside ID    restores the backup as a copy under another name
#   shut         locks applications out
#   disconnect   closes the applications' sessions on this node
#   open         puts back the data that an interrupted import has set aside, and ends the lockout
#   resume       ends the lockout, unless a restore on this node left the database partly loaded
#   follow       applies the store's lockout state to this server's firewall
#   replace ID [discard]   during a lockout: backs up the current data (unless `discard` is given), restores and
#                verifies the backup, and ends the lockout. Exit code 3: it failed before changing any data.
#                Exit code 4: it failed, and put the previous data back
#   import COMMAND…        the server side of `ha-cluster import`, on database servers; see import.sh
#   export live|ID [TABLE…]   the server side of `ha-cluster export`, on database servers; see export.sh
#
# With --engine, the commands part, import, export, upgrade, shut, disconnect, open, resume and stop-archiving also work
# in a stack without backups.
#
# A store is treated as one database with the store's name, and so is the shared storage. backup-ENGINE.sh defines the
# following, mostly by sourcing backup-sql.sh or backup-store.sh:
#   NODE, NODES              the address of this server, and those of all servers of its tier
#   DEFAULT_DATABASE         the application's database
#   TARGET_NOUN              "database" or "store", for messages
#   DUMP_LABEL               the text that precedes the database name in the report of a new backup
#   OMITTED_MESSAGE          introduces the list of objects that a dump omits
#   VERIFIED_MESSAGE         reports what load_and_verify_dump has confirmed
#   list_databases           prints the names of all databases
#   dump_file_name           prints the file name of the dump of DATABASE in the repository
#   restore_verify_dump ID   fails unless the whole dump can be read
#   restore_as_copy ID       implements `beside`
#   load_and_verify_dump ID DB
#                            loads the dump, and compares the result with it
#   sync_client_lockout      implements `follow`
#
# It also defines these hooks, which are run as `call_backup_hook NAME`:
#   is_healthy ADDRESS       whether that node is serving
#   find_writer              prints the address of the node that receives the clients
#   dataset_id [lasting]     prints the dataset ID. With `lasting`, it may create and store one
#   dump DB                  prints a consistent dump
#   create_database DB, drop_database DB   like `dump`, these act on the scratch instance if IN_SCRATCH is set
#   start_scratch_instance   starts a scratch instance in SCRATCH, using restore_launch_scratch_instance
#   database_owner DB        prints the account that owns the database
#   list_dump_omissions      prints the objects that a dump omits, one per line
#   lock_out_clients, disconnect_clients, end_client_lockout
#                            implement `shut`, `disconnect` and `open`
#   client_lockout_state     prints "open" or "shut", or nothing if the state is unknown
# shellcheck disable=SC2034 # used by the engine scripts
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
WORK=$STATE/backup/work # temporary files, such as `words` (a command's error output) and `restic` (restic's output)
. "$HERE/backup-repository.sh"
. "$HERE/backup-take.sh"
. "$HERE/backup-restore.sh"
. "$HERE/backup-test.sh"
. "$HERE/backup-check.sh"
. "$HERE/backup-logs.sh"
. "$HERE/backup-gaps.sh"
. "$HERE/backup-replay.sh"
. "$HERE/backup-physical.sh"
. "$HERE/backup-proxy.sh"

LAST_FAILURE=$STATE/backup/failed             # the error of the last scheduled backup, if it failed
DUMP_TRAILER='-- ha-cluster: this dump is whole' # ends every dump. Part of the backup format, so it must not change
IN_SCRATCH=
BACKUP_STEP_FAILED=

# select_database DB: sets the database on which the other functions act.
select_database() {
    DATABASE=$1 OWNER=$(call_backup_hook database_owner "$1") DATABASE_SUFFIX=-$1
    [ "$1" != "$DEFAULT_DATABASE" ] || DATABASE_SUFFIX=
    DUMP_FILE=$(dump_file_name)
    PARTIAL_RESTORE_MARKER=$STATE/backup/half$DATABASE_SUFFIX # exists until a restore on this node has finished
    FAILED_ATTEMPTS_FILE=$STATE/backup/broken$DATABASE_SUFFIX # one byte per failed backup since the last successful one
}

require_declared_database() {
    case " $(list_databases) " in *" $DATABASE "*) ;; *) fail "This cluster has no database $DATABASE: add it to \`database.databases\`, then run: pulumi up" ;; esac
}

# run_step COMMAND…: runs the command in a subshell, and sets BACKUP_STEP_FAILED instead of exiting if it fails.
# "( … ) || …" would not work, because the shell ignores `set -e` inside a condition.
run_step() {
    local code
    set +e
    (set -e && "$@")
    code=$?
    set -e
    [ $code -eq 0 ] || BACKUP_STEP_FAILED=yes
}

# The database comes first when CPU or memory is short.
lower_priority() {
    echo 1000 >/proc/self/oom_score_adj
    renice -n 10 $$ >/dev/null
}

# acquire_backup_lock SECONDS: allows one backup operation per server at a time.
acquire_backup_lock() {
    mkdir -p "${WORK%/*}"
    exec 8>"${WORK%/*}/lock"
    flock -w "$1" 8 || return 1
    lower_priority
    remove_temporary_data
    trap remove_temporary_data EXIT
    trap 'exit 143' INT TERM
    mkdir "$WORK"
}

require_backup_lock() { acquire_backup_lock 60 || fail "Another backup, check or restore is running on $(uname -n). Wait for it to finish (pgrep -af backup.sh), then try again."; }

remove_temporary_data() {
    restore_remove_scratch_instance
    rm -rf "$WORK"
    logs_release_abandoned_hold
}

# find_backup_node: prints the node that takes the backups: the last healthy non-writer, or else the writer.
find_backup_node() {
    local backup_node replica
    backup_node=$(call_backup_hook find_writer) || return 1
    for replica in $(echo "$NODES" | tr ' ' '\n' | grep -vxF "$backup_node" | tac); do
        call_backup_hook is_healthy "$replica" || continue
        backup_node=$replica
        break
    done
    echo "$backup_node"
}

is_writer() { [ "$(call_backup_hook find_writer)" = "$NODE" ]; }

is_locked_out() { [ "$(call_backup_hook client_lockout_state)" = shut ]; }

print_node_backup_roles() {
    ! is_writer || echo writer
    [ "$(find_backup_node)" != "$NODE" ] || echo taker
    list_locked_databases | sed "s/^/shut /; s/ $DEFAULT_DATABASE\$//"
    gaps_print_open
    gaps_print_chain_end
}

list_locked_databases() (for database in $(list_databases); do select_database "$database" && { ! is_locked_out || echo "$database"; }; done)

print_backup_status() {
    local timer timer_state database output
    for timer in "$BACKUP_TIMER" $(! logs_are_archived || echo "$LOG_TIMER"); do
        if timer_state=$(systemctl is-active "$timer"); then timer_state=$(systemctl is-enabled "$timer") || :; fi
        [ "$timer_state" = enabled ] || break
    done
    echo "timer $timer_state"
    echo "hours $(backup_setting EVERY_HOURS)"
    [ ! -e "$LAST_FAILURE" ] || echo "failed $(backup_summarize_error <"$LAST_FAILURE")"
    list_locked_databases | paste -s -d ' ' | sed -n 's/^./shut &/p'
    backup_test_print_status
    backup_check_print_status
    backup_print_recent_warnings
    # Stop here if the database does not respond; another check of `ha-cluster verify` reports that.
    DATASET_ID=$(call_backup_hook dataset_id)
    [ -n "$DATASET_ID" ] || return 0
    echo "omits $(for database in $(list_databases); do select_database "$database" && call_backup_hook list_dump_omissions | sed "s/^/${DATABASE_SUFFIX:+$database.}/"; done | paste -s -d ' ')"
    if ! repository_is_reachable 9; then
        echo "trouble $REPOSITORY_ERROR"
    elif output=$(list_dataset_backups 15 2>&1); then
        for database in $(list_databases); do
            select_database "$database"
            echo "newest$DATABASE_SUFFIX $(printf '%s\n' "$output" | backup_newest_time "$(scheduled_backup_file)" "$DUMP_FILE")"
        done
        logs_can_be_archived || return 0
        echo "log $(printf '%s\n' "$output" | backup_newest_time logs.tar)"
        printf '%s\n' "$output" | gaps_print_closed
        printf '%s\n' "$output" | gaps_forget_closed
    else
        echo "trouble $(printf '%s\n' "$output" | backup_summarize_error)"
    fi
}

if [ "${1-}" = --engine ]; then
    ENGINE=$2
    shift 2
    [ ! -e "$BACKUP_SETTINGS" ] || CLUSTER=$(backup_setting CLUSTER)
else
    [ -e "$BACKUP_SETTINGS" ] || fail "This cluster has no backups. Add \`backup\` to the stack file (docs/backups.md), then run: pulumi up"
    ENGINE=$(backup_setting ENGINE) CLUSTER=$(backup_setting CLUSTER)
fi
# shellcheck source=/dev/null
. "$HERE"/backup-"$ENGINE".sh
cd /
if [ "${1-}" = --database ]; then
    select_database "$2"
    shift 2
else
    select_database "$DEFAULT_DATABASE"
fi

if [ -e "$STATE/stopped-for-upgrade" ]; then
    case ${1-} in
    upgrade | proxy) ;;
    due | watch | send) exit 0 ;;
    *) fail "This server is stopped for an upgrade of the database." ;;
    esac
fi

case "${1-} $#" in
'part 1') print_node_backup_roles ;;
'look 1')
    gaps_print_chain_end
    print_backup_status
    gaps_print_open
    ;;
'list 1')
    repository_is_reachable "$REPOSITORY_LOGIN_SECONDS" || fail "$(backup_destination): $REPOSITORY_ERROR"
    list_backup_snapshots_json 300 --tag ha-cluster --tag ha-cluster-logs
    ;;
'data 1') backup_require_dataset_id && echo "$DATASET_ID" ;;
'due 1')
    run_step sync_client_lockout
    # A backup that was killed has not released the log.
    if is_backup_method_physical && ! logs_are_archived; then run_step with_log_lock logs_update_retention; fi
    BACKUP_STEP_FAILED=
    restore_remove_abandoned_data
    logs_purge_if_disk_low
    backup_check_repeat_if_failed
    if [ "$(find_backup_node)" != "$NODE" ]; then
        rm -f "$LAST_FAILURE"
        lower_priority
        ! logs_are_archived || run_step with_log_lock logs_hand_over_chain
        exit 0
    fi
    acquire_backup_lock 0 || exit 0
    run_step take_scheduled_backups 2>"$WORK/reason"
    backup_check_start_if_due
    backup_test_run_due
    [ -z "$BACKUP_STEP_FAILED" ] || fail "$(tee "$LAST_FAILURE" <"$WORK/reason")"
    ;;
'now 1')
    require_backup_lock
    repository_ensure_exists || fail "Cannot back up to $(backup_destination): $REPOSITORY_ERROR"
    take_all_backups operator
    ;;
'send 1' | 'watch 1')
    logs_are_archived || exit 0
    lower_priority
    if [ "$1" = send ]; then
        with_log_lock upload_transaction_logs
    else
        run_step with_log_lock logs_watch
        [ -e "$LOG_HOLD_FILE" ] || logs_purge_if_disk_low
        [ -z "$BACKUP_STEP_FAILED" ]
    fi
    ;;
'check-repository 1')
    lower_priority
    backup_check_repository
    ;;
'proxy 2')
    lower_priority
    proxy_serve_request "$2"
    ;;
'stop-archiving 1') with_log_lock logs_stop_archiving ;;
'replay '* | 'moment '*)
    require_backup_lock
    subcommand=$1
    shift
    if [ "$subcommand" = replay ]; then replay_transaction_logs "$@"; else replay_into_backup "$@"; fi
    ;;
'try 2' | 'read 2')
    require_declared_database
    require_backup_lock
    restore_require_disk_space "$2" 0
    if [ "$1" = try ]; then restore_into_scratch_instance "$2"; else restore_verify_dump "$2"; fi
    ;;
'check 2' | 'beside 2')
    require_backup_lock
    if [ "$1" = check ]; then backup_test_on_request "$2"; else restore_as_copy "$2"; fi
    ;;
'replace 2' | 'replace 3') restore_over_live_database "$2" "${3-}" ;;
'import '*)
    require_declared_database
    "$@"
    ;;
'upgrade '*) call_backup_hook "$@" ;;
'export '*)
    command -v export_database >/dev/null || fail "Only SQL databases can be exported."
    shift
    export_database "$@"
    ;;
'physical '*)
    shift
    run_physical_command "$@"
    ;;
'shut 1')
    require_declared_database
    [ "$(call_backup_hook client_lockout_state)" != open ] || rm -f "$PARTIAL_RESTORE_MARKER"
    call_backup_hook lock_out_clients
    ;;
'disconnect 1') call_backup_hook disconnect_clients ;;
'follow 1') sync_client_lockout ;;
'open 1' | 'resume 1')
    require_declared_database
    require_backup_lock
    [ "$1" = open ] || [ ! -e "$PARTIAL_RESTORE_MARKER" ] || fail "Another restore left $TARGET_NOUN $DATABASE partly loaded."
    [ "$1" != open ] || ! command -v import_undo_interrupted >/dev/null || import_undo_interrupted
    call_backup_hook end_client_lockout
    rm -f "$PARTIAL_RESTORE_MARKER"
    ;;
*) fail "Invalid arguments. For usage, see the comment at the top of $0" ;;
esac
