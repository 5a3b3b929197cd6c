#!/bin/sh
# Keeps open connections working after this load balancer hands over its VIPs. While this server announces that it is
# draining, the new master relays packets of unknown connections to it (see relay.nft).
#
#   drain.sh run           announces the drain until all client connections have closed, for at most ten minutes;
#                          run by ha-cluster-drain.service
#   drain.sh wait SECONDS  waits up to SECONDS for the drain to finish; use it before a step that breaks connections
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/vips.sh"
. "$HERE/keepalived.sh"
. "$HERE/haproxy.sh"

DRAINING_MARKER=$RUN/draining # exists once the drain has been announced to the other load balancers
STANDBY_MARKER=$RUN/draining-standby # lowers the VRRP priority, because relayed connections break if the VIPs return
FAILOVER_MARKER=$RUN/failed-over # created by checker.pl when the VIPs move between the others without a handover
SETTINGS=/etc/ha-cluster/relay
PEERS=/etc/ha-cluster/relay-peers # the other load balancers, as lines "INTERNAL_IP MAC LINK_LOCAL_IP"
MAX_DRAIN_SECONDS=600             # matches hard-stop-after in haproxy.cfg
NEIGHBOR_UPDATE_SECONDS=3         # how long neighbors may take to learn a VIP's new MAC address

run_drain() {
    local started vips_left_at
    mkdir -p "$RUN"
    rm -f "$FAILOVER_MARKER"
    # shellcheck disable=SC2046 # one word per peer
    "$HERE/announce-drain.pl" "$(setting $SETTINGS INTERNAL)" "$(setting $SETTINGS DRAIN_PORT)" $(cut -d ' ' -f 1 $PEERS) &
    ANNOUNCER_PID=$!
    trap 'rm -f $DRAINING_MARKER $STANDBY_MARKER; kill $ANNOUNCER_PID' EXIT
    trap 'exit 0' INT TERM
    sleep 0.5 # long enough to announce the drain to the other load balancers two or three times
    kill -0 $ANNOUNCER_PID # if announce-drain.pl has exited, it has already logged the cause
    : >$DRAINING_MARKER
    started=$(uptime_centiseconds) vips_left_at=
    while [ $(($(uptime_centiseconds) - started)) -lt $((MAX_DRAIN_SECONDS * 100)) ]; do
        # During a drain, no load balancer resets an unknown connection, so the failed master's clients would hang.
        if [ -e "$FAILOVER_MARKER" ]; then
            log "ending the drain, because the active load balancer has failed"
            return 0
        fi
        if holds_any_vip; then
            rm -f "$STANDBY_MARKER"
            [ -z "$vips_left_at" ] || reset_stranded_connections
            vips_left_at=
            # This server holds the VIPs, so the drain ends unless a VIP handover is still requested.
            [ -e "$RUN/maintenance" ] || return 0
        else
            [ -s "$STANDBY_MARKER" ] || echo 1 >"$STANDBY_MARKER"
            [ -n "$vips_left_at" ] || end_keep_alive_unless_pushing
            : "${vips_left_at:=$(uptime_centiseconds)}"
            if [ $(($(uptime_centiseconds) - vips_left_at)) -ge $((NEIGHBOR_UPDATE_SECONDS * 100)) ] && has_no_client_connections; then return 0; fi
        fi
        sleep 0.5
    done
    log "the drain timed out after $MAX_DRAIN_SECONDS s; connections still open: $(list_client_connections | wc -l)"
}

# Reloads HAProxy to end keep-alive connections, unless a configuration push or a decommission will reload it anyway.
end_keep_alive_unless_pushing() { grep -qsxF "$PUSH_MAINTENANCE_TOKEN" "$MAINTENANCE_MARKER" || haproxy_end_keep_alive_connections; }

# Resets relayed connections after the VIPs have returned. This server's cloud port never saw the relayed packets, so
# port security drops the rest of those connections and clients would hang. relay.nft keeps a connection marked until
# one of its packets arrives directly.
reset_stranded_connections() {
    local client port reset
    sleep $NEIGHBOR_UPDATE_SECONDS
    reset=$(list_relayed_clients | while read -r client port; do ss -HK state connected dst "$client" dport = ":$port"; done | wc -l)
    log "the VIPs are back; relayed connections that were reset because no packet has arrived since: $reset"
}

# Prints "CLIENT PORT" for each established connection that is marked as relayed.
list_relayed_clients() {
    sed -n 's/.* ESTABLISHED src=\([^ ]*\) dst=[^ ]* sport=\([0-9]*\) .* mark=[1-9][0-9]* .*/\1 \2/p' /proc/net/nf_conntrack |
        sed 's/^[^ ]*:[^ ]*/[&]/'
}

# Prints the open client connections to the VIPs. Three kinds are excluded, as they would needlessly delay the drain by
# a minute or two:
# - Connections in TIME-WAIT, which are complete.
# - Local probes, whose last packets never arrive once the VIP has moved.
# - Orphaned sockets in FIN-WAIT-2. The client has all the data but has not closed its end, as in a connection pool.
list_client_connections() {
    local address ipv4='' ipv6=''
    while read -r _ address; do
        case $address in
        *:*) ipv6="${ipv6:+$ipv6 or }src [${address%/*}]" ;;
        *) ipv4="${ipv4:+$ipv4 or }src ${address%/*}" ;;
        esac
    done <$VIPS
    # Each run of ss scans all sockets, and this is polled twice a second.
    {
        [ -z "$ipv4" ] || ss -Htne state connected exclude time-wait "( $ipv4 ) and not dst 127.0.0.0/8"
        [ -z "$ipv6" ] || ss -Htne state connected exclude time-wait "( $ipv6 ) and not dst [::1]"
    } | grep -Ev '^FIN-WAIT-2 .* ino:0 ' || :
}

has_no_client_connections() { [ -z "$(list_client_connections)" ]; }

is_drain_finished() { [ ! -e $DRAINING_MARKER ] || { ! holds_any_vip && has_no_client_connections; }; }

case "$1" in
run) run_drain ;;
wait) wait_for "$2" is_drain_finished || log "connections still open: $(list_client_connections | wc -l)" ;;
*)
    echo "usage: drain.sh run|wait SECONDS" >&2
    exit 2
    ;;
esac
