#!/bin/sh
# MongoDB: what backup.sh asks. Sourced by it.
set -eu

. "$HERE/backup-store.sh"

dump_name() { echo mongodb.bson; }

stored_scratch() {
    chown mongodb "$SCRATCH" &&
        restore_scratch_run mongodb -p LimitNOFILE=64000 /usr/bin/mongod --dbpath "$SCRATCH" --nounixsocket --quiet --wiredTigerCacheSizeGB 0.25 &&
        wait_for 120 scratch_answers
}
