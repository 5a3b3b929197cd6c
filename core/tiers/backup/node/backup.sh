#!/bin/sh
# Backups of the stack file's databases and stores, and their way back; for the timer, `npm run backup`, `npm run restore` and `npm run verify`.
#
#   backup.sh part                 "writer", "taker" (whose turn backups are) and "shut [DB]" (a restore keeps applications out), as far as they hold
#   backup.sh look                 lines "KEY VALUE" for verify/checks/backups.ts
#   backup.sh data                 what tells this cluster's data from another's
#   backup.sh list                 restic's JSON of all backups there, of whatever cluster
#   backup.sh due                  if this node is the taker: sends the log, and takes one of each that has none since the last hour of the schedule
#   backup.sh now                  the same, whatever there is
#   backup.sh send                 sends the log, if this node has a chain; see backup-logs.sh
#   backup.sh replay SECOND BASE PART…   into a scratch instance
#
# Of the application's database, or of another after `--database DB`:
#   backup.sh moment CLUSTER DATA SECOND BASE PART…   replays, and takes a backup of that
#   backup.sh check ID             restores it into a scratch instance, and compares every table
#   backup.sh try ID               the same before `replace`: whether it fits here, and no look at what that host allows
#   backup.sh beside ID            restores it as another database
#   backup.sh read ID              like `try`, but only reads all of it
#   backup.sh shut|disconnect|open keeps applications out; ends the sessions that they have here; lets them in
#   backup.sh follow               this server keeps applications out, or lets them in, as its store is shut or open
#   backup.sh resume               lets them in, unless a restore here has left half a database
#   backup.sh replace ID [discard] while shut: backs up what is there unless told, restores in its place, compares, opens.
#                                  Exit code 3: it failed before anything was touched
#   backup.sh import COMMAND…      on database servers, for `npm run import`
#
# With `--engine NAME` as the first option, part, import, shut, disconnect, open and resume also work in a stack without backups.
#
# A store counts as one database of its name. backup-ENGINE.sh has, most of it by what it shares with its like:
#   NODE, NODES, OWN       this server's address, those of all, the application's database; `databases` prints all
#   DUMPED, OMITTED, COMPARED   words for what a dump is, for what it lacks, and for what `load` has shown
#   CALLED                 what messages call one of them
#   dump_name              prints that of DATABASE's in the repository
#   restore_read ID, restore_beside ID; load ID DB, which compares too; follow
# and as `engine NAME`:
#   well ADDRESS, writer   whether that node serves; the address of the one that clients get
#   data [lasting]         prints what tells this cluster's data from another's; with that word it may make it
#   dump DB                of one moment; make DB, drop DB. All in the scratch instance where IN_SCRATCH is set
#   scratch                starts one in SCRATCH, by restore_scratch_run
#   owner DB               prints whose it is
#   omits                  prints what a dump lacks, one a line
#   shut, disconnect, open; state prints "open" or "shut", and nothing where it can't tell
# shellcheck disable=SC2034 # for the engines
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/backup-repository.sh"
. "$HERE/backup-take.sh"
. "$HERE/backup-restore.sh"
. "$HERE/backup-logs.sh"

WORK=$STATE/backup/work
LAST_FAILURE=$STATE/backup/failed # why the last one of the schedule did
LAST_LINE='-- ha-cluster: this dump is whole'
IN_SCRATCH=
ONE_FAILED=

# choose DB: which one is meant from now on.
choose() {
    DATABASE=$1 OWNER=$(engine owner "$1") DATABASE_SUFFIX=-$1
    [ "$1" != "$OWN" ] || DATABASE_SUFFIX=
    DUMP=$(dump_name)
    HALF=$STATE/backup/half$DATABASE_SUFFIX     # a restore here has begun to replace it, and has not come to its end
    BROKEN=$STATE/backup/broken$DATABASE_SUFFIX # a byte for each backup that has broken off since the last whole one
}

need_listed() {
    case " $(databases) " in *" $DATABASE "*) ;; *) fail "this cluster has no database $DATABASE: add it to \`database.databases\`, then pulumi up" ;; esac
}

# apart COMMAND…: ONE_FAILED says if it has. Not "( … ) || …": within a condition, nothing in it would end at a command that fails.
apart() {
    local code
    set +e
    (set -e && "$@")
    code=$?
    set -e
    [ $code -eq 0 ] || ONE_FAILED=yes
}

# lock SECONDS: one at a time on a machine, which is left to the database where time or memory are short.
lock() {
    mkdir -p "${WORK%/*}"
    exec 8>"${WORK%/*}/lock"
    flock -w "$1" 8 || return 1
    echo 1000 >/proc/self/oom_score_adj
    renice -n 10 $$ >/dev/null
    tidy
    trap tidy EXIT
    trap 'exit 143' INT TERM
    mkdir "$WORK"
}

need_lock() { lock 60 || fail "a backup, a check or a restore is under way on $(uname -n): wait for it (pgrep -af backup.sh), then try again"; }

tidy() {
    restore_scratch_stop
    rm -rf "$WORK"
}

# taker: the last node that serves and does not write; else the one that writes.
taker() {
    local taker other
    taker=$(engine writer) || return 1
    for other in $(echo "$NODES" | tr ' ' '\n' | grep -vxF "$taker" | tac); do
        engine well "$other" || continue
        taker=$other
        break
    done
    echo "$taker"
}

is_writer() { [ "$(engine writer)" = "$NODE" ]; }

is_shut() { [ "$(engine state)" = shut ]; }

part() {
    ! is_writer || echo writer
    [ "$(taker)" != "$NODE" ] || echo taker
    all_shut | sed "s/^/shut /; s/ $OWN\$//"
}

all_shut() (for each in $(databases); do choose "$each" && { ! is_shut || echo "$each"; }; done)

look() {
    local runs each said
    if runs=$(systemctl is-active "$BACKUP_TIMER"); then runs=$(systemctl is-enabled "$BACKUP_TIMER") || :; fi
    echo "timer $runs"
    echo "hours $(backup_fact EVERY_HOURS)"
    [ ! -e "$LAST_FAILURE" ] || echo "failed $(backup_one_line <"$LAST_FAILURE")"
    all_shut | paste -s -d ' ' | sed -n 's/^./shut &/p'
    # Of a database that does not answer others tell.
    DATA=$(engine data)
    [ -n "$DATA" ] || return 0
    echo "omits $(for each in $(databases); do choose "$each" && engine omits | sed "s/^/${DATABASE_SUFFIX:+$each.}/"; done | paste -s -d ' ')"
    if ! repository_lets_in; then
        echo "trouble $RESTIC_SAID"
    elif said=$(backup_listing 15 2>&1); then
        for each in $(databases); do
            choose "$each"
            echo "newest$DATABASE_SUFFIX $(printf '%s\n' "$said" | backup_newest "$DUMP")"
        done
        ! keeps_logs || echo "log $(printf '%s\n' "$said" | backup_newest logs.tar)"
    else
        echo "trouble $(printf '%s\n' "$said" | backup_one_line)"
    fi
}

if [ "${1-}" = --engine ]; then
    ENGINE=$2
    shift 2
    [ ! -e "$BACKUP_FACTS" ] || CLUSTER=$(backup_fact CLUSTER)
else
    [ -e "$BACKUP_FACTS" ] || fail "this cluster has no backups: write \`backup\` in the stack file (docs/backups.md), then pulumi up"
    ENGINE=$(backup_fact ENGINE) CLUSTER=$(backup_fact CLUSTER)
fi
# shellcheck source=/dev/null
. "$HERE"/backup-"$ENGINE".sh
cd /
if [ "${1-}" = --database ]; then
    choose "$2"
    shift 2
else
    choose "$OWN"
fi

case "${1-} $#" in
'part 1' | 'look 1') "$1" ;;
'list 1')
    repository_lets_in || fail "$(backup_place): $RESTIC_SAID"
    backup_snapshots 300 --tag ha-cluster --tag ha-cluster-logs
    ;;
'data 1') backup_need_data && echo "$DATA" ;;
'due 1')
    apart follow
    ONE_FAILED=
    logs_spare
    if [ "$(taker)" != "$NODE" ]; then
        rm -f "$LAST_FAILURE"
        # For its cache: verify does not wait for a thousand that are new.
        ! keeps_logs || backup_snapshots 300 >/dev/null 2>&1 || :
        exit 0
    fi
    lock 0 || exit 0
    apart backup_due 2>"$WORK/reason"
    [ -z "$ONE_FAILED" ] || fail "$(tee "$LAST_FAILURE" <"$WORK/reason")"
    ;;
'now 1')
    need_lock
    repository_ready || fail "backups can't go to $(backup_place): $RESTIC_SAID"
    take_all operator
    ;;
'send 1')
    keeps_logs && [ -e "$CHAIN" ] || exit 0
    need_lock
    backup_need_data
    logs_send
    ;;
'replay '* | 'moment '*)
    need_lock
    verb=logs_$1
    shift
    "$verb" "$@"
    ;;
'try 2' | 'read 2')
    need_listed
    need_lock
    restore_need_room "$2" 0
    "restore_$1" "$2"
    ;;
'check 2' | 'beside 2')
    need_lock
    "restore_$1" "$2"
    ;;
'replace 2' | 'replace 3') restore_replace "$2" "${3-}" ;;
'import '*)
    need_listed
    "$@"
    ;;
'shut 1')
    need_listed
    [ "$(engine state)" != open ] || rm -f "$HALF"
    engine shut
    ;;
'disconnect 1') engine disconnect ;;
'follow 1') follow ;;
'open 1' | 'resume 1')
    need_listed
    need_lock
    [ "$1" = open ] || [ ! -e "$HALF" ] || fail "another restore has left $CALLED $DATABASE half loaded"
    engine open
    rm -f "$HALF"
    ;;
*) fail "usage: see the beginning of $0" ;;
esac
