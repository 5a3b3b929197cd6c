#!/bin/sh
# redis-notified.sh EVENT DETAILS: Sentinel runs this for what it logs as a warning (notification-script). It shortens a failover, and
# decides nothing: where it fails, Sentinel comes to the same end later.
# shellcheck disable=SC2153 # the unit's variables
set -eu

# ask ADDRESS WORDS…: the Sentinel there.
ask() { timeout 1 redis-cli -p 26379 -h "$@"; }

sentinel() { ask "$NODE" SENTINEL "$@"; }

# downAfter counts from a ping without an answer, of which there is one a second; no line of the configuration changes that. A replica is
# chosen only if its INFO, of every second, is younger than five of these periods (sentinelSelectSlave): so not below 300 ms.
ping_more_often() {
    if [ "$(sentinel MASTER writer | sed -n '/^down-after-milliseconds$/{n;p}')" -le 1000 ]; then sentinel DEBUG ping-period 300; fi
}

becomes_writer() {
    for _ in $(seq 20); do
        if REDISCLI_AUTH=none timeout 1 redis-cli --user check -h "$1" INFO replication | grep -q ^role:master; then return 0; fi
        sleep 0.02
    done
    return 1
}

# announce CHOSEN FORMER: the chosen one takes no write before it has a replica, and Sentinel sees that it was promoted only by its next INFO, up
# to a second later. This is the hello that it would send then (sentinelSendHello), upon which the others run redis-follow.sh. Nobody follows
# before a Sentinel has that on its disk: writes would be lost if the failover came to nothing.
announce() {
    local id epoch peer
    id=$(sentinel MYID)
    # With epoch 0 this asks for no vote, and tells the last one. An epoch is for whoever has won it alone.
    epoch=$(sentinel is-master-down-by-addr "$2" "$PORT" 0 "$id" | sed -n "/^$id\$/{n;p}")
    [ -n "$epoch" ] || return 0
    sentinel REPLICAS writer | paste - - | awk '$1 == "ip" { ip = $2 } $1 == "flags" && /promoted/ { print ip }' | grep -qxF "$1" || return 0
    becomes_writer "$1" || return 0
    for peer in $PEERS; do
        ask "$peer" PUBLISH __sentinel__:hello "$NODE,26379,$id,$epoch,writer,$1,$PORT,$epoch" &&
            [ "$peer" = "$1" ] && "${0%/*}/redis-follow.sh" by "$peer" &
    done
    wait
}

# Sentinel would run it again half a minute after an exit code of 1.
trap 'exit 0' EXIT
# shellcheck disable=SC2086 # "slave NAME ADDRESS PORT @ writer ADDRESS PORT"
set -f -- "$1" $2
case $1 in
+monitor) ping_more_often ;;
+selected-slave) announce "$4" "$8" ;;
esac >/dev/null
