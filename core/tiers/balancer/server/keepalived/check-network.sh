#!/bin/sh
# A vrrp_script for a keepalived that is too old for checker.pl. Exits with 1 while one of this server's networks is
# broken. VRRP alone misses two cases:
# - A sync group does not move while its adverts arrive on any network, for example if only IPv6 fails.
# - A partitioned master keeps its priority, and would reclaim the VIPs when the partition heals.
#
# A network works if the gateway or another load balancer responds to a ping on it. If no peer responds at all, this
# server counts as partitioned only if a gateway that used to respond has stopped too. Otherwise it is the sole
# survivor. /etc/ha-cluster/networks has lines "NETWORK OWN-ADDRESS GATEWAY|- PEER…". Without ping, the check passes.
set -eu
NETWORKS=/etc/ha-cluster/networks
GATEWAY_SEEN_MARKER=/run/ha-cluster/gateway-answered
SOLE_SURVIVOR_MARKER=/run/ha-cluster/last-one # touched whenever this is the only load balancer left
PEER_BOOT_GRACE_SECONDS=15
if [ ! -e $NETWORKS ] || ! command -v ping >/dev/null; then exit 0; fi

# The check also passes if the conntrack table is nearly full, because the kernel then drops pings. Failing would move
# the VIPs without a drain, along with the traffic that filled the table.
CONNTRACK=/proc/sys/net/netfilter/nf_conntrack
fail_unless_conntrack_full() {
    [ -e ${CONNTRACK}_max ] && [ $(($(cat ${CONNTRACK}_count) * 100 / 95)) -gt "$(cat ${CONNTRACK}_max)" ] || exit 1
}

touch_marker_file() {
    [ -d /run/ha-cluster ] || mkdir -p /run/ha-cluster
    : >"$1"
}

# A booting peer brings up its networks one at a time, which must not count as a local fault. The fault would last for
# three runs, while the peer's keepalived trusts its own first result, so the peer would take the VIPs without a drain.
may_peers_be_booting() {
    local age
    [ -e $SOLE_SURVIVOR_MARKER ] || return 1
    age=$(($(date +%s) - $(stat -c %Y $SOLE_SURVIVOR_MARKER)))
    [ $age -ge 0 ] && [ $age -lt $PEER_BOOT_GRACE_SECONDS ]
}

answers=$(
    while read -r network source gateway peers; do
        for address in $gateway $peers; do
            [ "$address" != - ] || continue
            kind=peer
            [ "$address" != "$gateway" ] || kind=gateway
            # On Ubuntu 16.04, ping supports only IPv4.
            case $address in *:*) ping=$(command -v ping6 || echo ping) ;; *) ping=ping ;; esac
            # -w sets an overall deadline, because an ICMP error would restart the timeout of -W.
            { "$ping" -n -q -c 1 -W 1 -w 1 -I "$source" "$address" >/dev/null 2>&1 && echo "$network $kind"; } &
        done
    done <$NETWORKS
    wait
)
case $answers in *gateway*) [ -e $GATEWAY_SEEN_MARKER ] || touch_marker_file $GATEWAY_SEEN_MARKER ;; esac
case $answers in
*peer*) while read -r network _; do case $answers in *"$network "*) ;; *) may_peers_be_booting || fail_unless_conntrack_full ;; esac done <$NETWORKS ;;
*gateway*) touch_marker_file $SOLE_SURVIVOR_MARKER ;;
*) if [ -e $GATEWAY_SEEN_MARKER ]; then fail_unless_conntrack_full; else touch_marker_file $SOLE_SURVIVOR_MARKER; fi ;;
esac
