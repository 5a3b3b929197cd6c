#!/bin/sh
# redis-notified.sh EVENT DETAILS: Sentinel runs this for what it logs as a warning (notification-script). It shortens a failover, and
# decides nothing: where it fails, Sentinel comes to the same end later.
# shellcheck disable=SC2153 # the unit's variables
set -eu

sentinel() { timeout 1 redis-cli -h "$NODE" -p 26379 SENTINEL "$@"; }

# ask ADDRESS WORDS…
ask() { REDISCLI_AUTH=$PEER_PASSWORD timeout 1 redis-cli --user peer -h "$@"; }

named() { sentinel get-master-addr-by-name writer | sed -n 1p; }

# downAfter counts from a ping without an answer, of which there is one a second; no line of the configuration changes that. A replica is
# chosen only if its INFO, of every second, is younger than five of these periods (sentinelSelectSlave): so not below 300 ms.
ping_more_often() {
    if [ "$(sentinel MASTER writer | sed -n '/^down-after-milliseconds$/{n;p}')" -le 1000 ]; then sentinel DEBUG ping-period 300; fi
}

# hasten CHOSEN FORMER: the chosen one takes no write before it has a replica, which Sentinel gives it only after its next INFO.
hasten() {
    local other role
    other=$(echo "$PLACES" | tr ' ' '\n' | grep -vxF -e "$1" -e "$2") || return 0
    for _ in $(seq 20); do
        role=$(ask "$1" ROLE | sed -n 1p)
        [ "$role" = slave ] || break
        sleep 0.02
    done
    [ "$role" = master ] || return 0
    ask "$other" REPLICAOF "$1" "$PORT" || :
    for _ in 1 2 3 4 5 6 7 8; do
        sleep 0.25
        case $(named) in "$2" | '') ;; *) return 0 ;; esac
    done
    # The failover came to nothing, and what the chosen one takes will be lost. Sentinels would let it go on for 8 s.
    ask "$other" REPLICAOF "$2" "$PORT"
}

# Sentinel would run it again half a minute after an exit code of 1.
trap 'exit 0' EXIT
# shellcheck disable=SC2086 # "slave NAME ADDRESS PORT @ writer ADDRESS PORT"
set -f -- "$1" $2
case $1 in
+monitor) ping_more_often ;;
+selected-slave) hasten "$4" "$8" ;;
esac >/dev/null
