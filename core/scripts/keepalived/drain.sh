#!/bin/sh
# A load balancer that hands its VIPs over goes on answering the connections it has: the one that takes the VIPs
# relays to it what it doesn't know itself (relay.nft), for as long as this machine says that it is draining.
#
#   drain.sh run           for ha-cluster-drain.service: says so, until no connection to a VIP is left here, or for ten minutes
#   drain.sh wait SECONDS  until it is over, for whoever would end these connections; never longer than SECONDS
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/vips.sh"
. "$HERE/keepalived.sh"
. "$HERE/haproxy.sh"

DRAINING=$RUN/draining # the other load balancers know that this one drains
SETTINGS=/etc/ha-cluster/relay
PEERS=/etc/ha-cluster/relay-peers # lines "INTERNAL MAC LINK-LOCAL"
LIMIT=600                         # seconds; as hard-stop-after in haproxy.cfg
QUIET=3                           # seconds that neighbours may need to learn where a VIP is now

run() {
    local began gone
    mkdir -p "$RUN"
    # shellcheck disable=SC2046 # one word per peer
    "$HERE/announce-drain.pl" "$(setting $SETTINGS INTERNAL)" "$(setting $SETTINGS DRAIN_PORT)" $(cut -d ' ' -f 1 $PEERS) &
    ANNOUNCER=$!
    trap 'rm -f $DRAINING; kill $ANNOUNCER' EXIT
    trap 'exit 0' INT TERM
    sleep 0.5 # two or three datagrams
    kill -0 $ANNOUNCER # it says itself why not
    : >$DRAINING
    began=$(uptime_centiseconds) gone=
    while [ $(($(uptime_centiseconds) - began)) -lt $((LIMIT * 100)) ]; do
        if holds_vip; then
            [ -z "$gone" ] || reset_unheard
            gone=
            # Nobody took them, or they are back.
            [ -e "$RUN/maintenance" ] || return 0
        else
            [ -n "$gone" ] || finish_unless_pushed
            : "${gone:=$(uptime_centiseconds)}"
            if [ $(($(uptime_centiseconds) - gone)) -ge $((QUIET * 100)) ] && drained; then return 0; fi
        fi
        sleep 0.5
    done
    log "drained for $LIMIT s; connections that are left: $(connections | wc -l)"
}

# A push, and a farewell, does it itself, when it has placed its files.
finish_unless_pushed() { grep -qsxF "$PUSH_MARK" "$MAINTENANCE" || haproxy_finish_kept; }

# reset_unheard: the VIPs are back, and this machine's port in the cloud has not seen what was relayed meanwhile. It drops all that goes on
# from there, and clients would wait in vain. relay.nft has marked their connections until one of their packets arrives here.
reset_unheard() {
    local client port reset
    sleep $QUIET
    reset=$(relayed | while read -r client port; do ss -HK state connected dst "$client" dport = ":$port"; done | wc -l)
    log "the VIPs are back; connections reset, of whose clients nothing has arrived since: $reset"
}

# relayed: lines "CLIENT PORT".
relayed() {
    sed -n 's/.* ESTABLISHED src=\([^ ]*\) dst=[^ ]* sport=\([0-9]*\) .* mark=[1-9][0-9]* .*/\1 \2/p' /proc/net/nf_conntrack |
        sed 's/^[^ ]*:[^ ]*/[&]/'
}

# connections: of clients. What is left in TIME-WAIT has been answered, and the last packets between a probe on this
# machine and a VIP that has just gone never arrive: such a connection would be waited for a minute or two. So would one in
# FIN-WAIT-2 that no process has any more: its client has had everything, and has not closed its own end, as an application
# does that keeps connections to its database.
connections() {
    local address
    while read -r _ address; do
        case $address in
        *:*) ss -Htne state connected exclude time-wait src "[${address%/*}]" not dst '[::1]' ;;
        *) ss -Htne state connected exclude time-wait src "${address%/*}" not dst 127.0.0.0/8 ;;
        esac
    done <$VIPS | grep -Ev '^FIN-WAIT-2 .* ino:0 ' || :
}

drained() { [ -z "$(connections)" ]; }

over() { [ ! -e $DRAINING ] || { ! holds_vip && drained; }; }

case "$1" in
run) run ;;
wait) wait_for "$2" over || log "connections that are left: $(connections | wc -l)" ;;
*)
    echo "usage: drain.sh run|wait SECONDS" >&2
    exit 2
    ;;
esac
