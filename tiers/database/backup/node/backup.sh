#!/bin/sh
# Backups of the application's database, and their way back; for the timer, `npm run backup`, `npm run restore` and `npm run verify`.
#
#   backup.sh part                 "writer", "taker" (whose turn backups are) and "shut" (a restore keeps applications out), as far as they hold
#   backup.sh look                 lines "KEY VALUE" for verify/checks/backups.ts
#   backup.sh list                 restic's JSON of all backups there, of whatever cluster
#   backup.sh due                  takes one if this node is the taker, and there is none since the last hour of the schedule
#   backup.sh now                  takes one
#   backup.sh check ID             restores it into a scratch instance, and compares every table
#   backup.sh try ID               the same, without a look at what that host allows
#   backup.sh beside ID            restores it as another database
#   backup.sh read ID              reads all of it, and touches nothing
#   backup.sh shut|disconnect|open keeps applications out; ends the sessions that they have here; lets them in
#   backup.sh resume               lets them in, unless a restore here has left half a database
#   backup.sh replace ID [discard] while shut: backs up what is there unless told, restores in its place, compares, opens.
#                                  Exit code 3: it failed before anything was touched
#
# backup-ENGINE.sh has what an engine knows, as functions ENGINE_NAME:
#   well ADDRESS, writer   whether that node serves; the address of the one that clients get
#   data                   prints what tells this cluster's data from another's
#   dump DB, load DB       as SQL, of one moment; make DB, drop DB, has DB. All in the scratch instance where IN_SCRATCH is set
#   sums                   table-sums.pl with the patterns of its dumps
#   scratch                starts one in SCRATCH, by scratch_run
#   omits                  prints the tables whose rows the writer alone has, one a line
#   shut, disconnect, open; state prints "open" or "shut", and nothing where it can't tell
# shellcheck disable=SC2034 # for the engines
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/backup-repository.sh"
. "$HERE/backup-restore.sh"

WORK=$STATE/backup/work
LAST_FAILURE=$STATE/backup/failed # why the last one of the schedule did
HALF=$STATE/backup/half # a restore here has begun to replace the database, and has not come to its end
BROKEN=$STATE/backup/broken # a byte for each that has broken off since the last whole one
LAST_LINE='-- ha-cluster: this dump is whole'
IN_SCRATCH=

engine() {
    does=${ENGINE}_$1
    shift
    "$does" "$@"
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
    scratch_stop
    rm -rf "$WORK"
}

# taker: the last node that serves and does not write; else the one that writes.
taker() {
    taker=$(engine writer) || return 1
    for other in $(setting "$FACTS" NODES | tr ' ' '\n' | grep -vxF "$taker" | tac); do
        engine well "$other" || continue
        taker=$other
        break
    done
    echo "$taker"
}

is_shut() { [ "$(engine state)" = shut ]; }

part() {
    [ "$(engine writer)" != "$NODE" ] || echo writer
    [ "$(taker)" != "$NODE" ] || echo taker
    ! is_shut || echo shut
}

# newest SECONDS: when the newest backup of these data began, in seconds since 1970; 0 without one. That of a clock far ahead would
# keep all others from being due.
newest() {
    data=$(engine data)
    # There may be thousands, each a file of its own.
    listed=$(CACHE=--cache-dir=$STATE/backup/cache && restic_within "$1" --no-lock snapshots --json --tag "data=$data,why=schedule" --tag "data=$data,why=operator" </dev/null) || return 1
    printf '%s\n' "$listed" | grep -o '"time":"[^"]*"' | cut -d '"' -f 4 | date -f - +%s |
        awk -v limit=$(($(date +%s) + 600)) '$1 <= limit && $1 > newest { newest = $1 } END { printf "%d\n", newest }'
}

look() {
    if runs=$(systemctl is-active "$BACKUP_TIMER"); then runs=$(systemctl is-enabled "$BACKUP_TIMER") || :; fi
    echo "timer $runs"
    echo "hours $(backup_fact EVERY_HOURS)"
    [ ! -e "$LAST_FAILURE" ] || echo "failed $(one_line <"$LAST_FAILURE")"
    # Of a database that does not answer others tell.
    [ -n "$(engine data)" ] || return 0
    ! is_shut || echo 'shut yes'
    echo "omits $(engine omits | paste -s -d ' ')"
    if ! host_lets_in; then
        echo "trouble $RESTIC_SAID"
    elif said=$(newest 15 2>&1); then
        echo "newest ${said##*[!0-9]}"
    else
        echo "trouble $(printf '%s\n' "$said" | one_line)"
    fi
}

dump() { engine dump "$1" && echo "$LAST_LINE"; }

# take WHY: restic keeps whatever came before the end of its input, so that end does not come of a dump that failed.
take() {
    began=$(clock) data=$(engine data)
    [ -n "$data" ] || fail "the database on $(uname -n) does not answer"
    fit_for "$1"
    # Only locks of those that have ended.
    restic_within 60 unlock >/dev/null 2>&1 </dev/null || :
    mkfifo "$WORK/dump"
    become_restic 0 backup --stdin --stdin-filename dump.sql --host "$(backup_fact CLUSTER)" \
        --tag "ha-cluster,engine=$ENGINE,data=$data,why=$1" <"$WORK/dump" >"$WORK/restic" 2>&1 &
    restic=$!
    exec 7>"$WORK/dump"
    if ! dump_for "$1" >&7 2>"$WORK/words"; then
        kill $restic 2>/dev/null || :
        wait $restic 2>/dev/null || :
        broke_off "$1" "$WORK/words" "$WORK/restic"
    fi
    exec 7>&-
    wait $restic || broke_off "$1" "$WORK/restic"
    rm -f "$BROKEN"
    snapshot=$(sed -n 's/^snapshot \([0-9a-f]*\) saved$/\1/p' "$WORK/restic")
    say "backup $snapshot: taken on $(uname -n) in $(since "$began") s;$(sed -n 's/^processed [0-9]* files,\( .*\) in .*/\1/p' "$WORK/restic") of SQL"
    omitted=$(engine omits | paste -s -d ' ')
    [ -z "$omitted" ] || say "WARNING: the rows of these tables are not replicated, and may be missing from it: $omitted"
}

# dump_for WHY: in a shell of its own, whose death is noticed.
dump_for() (engine dump "$DATABASE" && fit_for "$1" && echo "$LAST_LINE")

# fit_for WHY: what a restore has half loaded is nobody's backup but that restore's own.
fit_for() {
    [ "$1" = restore ] || case $(engine state) in
    open) ;;
    shut) fail "no backup was taken: a restore has not come to its end" ;;
    *) fail "no backup was taken: database $DATABASE is not there, or does not answer" ;;
    esac
}

# broke_off WHY FILE…: with their words. What it has left there is not cleared away while applications are shut out.
broke_off() {
    occasion=$1
    shift
    why=$(cat "$@" | one_line)
    echo >>"$BROKEN"
    if [ "$occasion" != restore ] && [ "$(backup_fact APPEND_ONLY)" != true ] && restic_within 60 unlock >/dev/null 2>&1 </dev/null; then
        restic_within 600 prune >/dev/null 2>&1 </dev/null || :
    fi
    fail "no backup was taken: $why"
}

# forget: by the time before the newest one, so that backups which have ceased don't run out. And of these data alone: a cluster that
# was built anew has yet to be given those of the one before.
forget() {
    [ "$(backup_fact APPEND_ONLY)" != true ] || return 0
    restic_within 0 forget --quiet --prune --tag "data=$data" --group-by '' --keep-within "$(backup_fact KEEP_DAYS)d" \
        >"$WORK/restic" 2>&1 </dev/null || fail "the backup is there, but old ones could not be removed: $(one_line <"$WORK/restic")"
}

# due: makes no repository, which would hide that all backups are gone.
due() {
    repository_opens || fail "backups can't go to $(backup_place): $RESTIC_SAID"
    now=$(date +%s) last=$(newest 300)
    if [ "$last" -lt $((now - (now - $(backup_fact HOUR) * 3600) % ($(backup_fact EVERY_HOURS) * 3600))) ]; then
        # Each of them leaves its data there. Twice at once, then once an hour.
        [ -z "$(find "$BROKEN" -mmin -55 -size +1c 2>/dev/null)" ] || return 0
        take schedule
        forget
    fi
    rm -f "$LAST_FAILURE"
}

[ -e "$BACKUP_FACTS" ] || fail "this cluster has no backups: write \`backup\` in the stack file (docs/backups.md), then pulumi up"
ENGINE=$(backup_fact ENGINE)
FACTS=/etc/ha-cluster/$ENGINE
NODE=$(setting "$FACTS" NODE) DATABASE=$(setting "$FACTS" DATABASE) OWNER=$(setting "$FACTS" DATABASE_USER)
# shellcheck source=/dev/null
. "$HERE"/backup-"$ENGINE".sh
cd /

case "${1-} $#" in
'part 1' | 'look 1') "$1" ;;
'list 1')
    host_lets_in || fail "$(backup_place): $RESTIC_SAID"
    restic_within 120 --no-lock snapshots --json --tag ha-cluster </dev/null
    ;;
'due 1')
    [ "$(taker)" = "$NODE" ] || { rm -f "$LAST_FAILURE" && exit; }
    lock 0 || exit 0
    # Not "( … ) || …": within a condition, nothing in it would end at a command that fails.
    set +e
    (set -e && due) 2>"$WORK/reason"
    code=$?
    [ $code -eq 0 ] || tee "$LAST_FAILURE" <"$WORK/reason" >&2
    exit $code
    ;;
'now 1')
    need_lock
    repository_ready || fail "backups can't go to $(backup_place): $RESTIC_SAID"
    take operator
    forget
    rm -f "$LAST_FAILURE"
    ;;
'check 2' | 'try 2' | 'beside 2' | 'read 2')
    need_lock
    "restore_$1" "$2"
    ;;
'replace 2' | 'replace 3') restore_replace "$2" "${3-}" ;;
'shut 1')
    [ "$(engine state)" != open ] || rm -f "$HALF"
    engine shut
    ;;
'disconnect 1') engine disconnect ;;
'open 1' | 'resume 1')
    need_lock
    [ "$1" = open ] || [ ! -e "$HALF" ] || fail "another restore has left database $DATABASE half loaded"
    engine open
    rm -f "$HALF"
    ;;
*) fail "usage: see the beginning of $0" ;;
esac
