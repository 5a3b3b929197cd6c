#!/bin/sh
# The store hooks for Redis with Sentinel. Sourced by role-store.sh.
set -eu

REDIS_RUNTIME_CONFIG=/var/lib/redis/redis.conf
REDIS_MAX_LAG_SECONDS=2
REDIS_FAILOVER_SECONDS=60 # covers the longest downAfter plus a few elections without a winner

# Runs as the daemon's user, because root would follow symlinks planted in the daemon's folder.
redis_configure() {
    systemd-run -q --pipe --wait --collect -p User=redis -p EnvironmentFile="$STORE_FACTS" -p EnvironmentFile="$STORE_SECRETS" \
        -p EnvironmentFile=-"$STORE_EXTRA_PASSWORDS" "$HERE/redis-configure.sh" "$@" </dev/null
}

# redis_info ADDRESS [SECTION]: prints a section of that server's INFO output, by default "replication".
redis_info() { REDISCLI_AUTH=none timeout 3 redis-cli -h "$1" --user check INFO "${2:-replication}" 2>/dev/null | tr -d '\r'; }

# redis_run_sentinel_command ADDRESS ARGUMENT…: runs a SENTINEL command on that server, and ignores errors.
redis_run_sentinel_command() {
    local address="$1"
    shift
    timeout 3 redis-cli -h "$address" -p 26379 SENTINEL "$@" 2>/dev/null || :
}

# redis_reported_writers ADDRESS…: prints the distinct writer addresses that those Sentinels report.
redis_reported_writers() {
    local address
    for address; do redis_run_sentinel_command "$address" get-master-addr-by-name writer | sed -n 1p; done | sort -u
}

# redis_peer_is_writer: succeeds if all reachable peer Sentinels report the same writer, and that is another server.
# Sets REDIS_WRITER.
redis_peer_is_writer() {
    # shellcheck disable=SC2046 # one word per address
    REDIS_WRITER=$(redis_reported_writers $(store_setting PEERS))
    [ "$(echo "$REDIS_WRITER" | wc -w)" = 1 ] && [ "$REDIS_WRITER" != "$(store_setting NODE)" ] && redis_info "$REDIS_WRITER" | grep -qx role:master
}

redis_prepare_startup() {
    [ ! -e $REDIS_RUNTIME_CONFIG ] || return 0
    # shellcheck disable=SC2046 # one word per address
    if [ -e "$STORE_BOOTSTRAP_PERMIT" ] && [ -z "$(redis_reported_writers $(store_setting PEERS))" ]; then
        REDIS_WRITER=$(store_setting NODE)
    elif ! wait_for $REDIS_FAILOVER_SECONDS redis_peer_is_writer; then
        fail "This server has no Redis data and found no writer to copy it from. Start the other servers.
If the other Redis servers are permanently lost, see \"Stores\" in docs/recover-a-database.md."
    fi
    redis_configure join "$REDIS_WRITER"
}

redis_node_problem() {
    local info reported_writer
    info=$(redis_info "$1") reported_writer=$(redis_reported_writers "$1")
    if [ -z "$info" ]; then
        echo "Redis does not answer"
    elif [ -z "$reported_writer" ]; then
        echo "Sentinel does not answer"
    elif timeout 3 redis-cli -h "$1" -p 26379 INFO sentinel 2>/dev/null | grep -q ^sentinel_tilt:1; then
        echo "Sentinel is in TILT mode after a stall or a clock jump, and takes no part in failovers for 30 s"
    elif [ "$reported_writer" = "$1" ]; then
        echo "$info" | grep -qx role:master || echo "Sentinel reports this server as the writer, but Redis runs as a replica"
    elif [ "$(echo "$info" | grep -cxF -e "master_host:$reported_writer" -e master_link_status:up -e slave_priority:100)" != 3 ]; then
        echo "the replica is not in sync with the writer ($reported_writer)"
    fi
}

redis_has_clients() { redis_info "$(store_setting NODE)" | grep -q '^min_slaves_good_slaves:[1-9]'; }

redis_is_loading_data() { redis_info "$(store_setting NODE)" default | grep -x -e loading:1 -e master_sync_in_progress:1 >/dev/null; }

# Redis checks permissions before syntax, so this invalid SET tests write access without writing anything.
redis_rejects_login() {
    printf '%s\n' 'EXISTS any' 'SET any thing NX XX' |
        REDISCLI_AUTH=$(setting "$STORE_SECRETS" CLIENT_PASSWORD) timeout 3 redis-cli -h "$(store_setting NODE)" 2>&1 | grep -qE 'WRONGPASS|NOPERM'
}

redis_warnings() {
    redis_warn_unreachable_sentinels
    redis_warn_replication_lag
    redis_warn_memory_usage
}

# CKQUORUM is not enough: it accepts two Sentinels, and one of those may fail together with the writer.
# Peers whose Redis is down are skipped, because other checks report them.
redis_warn_unreachable_sentinels() {
    local peer
    for peer in $(redis_run_sentinel_command "$(store_setting NODE)" SENTINELS writer | paste - - | awk '$1 == "ip" { ip = $2 } $1 == "flags" && /s_down/ { print ip }'); do
        case " $(store_setting PEERS) " in *" $peer "*) ;; *) continue ;; esac
        [ -z "$(redis_info "$peer")" ] ||
            echo "Sentinel cannot reach the Sentinel on $peer, so a failover may lack a quorum => check that redis-sentinel runs there, and that port 26379 is open between the servers"
    done
}

# redis_replication_field ADDRESS KEY: prints one field of INFO replication.
redis_replication_field() { redis_info "$1" | sed -n "s/^$2://p"; }

redis_has_reached_offset() { [ "$(redis_replication_field "$(store_setting NODE)" master_repl_offset)" -ge "$1" ]; }

# Compares replication offsets, because the "lag" in INFO is only the time since the replica's last acknowledgement.
redis_warn_replication_lag() {
    local source writer_offset
    source=$(redis_replication_field "$(store_setting NODE)" master_host)
    [ -n "$source" ] && store_is_healthy || return 0
    writer_offset=$(redis_replication_field "$source" master_repl_offset)
    wait_for $REDIS_MAX_LAG_SECONDS redis_has_reached_offset "${writer_offset:-0}" ||
        echo "the replica is more than $REDIS_MAX_LAG_SECONDS s behind the writer, so a failover may lose writes => check its load, its disk and its connection to $source"
}

# Replicas are checked too: they copy all data regardless of maxmemory, and would reject writes once promoted.
redis_warn_memory_usage() {
    redis_info "$(store_setting NODE)" memory | awk -F : -v backups="$([ ! -e "$BACKUP_SETTINGS" ] || echo yes)" '
        { info[$1] = $2 }
        END {
            no_eviction = info["maxmemory_policy"] == "noeviction"
            if (!info["maxmemory"] || !no_eviction && !backups || info["used_memory"] < info["maxmemory"] * 0.8) exit
            printf "Redis memory usage is %s of %s", info["used_memory_human"], info["maxmemory_human"]
            if (backups) printf ", too much for a backup to be restored here"
            if (no_eviction) printf ", and writes are rejected at the limit"
            print " => delete keys, or add memory, in a cloud with a larger stores.redis.flavor"
        }
    '
}

redis_backup_packages() { echo python3-redis; }

redis_apply_passwords() { redis_configure passwords; }

redis_apply_cluster_settings() { ! file_changed /etc/redis-ha-cluster/sentinel.conf || redis_configure apply_down_after; }

redis_is_writer() { redis_info "$(store_setting NODE)" | grep -qx role:master; }

# Hands the writer role to a replica by stopping Redis, which pauses writes and waits for the replicas to catch up
# (shutdown-timeout, since Redis 7). With SENTINEL FAILOVER alone, it would keep accepting writes that are then lost.
# The local Sentinel keeps running, to vote in the election.
redis_hand_over_leadership() {
    redis_is_writer || return 0
    redis_configure end_writer || :
    systemctl stop redis-server
    wait_for $REDIS_FAILOVER_SECONDS redis_peer_is_writer || fail "The Redis Sentinels did not elect a new writer. Recent logs:
$(recent_logs redis-sentinel)"
    redis_configure follow "$REDIS_WRITER"
    # The local Sentinel may be leading the failover, so give it time to reconfigure the other replica.
    wait_for $REDIS_FAILOVER_SECONDS store_peers_are_healthy || :
    log "redis: $REDIS_WRITER is the writer now"
}

redis_force_quorum() {
    if [ ! -e $REDIS_RUNTIME_CONFIG ] || [ -e /var/lib/redis/empty ]; then fail "This server never had the Redis data, so nothing was changed. Promote a server that has the data."; fi
    store_systemctl stop
    redis_configure join "$(store_setting NODE)"
    store_systemctl start
    log "this server is the writer now, and will accept writes as soon as a replica joins"
}
