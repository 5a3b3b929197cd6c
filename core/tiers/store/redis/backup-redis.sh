#!/bin/sh
# Redis: what backup.sh asks. Sourced by it. A dump is an RDB file, which Redis reads at its start alone: so keys come back by way of a scratch instance.
set -eu

. "$HERE/backup-store.sh"

dump_name() { echo redis.rdb; }

# From a replica, wherever this runs: Sentinels would take redis-cli for one of the writer's, and forget none.
stored_dump() {
    local source
    source=$(taker) && stored_by_python catch_up "$source" || return 1
    REDISCLI_AUTH=$(setting "$STORE_SECRETS" PEER_PASSWORD) redis-cli -h "$source" --user peer --rdb - 2>"$WORK/redis-cli" && return
    tail -n 1 "$WORK/redis-cli" >&2
    return 1
}

stored_read() {
    restore_scratch_room
    cat >"$SCRATCH/dump.rdb" || return 1
    chown -R redis "$SCRATCH"
    runuser -u redis -- redis-check-rdb "$SCRATCH/dump.rdb" >"$WORK/checked" || fail "$(grep -A 1 'RDB ERROR' "$WORK/checked" | tail -n 1)"
    stored_by_python need_memory "$(sed -n "s/.*AUX FIELD used-mem = '\([0-9]*\)'/\1/p" "$WORK/checked")"
}

stored_scratch() {
    restore_scratch_run redis /usr/bin/redis-server --dir "$SCRATCH" --port 0 --unixsocket "$SCRATCH/socket" --save '' && wait_for 3600 scratch_answers &&
        rm "$SCRATCH/dump.rdb"
}

# stored_load ID: what `read` has left in SCRATCH.
stored_load() {
    { { [ -n "$IN_SCRATCH" ] || stored_scratch; } && stored_by_python load; } >"$WORK/found" 2>"$WORK/words" ||
        fail "backup $1 does not load: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_one_line)"
    cat "$WORK/found" 2>/dev/null || :
}
