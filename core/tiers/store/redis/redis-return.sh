#!/bin/sh
# After each start of Redis, in the background, as its user: finds this server its place, and only then lets Sentinels choose it.
#
# They choose by the offset of replication, which the log on disk does not keep: after a power cut a server that was away for a day
# could win, and all others would take its data. Every write is on two of three, so of two that meet the one that wrote later has all.
# shellcheck disable=SC2153 # the unit's variables
set -eu
cd /var/lib/redis

# ask ADDRESS WORDS…
ask() { REDISCLI_AUTH=$PEER_PASSWORD timeout 1 redis-cli --user peer -h "$@" 2>/dev/null; }

replication() { REDISCLI_AUTH=none timeout 1 redis-cli --user check -h "$1" INFO replication 2>/dev/null | tr -d '\r'; }

tell() { printf '%s\nCONFIG REWRITE\n' "$1" | "${0%/*}/redis-configure.sh" tell_server; }

# Whom two Sentinels name.
writer() {
    local place
    for place in $PLACES; do
        timeout 1 redis-cli -h "$place" -p 26379 SENTINEL get-master-addr-by-name writer 2>/dev/null | sed -n 1p
    done | sort | uniq -d
}

# last_write ADDRESS: as it was at that server's start, unless it has found its place since, or has no data.
last_write() {
    replication "$1" | grep -qx slave_priority:0 && ask "$1" CONFIG GET proc-title-template | sed -n 's/.* last-write //p' | grep -vx 0
}

is_newer() {
    local own peer other
    own=$(last_write "$NODE") || return 1
    for peer in $PEERS; do
        if other=$(last_write "$peer") && [ "$own" -ge "$other" ]; then return 0; fi
    done
    return 1
}

has_place() {
    local named
    case $(replication "$NODE" | paste -s -d ' ') in
    *role:master*state=online* | *master_link_status:up*) return 0 ;;
    *'master_port:1 '*)
        named=$(writer)
        case $named in
        '') ;;
        "$NODE") [ "$(last_write "$NODE")" = '' ] || tell 'REPLICAOF NO ONE' ;;
        *) tell "REPLICAOF $named $PORT" ;;
        esac
        return 1
        ;;
    esac
    is_newer
}

until has_place && rm -f empty alone && sync . && tell 'CONFIG SET replica-priority 100'; do sleep 0.3; done &
