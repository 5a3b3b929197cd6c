#!/bin/sh
# Redis with Sentinel: what role-store.sh asks of a store. Sourced by it.
set -eu

REDIS_JOINED=/var/lib/redis/redis.conf
REDIS_BEHIND_SECONDS=2
REDIS_FAILOVER_SECONDS=60 # beyond the longest downAfter, and some elections that nobody wins

# Not as root, who would follow links that somebody put into the daemon's folder.
redis_configure() {
    systemd-run -q --pipe --wait --collect -p User=redis -p EnvironmentFile="$STORE_FACTS" -p EnvironmentFile="$STORE_SECRETS" \
        -p EnvironmentFile=-"$STORE_ACCEPTED" "$HERE/redis-configure.sh" "$@" </dev/null
}

# redis_info ADDRESS [SECTION]
redis_info() { REDISCLI_AUTH=none timeout 3 redis-cli -h "$1" --user check INFO "${2:-replication}" 2>/dev/null | tr -d '\r'; }

# redis_sentinel ADDRESS WORDS…
redis_sentinel() {
    local asked="$1"
    shift
    timeout 3 redis-cli -h "$asked" -p 26379 SENTINEL "$@" 2>/dev/null || :
}

# redis_writers ADDRESS…: whom the Sentinels there name, each once.
redis_writers() {
    local place
    for place; do redis_sentinel "$place" get-master-addr-by-name writer | sed -n 1p; done | sort -u
}

# redis_another_writes: all Sentinels elsewhere that answer name the same one, which is not this machine: "writer".
redis_another_writes() {
    # shellcheck disable=SC2046 # one word per address
    REDIS_WRITER=$(redis_writers $(store_fact PEERS))
    [ "$(echo "$REDIS_WRITER" | wc -w)" = 1 ] && [ "$REDIS_WRITER" != "$(store_fact NODE)" ] && redis_info "$REDIS_WRITER" | grep -qx role:master
}

redis_prepare() {
    [ ! -e $REDIS_JOINED ] || return 0
    # shellcheck disable=SC2046 # one word per address
    if [ -e "$STORE_MAY_FOUND" ] && [ -z "$(redis_writers $(store_fact PEERS))" ]; then
        REDIS_WRITER=$(store_fact NODE)
    elif ! wait_for $REDIS_FAILOVER_SECONDS redis_another_writes; then
        fail "this machine has no data of Redis, and finds no writer to take them from: bring the other servers back.
If they are lost for good, see docs/redis.md: \"No writer is left\""
    fi
    redis_configure join "$REDIS_WRITER"
}

redis_node_problem() {
    local info named
    info=$(redis_info "$1") named=$(redis_writers "$1")
    if [ -z "$info" ]; then
        echo "Redis does not answer"
    elif [ -z "$named" ]; then
        echo "Sentinel does not answer"
    elif timeout 3 redis-cli -h "$1" -p 26379 INFO sentinel 2>/dev/null | grep -q ^sentinel_tilt:1; then
        echo "Sentinel was held up, or its clock jumped, and takes part in no failover for 30 s (TILT)"
    elif [ "$named" = "$1" ]; then
        echo "$info" | grep -qx role:master || echo "its Sentinel takes it for the writer, and it is a replica"
    elif [ "$(echo "$info" | grep -cxF -e "master_host:$named" -e master_link_status:up -e slave_priority:100)" != 3 ]; then
        echo "it does not have what the writer has ($named)"
    fi
}

redis_has_clients() { redis_info "$(store_fact NODE)" | grep -q '^min_slaves_good_slaves:[1-9]'; }

redis_is_loading_data() { redis_info "$(store_fact NODE)" default | grep -x -e loading:1 -e master_sync_in_progress:1 >/dev/null; }

# Rights are looked at before the syntax, for which this SET writes nothing.
redis_rejects_login() {
    printf '%s\n' 'EXISTS any' 'SET any thing NX XX' |
        REDISCLI_AUTH=$(setting "$STORE_SECRETS" CLIENT_PASSWORD) timeout 3 redis-cli -h "$(store_fact NODE)" 2>&1 | grep -qE 'WRONGPASS|NOPERM'
}

redis_warnings() {
    redis_quorum_warns
    redis_lag_warns
    redis_memory_warns
}

# Not by CKQUORUM, which is content with two: one of those may be lost with the writer. Of a server that is away others tell.
redis_quorum_warns() {
    local peer
    for peer in $(redis_sentinel "$(store_fact NODE)" SENTINELS writer | paste - - | awk '$1 == "ip" { ip = $2 } $1 == "flags" && /s_down/ { print ip }'); do
        case " $(store_fact PEERS) " in *" $peer "*) ;; *) continue ;; esac
        [ -z "$(redis_info "$peer")" ] ||
            echo "its Sentinel does not hear that of $peer, and a failover may find no majority => does redis-sentinel run there, and is port 26379 open between them?"
    done
}

# redis_value ADDRESS KEY
redis_value() { redis_info "$1" | sed -n "s/^$2://p"; }

redis_has_applied() { [ "$(redis_value "$(store_fact NODE)" master_repl_offset)" -ge "$1" ]; }

# The "lag" that a writer tells is only the time since it heard from a replica.
redis_lag_warns() {
    local source written
    source=$(redis_value "$(store_fact NODE)" master_host)
    [ -n "$source" ] && store_serves || return 0
    written=$(redis_value "$source" master_repl_offset)
    wait_for $REDIS_BEHIND_SECONDS redis_has_applied "${written:-0}" ||
        echo "it is more than $REDIS_BEHIND_SECONDS s behind the writer, and a failover may lose that => look at its load, its disk and its way to $source"
}

# Of replicas too: they take whatever the writer has, and would refuse writes from the moment in which they are chosen.
redis_memory_warns() {
    redis_info "$(store_fact NODE)" memory | awk -F : -v backups="$([ ! -e "$BACKUP_FACTS" ] || echo yes)" '
        { said[$1] = $2 }
        END {
            refuses = said["maxmemory_policy"] == "noeviction"
            if (!said["maxmemory"] || !refuses && !backups || said["used_memory"] < said["maxmemory"] * 0.8) exit
            printf "its data take %s of %s", said["used_memory_human"], said["maxmemory_human"]
            if (backups) printf ", too much for a backup to be restored here"
            if (refuses) printf ", and beyond that writes are refused"
            print " => write a larger stores.redis.flavor, or delete keys"
        }
    '
}

redis_backup_packages() { echo python3-redis; }

redis_apply_passwords() { redis_configure passwords; }

redis_is_writer() { redis_info "$(store_fact NODE)" | grep -qx role:master; }

# A writer that stops takes no more writes, and waits until replicas have all it took (shutdown-timeout, from Redis 7 on). SENTINEL FAILOVER
# alone would have it go on taking writes, which are lost. Its Sentinel stays for the election.
redis_hand_over() {
    redis_is_writer || return 0
    redis_configure end_writer || :
    systemctl stop redis-server
    wait_for $REDIS_FAILOVER_SECONDS redis_another_writes || fail "Sentinels have chosen no other writer:
$(recent_logs redis-sentinel)"
    redis_configure follow "$REDIS_WRITER"
    # The Sentinel that leads the failover may be this one, and has yet to tell the other replica.
    wait_for $REDIS_FAILOVER_SECONDS store_peers_serve || :
    log "redis: $REDIS_WRITER is the writer now"
}

redis_force_quorum() {
    if [ ! -e $REDIS_JOINED ] || [ -e /var/lib/redis/empty ]; then fail "this server never had the data: nothing was changed"; fi
    store_units stop
    redis_configure join "$(store_fact NODE)"
    store_units start
    log "this server is the writer, and takes writes as soon as another one has joined it"
}
