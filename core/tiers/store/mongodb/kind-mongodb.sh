#!/bin/sh
# MongoDB's replica set: what role-store.sh asks of a store. Sourced by it.
set -eu

MONGODB_KEYS=/etc/mongodb-ha-cluster/keys # by which its servers know each other

mongodb_node_problem() { "$HERE/mongodb.py" lacks "$1" || echo "mongodb.py fails"; }

mongodb_is_member() { "$HERE/mongodb.py" is_member "$1"; }

mongodb_is_loading_data() { "$HERE/mongodb.py" takes_data; }

mongodb_rejects_login() { "$HERE/mongodb.py" refuses; }

mongodb_warnings() { store_disk_warns /var/lib/mongodb; }

mongodb_next_key() { [ ! -e "$STORE_ACCEPTED" ] || setting "$STORE_ACCEPTED" OTHER_PEER_PASSWORDS | awk 'NF { print $NF }'; }

# mongod takes two at most: its own, and the one that all are to have in the end. So any two servers have one in common.
mongodb_keys() {
    {
        setting "$STORE_SECRETS" PEER_PASSWORD
        mongodb_next_key
    } | sort -u | sed 's/.*/- "&"/'
}

# It reads them at its start alone. Stopped before they are written: the file says what runs, wherever this is cut.
mongodb_prepare() {
    store_needs_origin
    ! mongodb_keys | cmp -s - $MONGODB_KEYS || return 0
    if [ -e $MONGODB_KEYS ]; then
        # One too many stays until the end: going back needs no restart then, which is refused while a peer is away.
        [ -z "$(mongodb_next_key)" ] || mongodb_keys | grep -qvxF -f $MONGODB_KEYS || return 0
        store_stop
    fi
    (umask 377 && mongodb_keys >$MONGODB_KEYS.new)
    chown mongodb $MONGODB_KEYS.new
    sync $MONGODB_KEYS.new
    mv $MONGODB_KEYS.new $MONGODB_KEYS
}

mongodb_join() { if store_founds; then "$HERE/mongodb.py" found; else "$HERE/mongodb.py" join; fi; }

mongodb_apply_cluster_settings() { "$HERE/mongodb.py" settle; }

# Users are the whole set's. A push takes none away: a server that was made just now does not know who else has to be let in.
mongodb_apply_passwords() {
    [ "${1-}" = only ] || return 0
    mongodb_prepare
    store_units start --no-block
    store_await
    "$HERE/mongodb.py" only_these_users
}

mongodb_is_writer() { "$HERE/mongodb.py" is_writer; }

mongodb_hand_over() { "$HERE/mongodb.py" hand_over; }

mongodb_force_quorum() { "$HERE/mongodb.py" promote; }
