#!/bin/sh
# Runs in the background as the redis user after each start of Redis. It determines whether this server is the writer or
# a replica, and only then makes it eligible for promotion.
#
# Sentinel elects the primary by replication offset, which the AOF does not store. After a power failure, a server that
# had been down for a day could be elected, and the other servers would copy its stale data.
# Every write is on two of the three servers, so of
# any two servers, the one with the later last write has all the data.
# shellcheck disable=SC2153 # the systemd unit sets the variables
set -eu
cd /var/lib/redis

# query_as_peer ADDRESS ARGUMENT…: runs a Redis command as the user "peer".
query_as_peer() { REDISCLI_AUTH=$PEER_PASSWORD timeout 1 redis-cli --user peer -h "$@" 2>/dev/null; }

replication_info() { REDISCLI_AUTH=none timeout 1 redis-cli --user check -h "$1" INFO replication 2>/dev/null | tr -d '\r'; }

reconfigure_server() { printf '%s\nCONFIG REWRITE\n' "$1" | "${0%/*}/redis-configure.sh" tell_server; }

# Prints the writer that at least two Sentinels report.
find_sentinel_majority_writer() {
    local address
    for address in $PLACES; do
        timeout 1 redis-cli -h "$address" -p 26379 SENTINEL get-master-addr-by-name writer 2>/dev/null | sed -n 1p
    done | sort | uniq -d
}

# last_write_time ADDRESS: prints the time of that server's last write before it started.
# Fails if the server is already eligible for promotion, or has no data.
last_write_time() {
    replication_info "$1" | grep -qx slave_priority:0 && query_as_peer "$1" CONFIG GET proc-title-template | sed -n 's/.* last-write //p' | grep -vx 0
}

has_data_as_recent_as_a_peer() {
    local own_time peer peer_time
    own_time=$(last_write_time "$NODE") || return 1
    for peer in $PEERS; do
        if peer_time=$(last_write_time "$peer") && [ "$own_time" -ge "$peer_time" ]; then return 0; fi
    done
    return 1
}

try_to_resolve_role() {
    local reported_writer
    case $(replication_info "$NODE" | paste -s -d ' ') in
    *role:master*state=online* | *master_link_status:up*) return 0 ;;
    *'master_port:1 '*)
        reported_writer=$(find_sentinel_majority_writer)
        case $reported_writer in
        '') ;;
        "$NODE") [ "$(last_write_time "$NODE")" = '' ] || reconfigure_server 'REPLICAOF NO ONE' ;;
        *) reconfigure_server "REPLICAOF $reported_writer $PORT" ;;
        esac
        return 1
        ;;
    esac
    has_data_as_recent_as_a_peer
}

until try_to_resolve_role && rm -f empty alone && sync . && reconfigure_server 'CONFIG SET replica-priority 100'; do sleep 0.3; done &
