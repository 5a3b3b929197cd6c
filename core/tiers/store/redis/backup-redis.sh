#!/bin/sh
# The backup hooks for Redis. Sourced by backup.sh. A dump is an RDB file, which Redis loads only at startup. A restore
# therefore starts a scratch instance and copies the keys from it.
set -eu

. "$HERE/backup-store.sh"

dump_file_name() { echo redis.rdb; }

# Dumps from a replica, even when run on the writer. The Sentinels would otherwise register redis-cli as a replica of
# the writer, and they never forget a replica.
store_backup_dump() {
    local source
    source=$(find_backup_node) && run_backup_python catch_up "$source" || return 1
    REDISCLI_AUTH=$(setting "$STORE_SECRETS" PEER_PASSWORD) redis-cli -h "$source" --user peer --rdb - 2>"$WORK/redis-cli" && return
    tail -n 1 "$WORK/redis-cli" >&2
    return 1
}

store_backup_read() {
    restore_create_scratch_dir
    cat >"$SCRATCH/dump.rdb" || return 1
    chown -R redis "$SCRATCH"
    runuser -u redis -- redis-check-rdb "$SCRATCH/dump.rdb" >"$WORK/checked" || fail "$(grep -A 1 'RDB ERROR' "$WORK/checked" | tail -n 1)"
    run_backup_python need_memory "$(sed -n "s/.*AUX FIELD used-mem = '\([0-9]*\)'/\1/p" "$WORK/checked")"
}

store_backup_start_scratch_instance() {
    restore_launch_scratch_instance redis /usr/bin/redis-server --dir "$SCRATCH" --port 0 --unixsocket "$SCRATCH/socket" --save '' && wait_for 3600 is_store_scratch_instance_ready &&
        rm "$SCRATCH/dump.rdb"
}

# store_backup_load_dump ID: loads the dump that store_backup_read saved in SCRATCH.
store_backup_load_dump() {
    { { [ -n "$IN_SCRATCH" ] || store_backup_start_scratch_instance; } && run_backup_python load; } >"$WORK/found" 2>"$WORK/words" ||
        fail "Cannot load backup $1: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_summarize_error)"
    cat "$WORK/found" 2>/dev/null || :
}
