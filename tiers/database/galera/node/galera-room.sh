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
BACK_MIB=128

# Without a timeout: Galera counts how often it is desynced, also by a client that has given up.
room_sql() { mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --connect-timeout=2 --batch --skip-column-names --execute "$1"; }

room_wsrep() { room_sql "SHOW GLOBAL STATUS LIKE 'wsrep_$1'" | cut -f 2; }

# others_say: what the other members that have data say of themselves; "unwell" of one that is not synced.
others_say() {
    local self member
    self=$(room_sql 'SELECT @@wsrep_node_address')
    for member in $(room_wsrep incoming_addresses | tr , ' '); do
        [ "${member%:*}" = "$self" ] || "$HERE/ask.sh" http "${member%:*}" "$STATUS_PORT" / 3 2>&1 || printf '\nunwell\n'
    done
}

# What the others write may end this one: they have to be a majority without it, and not next in line.
can_be_spared() {
    local said
    [ "$(room_wsrep local_state)" = 4 ] && [ "$(room_wsrep cluster_size)" -ge 3 ] || return 1
    said=$(others_say)
    echo "$said" | grep -qx synced && ! echo "$said" | grep -qxE 'unwell|short of room'
}

room=$(galera_room)
if [ ! -e $ASIDE ]; then
    if [ "$room" -ge $FULL_MIB ] || ! can_be_spared; then exit 0; fi
    echo "$room MiB are left for MariaDB: it takes no clients until there are $BACK_MIB"
    : >$ASIDE
    room_sql 'SET GLOBAL wsrep_desync = ON' || rm -f $ASIDE
elif [ "$room" -ge $BACK_MIB ] || ! others_say | grep -x synced >/dev/null; then
    echo "$room MiB are left for MariaDB: it takes clients again"
    room_sql 'SET GLOBAL wsrep_desync = OFF'
    rm -f $ASIDE
fi
