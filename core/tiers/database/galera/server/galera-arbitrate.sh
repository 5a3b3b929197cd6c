#!/bin/sh
# galera-arbitrate.sh OPTION…: runs garbd for garb.service on a witness, but only while a database node is running.
#
# When the last database leaves cleanly, garbd has quorum on its own. That cluster has no data, so a returning node
# would wait indefinitely for a donor.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/database-tls.sh"
GALERA_NODE_FILE=/etc/ha-cluster/witness
# This file preserves garbd's member ID across a crash. A database that has lost both other members waits for that ID.
GVWSTATE=/var/lib/garb/gvwstate.dat

is_only_member() { [ "$(grep -cs ^member: $GVWSTATE)" = 1 ]; }

is_any_database_running() {
    PEER_STATES=$(galera_query_peers)
    [ -n "$(galera_filter_peers 'mode == "primary"')" ] || { [ -s $GVWSTATE ] && [ -n "$(galera_filter_peers 'mode == "outvoted"')" ]; }
}

# is_witness_excluded: whether a cluster is running without this witness. garbd may keep reconnecting only to the
# last database that it saw, and a node that bootstraps does not contact other members.
is_witness_excluded() {
    PEER_STATES=$(galera_query_peers)
    PRIMARY_NODES=$(galera_filter_peers 'mode == "primary"')
    [ -n "$PRIMARY_NODES" ] && ! galera_peer_status_has_line "${PRIMARY_NODES%% *}" "$STATUS_WITNESS_VOTES"
}

install -d -m 0700 -o nobody ${GVWSTATE%/*}
cd ${GVWSTATE%/*}
! is_only_member || rm $GVWSTATE
[ -z "$(tls_deployed_certs_path galera)" ] || for part in ca.pem node.pem; do tls_extract_pem galera $part | install -m 0400 -o nobody /dev/stdin /run/garb/$part; done
until is_any_database_running; do sleep 1; done
if has_peer_tls_files $GALERA_NODE_FILE && [ "$(peer_tls_read_stage)" = offered ]; then
    for argument; do shift && set -- "$@" "$(echo "$argument" | sed 's/;socket\.ssl=yes/&;socket.dynamic=true/')"; done
fi
setpriv --reuid nobody --regid nogroup --clear-groups garbd "$@" &
garbd=$!
{
    until sleep 10 && is_witness_excluded && sleep 10 && is_witness_excluded; do :; done
    echo "The cluster on $PRIMARY_NODES is running without this witness. Restarting garbd."
} &
while kill -0 $garbd 2>/dev/null && kill -0 $! 2>/dev/null && ! is_only_member; do sleep 0.5; done
