#!/bin/sh
# The backup hooks for MongoDB. Sourced by backup.sh.
set -eu

. "$HERE/backup-store.sh"

dump_file_name() { echo mongodb.bson; }

store_backup_start_scratch_instance() {
    chown mongodb "$SCRATCH" &&
        restore_launch_scratch_instance mongodb -p LimitNOFILE=64000 /usr/bin/mongod --dbpath "$SCRATCH" --nounixsocket --quiet --wiredTigerCacheSizeGB 0.25 &&
        wait_for 120 is_store_scratch_instance_ready
}
