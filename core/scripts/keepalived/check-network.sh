#!/bin/sh
# For keepalived's vrrp_script: 1 while a network of this machine is broken, which VRRP alone does not notice: a sync
# group stays where it is while the others hear it on one network (IPv6 is lost, and IPv4 is not), and a master that is
# cut off from everybody goes on with the priority that would take the VIPs back when it returns.
#
# A network works as long as one other load balancer, or the gateway, answers a ping there. Who sees no other load
# balancer at all is cut off only if a gateway that answered before has fallen silent too: else it is the last one.
# /etc/ha-cluster/networks has lines "NETWORK OWN-ADDRESS GATEWAY|- PEER…". Where there is no ping, nothing is judged.
set -eu
NETWORKS=/etc/ha-cluster/networks
GATEWAY_ANSWERED=/run/ha-cluster/gateway-answered
LAST_ONE=/run/ha-cluster/last-one # touched whenever it is
COMING_SECONDS=15
if [ ! -e $NETWORKS ] || ! command -v ping >/dev/null; then exit 0; fi

# Nor where the kernel's table of connections is all but full, and has no room for pings: the VIPs would leave without a drain, and take
# along whatever has filled it.
CONNTRACK=/proc/sys/net/netfilter/nf_conntrack
fail_unless_full() {
    [ -e ${CONNTRACK}_max ] && [ $(($(cat ${CONNTRACK}_count) * 100 / 95)) -gt "$(cat ${CONNTRACK}_max)" ] || exit 1
}

mark() {
    [ -d /run/ha-cluster ] || mkdir -p /run/ha-cluster
    : >"$1"
}

# One that boots answers on one network after the other. Taken for a fault here, that would count until three runs have passed, while
# its own keepalived believes the first: it would take the VIPs, without a drain.
others_are_coming() {
    local age
    [ -e $LAST_ONE ] || return 1
    age=$(($(date +%s) - $(stat -c %Y $LAST_ONE)))
    [ $age -ge 0 ] && [ $age -lt $COMING_SECONDS ]
}

answers=$(
    while read -r network source gateway peers; do
        for address in $gateway $peers; do
            [ "$address" != - ] || continue
            kind=peer
            [ "$address" != "$gateway" ] || kind=gateway
            # Ubuntu 16.04's ping knows IPv4 alone.
            case $address in *:*) ping=$(command -v ping6 || echo ping) ;; *) ping=ping ;; esac
            # -w as well: an error from the network would end -W's second, and start another.
            { "$ping" -n -q -c 1 -W 1 -w 1 -I "$source" "$address" >/dev/null 2>&1 && echo "$network $kind"; } &
        done
    done <$NETWORKS
    wait
)
case $answers in *gateway*) [ -e $GATEWAY_ANSWERED ] || mark $GATEWAY_ANSWERED ;; esac
case $answers in
*peer*) while read -r network _; do case $answers in *"$network "*) ;; *) others_are_coming || fail_unless_full ;; esac done <$NETWORKS ;;
*gateway*) mark $LAST_ONE ;;
*) if [ -e $GATEWAY_ANSWERED ]; then fail_unless_full; else mark $LAST_ONE; fi ;;
esac
