#!/bin/sh
# What backup.sh asks, as far as it is the same for all engines. Sourced by backup-ENGINE.sh, which has as functions ENGINE_NAME what
# backup.sh lists for `engine NAME`, and
#   load DB, has DB
#   sums              table-sums.pl with the patterns of its dumps
# shellcheck disable=SC2034 # for backup.sh
set -eu

. "$HERE/database-users.sh"

FACTS=/etc/ha-cluster/$ENGINE
NODE=$(setting "$FACTS" NODE)
NODES=$(setting "$FACTS" NODES)
OWN=$(setting "$FACTS" DATABASE)
CALLED=database
DUMPED='SQL of '
OMITTED='the rows of these tables are not replicated, and may be missing from it'
COMPARED='every table has the rows of the backup'

# shellcheck source=/dev/null
. "$HERE"/logs-"$ENGINE".sh
. "$HERE/import.sh"

engine() {
    local does
    does=${ENGINE}_$1
    shift
    "$does" "$@"
}

databases() { echo "$OWN $(users_fact DATABASES)"; }

dump_name() { if [ "$DATABASE" = "$OWN" ]; then echo dump.sql; else echo "dump-$DATABASE.sql"; fi; }

# Accounts are shut, which all nodes share.
follow() { :; }

dump() { engine dump "$1" && echo "$LAST_LINE"; }

# restore_read ID: WORK/wanted has what its tables come to. restic believes no byte without its signature.
restore_read() {
    local whole
    whole=yes
    restore_fetch "$1" | engine sums >"$WORK/wanted" || whole=
    [ ! -e "$WORK/unread" ] || fail "backup $1 can't be read: $(cat "$WORK/unread")"
    [ -n "$whole" ] || fail "backup $1 is not whole: its dump ends before its end"
}

# load ID DB: into an empty database, which then has to come to the same.
load() {
    restore_fetch "$1" | engine load "$2" >/dev/null 2>"$WORK/words" || fail "backup $1 does not load: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_one_line)"
    [ ! -e "$WORK/unread" ] || fail "backup $1 can't be read: $(cat "$WORK/unread")"
    dump "$2" 2>"$WORK/words" | engine sums >"$WORK/found" || fail "what backup $1 has brought can't be read: $(backup_one_line <"$WORK/words")"
    diff "$WORK/wanted" "$WORK/found" >"$WORK/differences" || fail "backup $1 comes back with other rows than it has (rows, checksum, table):
$(sed -n 's/^</    in the backup/p; s/^>/    restored     /p' "$WORK/differences")"
    awk '{ rows = $1; sum = $2; sub(/^[^ ]* [^ ]* /, ""); printf "%12s rows  %s  %s\n", rows, sum, $0 }' "$WORK/found" 2>/dev/null || :
}

# sql_users_follow: rights to DATABASE, of which a dump brings those of its day, and the locks of those who have any.
sql_users_follow() (
    [ -e "$USERS_FACTS" ] || exit 0
    its=$(sed -n "s/^READS_\([^=]*\)=.*[\" ]${DATABASE}[\" ].*/\1/p" "$USERS_FACTS" | paste -s -d '|')
    users_mend "$ENGINE" " (readable|(reads|writes|changes) \w+) $DATABASE\$| login ($its)\$" >/dev/null
)

# sql_users_return: the database is whole, whatever comes of this.
sql_users_return() { sql_users_follow 2>&1 || log "WARNING: users of $DATABASE are not as the stack file has them: npm run verify -- --repair"; }

restore_beside() {
    local began
    began=$(uptime_centiseconds) BESIDE_NAME=${DATABASE}_$1
    need_listed
    ! engine has "$BESIDE_NAME" || fail "there is a database $BESIDE_NAME already, which is not whole if its restore was cut: drop it first"
    lock_server
    restore_read "$1"
    restore_need_room "$1" 2 # tables and their indexes
    engine make "$BESIDE_NAME"
    trap 'engine drop "$BESIDE_NAME" || :; tidy' EXIT
    load "$1" "$BESIDE_NAME"
    trap tidy EXIT
    log "backup $1: restored as database $BESIDE_NAME in $(seconds_since "$began") s; $DATABASE is as it was"
}
