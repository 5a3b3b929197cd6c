#!/bin/sh
# Takes this node out of rotation while it is the only one with a full disk, and returns it afterwards.
# galera-watch.pl runs this once a second, as user mysql.
#
# Otherwise a writer with a full disk would fail writes but remain the writer. Also, while any node retries a failed
# write, flow control blocks all other nodes. wsrep_desync exempts this node from flow control.
set -eu

HERE=${0%/*}
. "$HERE/common.sh"
. "$HERE/galera-history.sh"

MIN_FREE_MIB=64
PEER_RETRY_SECONDS=4 # longer than one status request that times out

# No timeout here: Galera counts every desync request, even if the client has given up on it.
run_local_sql() { mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --connect-timeout=2 --batch --skip-column-names --execute "$1"; }

read_wsrep_status() { run_local_sql "SHOW GLOBAL STATUS LIKE 'wsrep_$1'" | cut -f 2; }

# list_other_data_nodes: prints the addresses of the other data nodes. A witness has no client address.
list_other_data_nodes() { read_wsrep_status incoming_addresses | tr , '\n' | cut -d : -f 1 | grep -vxF "$(run_local_sql 'SELECT @@wsrep_node_address')"; }

is_member_serving() { MEMBER_RESPONSE=$("$HERE/ask.sh" http "$1" "$STATUS_PORT" / 3 2>&1); }

# Writes on the other nodes can crash this node while its disk is full, so they must have quorum without it.
have_peers_quorum_without_node() {
    local member
    [ "$(read_wsrep_status cluster_size)" -ge 3 ] || return 1
    for member in $(list_other_data_nodes); do ! is_member_serving "$member" || return 0; done
    return 1
}

can_leave_rotation() {
    local member
    [ "$(read_wsrep_status local_state)" = 4 ] || return 1
    for member in $(list_other_data_nodes); do
        is_member_serving "$member" && echo "$MEMBER_RESPONSE" | grep -qxF "$STATUS_HAS_DISK_SPACE" || return 1
    done
    have_peers_quorum_without_node
}

free_mib=$(galera_free_mib)
if [ ! -e $DISK_FULL_MARKER ]; then
    if [ "$free_mib" -ge $MIN_FREE_MIB ] || ! can_leave_rotation; then exit 0; fi
    echo "Only $free_mib MiB of disk space are free for MariaDB. This node is out of rotation until $RESUME_FREE_MIB MiB are free."
    : >$DISK_FULL_MARKER
    run_local_sql 'SET GLOBAL wsrep_desync = ON' || rm -f $DISK_FULL_MARKER
elif [ "$free_mib" -ge $RESUME_FREE_MIB ] || ! wait_for $PEER_RETRY_SECONDS have_peers_quorum_without_node; then
    echo "Returning this node to rotation, with $free_mib MiB of disk space free for MariaDB."
    run_local_sql 'SET GLOBAL wsrep_desync = OFF'
    rm -f $DISK_FULL_MARKER
fi
