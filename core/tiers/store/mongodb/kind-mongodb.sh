#!/bin/sh
# Sets up, health-checks and steps down a member of a MongoDB replica set. Sourced by role-store.sh.
set -eu

MONGODB_KEY_FILE=/etc/mongodb-ha-cluster/keys # authenticates the replica set members to each other

mongodb_node_problem() { "$HERE/mongodb.py" lacks "$1" || echo "the health check in mongodb.py failed"; }

mongodb_is_member() { "$HERE/mongodb.py" is_member "$1"; }

mongodb_is_loading_data() { "$HERE/mongodb.py" takes_data; }

mongodb_rejects_login() { "$HERE/mongodb.py" refuses; }

mongodb_warnings() { store_warn_disk_usage /var/lib/mongodb; }

mongodb_next_keyfile_key() { [ ! -e "$STORE_EXTRA_PASSWORDS" ] || setting "$STORE_EXTRA_PASSWORDS" OTHER_PEER_PASSWORDS | awk 'NF { print $NF }'; }

# mongod accepts at most two keys. Each server gets its current key and the target key of the rotation, so any two
# servers have a key in common.
mongodb_render_key_file() {
    {
        setting "$STORE_SECRETS" PEER_PASSWORD
        mongodb_next_keyfile_key
    } | sort -u | sed 's/.*/- "&"/'
}

# mongod reads the key file only at startup. It is stopped before the file is written, so the file matches the running
# daemon even if this function is interrupted.
mongodb_prepare_startup() {
    store_require_peer_or_bootstrap
    ! mongodb_render_key_file | cmp -s - $MONGODB_KEY_FILE || return 0
    if [ -e $MONGODB_KEY_FILE ]; then
        # Keep a surplus key until the rotation ends. Reverting the rotation then needs no restart, which would be
        # refused while a peer is down.
        [ -z "$(mongodb_next_keyfile_key)" ] || mongodb_render_key_file | grep -qvxF -f $MONGODB_KEY_FILE || return 0
        store_stop
    fi
    (umask 377 && mongodb_render_key_file >$MONGODB_KEY_FILE.new)
    chown mongodb $MONGODB_KEY_FILE.new
    sync $MONGODB_KEY_FILE.new
    mv $MONGODB_KEY_FILE.new $MONGODB_KEY_FILE
}

mongodb_join() { if store_should_bootstrap; then "$HERE/mongodb.py" found; else "$HERE/mongodb.py" join; fi; }

mongodb_apply_cluster_settings() { "$HERE/mongodb.py" settle; }

# Users are shared by the whole replica set. A push never removes any, because a newly created server does not have the
# list of other passwords that must stay valid.
mongodb_apply_passwords() {
    [ "${1-}" = only ] || return 0
    mongodb_prepare_startup
    store_systemctl start --no-block
    store_wait_until_healthy
    "$HERE/mongodb.py" only_these_users
}

mongodb_is_writer() { "$HERE/mongodb.py" is_writer; }

mongodb_hand_over_leadership() { "$HERE/mongodb.py" hand_over; }

mongodb_force_quorum() { "$HERE/mongodb.py" promote; }
