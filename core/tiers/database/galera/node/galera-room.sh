#!/bin/sh
# Has a node whose disk alone is full stand aside, and come back. Once a second by galera-watch.pl, as user mysql.
#
# Left to itself a writer refuses whatever needs room, and stays the writer; and while any node tries a write in vain, flow control has all
# others wait. With wsrep_desync nobody waits for it.
set -eu

HERE=${0%/*}
. "$HERE/common.sh"
. "$HERE/galera-history.sh"

FULL_MIB=64
MISSED_SECONDS=4 # beyond one question that gets no answer

# Without a timeout: Galera counts how often it is desynced, also by a client that has given up.
room_sql() { mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --connect-timeout=2 --batch --skip-column-names --execute "$1"; }

room_wsrep() { room_sql "SHOW GLOBAL STATUS LIKE 'wsrep_$1'" | cut -f 2; }

# other_members: those that have data; a witness has no address for clients.
other_members() { room_wsrep incoming_addresses | tr , '\n' | cut -d : -f 1 | grep -vxF "$(room_sql 'SELECT @@wsrep_node_address')"; }

member_serves() { MEMBER_SAID=$("$HERE/ask.sh" http "$1" "$STATUS_PORT" / 3 2>&1); }

# What the others write may end this one: they have to be a majority without it.
others_go_on() {
    local member
    [ "$(room_wsrep cluster_size)" -ge 3 ] || return 1
    for member in $(other_members); do ! member_serves "$member" || return 0; done
    return 1
}

can_be_spared() {
    local member
    [ "$(room_wsrep local_state)" = 4 ] || return 1
    for member in $(other_members); do
        member_serves "$member" && echo "$MEMBER_SAID" | grep -qxF "$STATUS_HAS_DISK_SPACE" || return 1
    done
    others_go_on
}

room=$(galera_room)
if [ ! -e $ASIDE ]; then
    if [ "$room" -ge $FULL_MIB ] || ! can_be_spared; then exit 0; fi
    echo "$room MiB are left for MariaDB: it takes no clients until there are $BACK_MIB"
    : >$ASIDE
    room_sql 'SET GLOBAL wsrep_desync = ON' || rm -f $ASIDE
elif [ "$room" -ge $BACK_MIB ] || ! wait_for $MISSED_SECONDS others_go_on; then
    echo "$room MiB are left for MariaDB: it takes clients again"
    room_sql 'SET GLOBAL wsrep_desync = OFF'
    rm -f $ASIDE
fi
