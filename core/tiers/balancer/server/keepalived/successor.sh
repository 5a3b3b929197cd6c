#!/bin/sh
# Waits for the successor (the load balancer that takes over the VIPs), and probes it over the network as a client
# would. Sourced by role-load-balancer.sh.
set -eu

VIP_GRACE_TABLE=6804 # the routing table number, also used as the preference of its rules
VIP_GRACE_SECONDS=30 # the longest time to keep accepting traffic for released VIPs, even if push.sh is killed
VIP_GRACE_TIMER_PID= # the background process that enforces VIP_GRACE_SECONDS
TIE_BREAKER_PIDS=    # the running break-tie.pl processes

# Prepares to hand the VIPs to another load balancer: keeps accepting VIP traffic for a short time, and watches for two
# standbys that become VRRP master at once.
prepare_for_vip_successor() {
    start_vip_grace_period
    start_vrrp_tie_breakers
}

# Starts break-tie.pl, which only pre-existing hosts need. Load balancers that ha-cluster created have distinct VRRP
# priorities, and repeat their gratuitous ARP every second.
start_vrrp_tie_breakers() {
    local interface
    has_saved_original_files || return 0
    : >"$INCOMING/ties"
    for interface in $(cut -d ' ' -f 1 "$VIPS" | sort -u | xargs); do
        "$HERE/break-tie.pl" "$interface" 13 </dev/null >>"$INCOMING/ties" 9>&- &
        TIE_BREAKER_PIDS="$TIE_BREAKER_PIDS $!"
    done
}

report_successor_vrrp_ties() {
    local both
    [ -n "$TIE_BREAKER_PIDS" ] || return 0
    # shellcheck disable=SC2086 # one word per process
    wait $TIE_BREAKER_PIDS || :
    TIE_BREAKER_PIDS=
    while read -r both; do log "handover: $both took over at once; prompted the winner to repeat its gratuitous ARP"; done <"$INCOMING/ties"
}

# Keeps accepting traffic for the VIPs after giving them up. A successor with keepalived before 2.0 adds the VIPs up to
# three adverts after the master has dropped them. Until then neighbors still send here, where HAProxy is listening.
start_vip_grace_period() {
    local interface address family
    has_saved_original_files && original_daemon_supports LATE_SUCCESSOR || return 0
    setsid sh -c "sleep $VIP_GRACE_SECONDS; ip -4 route flush table $VIP_GRACE_TABLE; ip -6 route flush table $VIP_GRACE_TABLE" \
        </dev/null >/dev/null 2>&1 9>&- &
    VIP_GRACE_TIMER_PID=$!
    while read -r interface address; do
        case $address in fe80:*) continue ;; *:*) family=-6 ;; *) family=-4 ;; esac
        has_vip "$interface" "$address" || continue
        ip "$family" route replace local "$address" dev lo table $VIP_GRACE_TABLE
        # Match only incoming packets, because this server's own probes must reach the successor.
        ip "$family" rule add iif "$interface" to "$address" lookup $VIP_GRACE_TABLE pref $VIP_GRACE_TABLE 2>/dev/null || :
        echo "$interface ${address%/*}"
    done <"$VIPS" >"$INCOMING/lingering"
}

# Stops accepting VIP traffic once the new master holds all VIPs, because from then on both servers reply to ARP.
successor_end_vip_grace_period() {
    [ -n "$VIP_GRACE_TIMER_PID" ] || return 0
    holds_any_vip || wait_for 10 does_successor_hold_all_vips || :
    successor_remove_vip_grace_routes
    kill -s KILL -- "-$VIP_GRACE_TIMER_PID" 2>/dev/null || : # a timer that a rollback started ignores SIGTERM
    VIP_GRACE_TIMER_PID=
}

successor_remove_vip_grace_routes() {
    local family
    for family in -4 -6; do
        while ip $family rule del pref $VIP_GRACE_TABLE 2>/dev/null; do :; done
        ip $family route flush table $VIP_GRACE_TABLE 2>/dev/null || :
    done
}

# The port is arbitrary, because the connection attempt only has to show that some server holds the address.
does_successor_hold_all_vips() {
    local interface vip
    ! while read -r interface vip; do probe_vip "$interface" "$vip" 9 & done <"$INCOMING/lingering" | grep absent >/dev/null
}

# Probes the external VIPs over the network from a standby. This finds faults that the active load balancer cannot
# detect locally, such as a firewall rule. It may still have the old configuration, so a closed port or missing VIP is
# not a failure. A VIP fails only if a server holds it and does not respond at all.
#
# A failure aborts the push only if this server has just handed over, which preserves one load balancer with the old
# configuration. A repeated push then only logs a warning.
probe_vips_on_successor() {
    local message
    if [ -n "$ROLLING_BACK" ] || [ ! -s "$VIPS" ] || [ ! -s "$LISTENERS" ] || holds_any_vip; then return 0; fi
    if wait_for 10 has_no_unresponsive_vip; then
        log "probe: over the network, $(grep -c ' serves$' "$INCOMING/active") of $(wc -l <"$INCOMING/active") VIPs serve"
        return
    fi
    message="the active load balancer has $(sed -n 's/ mute$//p' "$INCOMING/active" | paste -s -d ' '), but does not respond there over the network.
Check its firewall (iptables-save, ip6tables-save, nft list ruleset). To move the VIPs away, run \`touch $MAINTENANCE_MARKER\` on it."
    [ -z "$VIPS_HANDED_OVER" ] || fail "$message"
    log "probe: $message"
}

# Probes only the external VIPs. The first line of $VIPS names their interface.
has_no_unresponsive_vip() {
    local external vip port
    read -r external _ <"$VIPS"
    sed -n "/ fe80:/d; s|^$external \(.*\)/.*|\1|p" "$VIPS" | while read -r vip; do
        port=$(awk -v vip="$vip" '$1 == vip { print $2; exit }' "$LISTENERS")
        [ -z "$port" ] || echo "$vip $(probe_vip "$external" "$vip" "$port")" &
    done | sort >"$INCOMING/active"
    ! grep -q ' mute$' "$INCOMING/active"
}

# probe_vip INTERFACE ADDRESS PORT: prints "serves" (the port is open), "answers" (reachable, but not on that port),
# "mute" (a server holds the address but does not respond) or "absent" (no server holds it).
probe_vip() {
    local ping answer
    case $2 in *:*) ping=$(command -v ping6 || echo ping) ;; *) ping=ping ;; esac
    # The cached neighbor entry may point to a previous holder of the VIP.
    ip neigh del "$2" dev "$1" 2>/dev/null || :
    answer=$("$HERE/ask.sh" tcp "$2" "$3" 1)
    if [ "$answer" = open ]; then
        echo serves
    elif ! ip neigh show "$2" dev "$1" | grep -q lladdr; then
        echo absent
    elif [ "$answer" = closed ] || ! command -v "$ping" >/dev/null || "$ping" -n -q -c 1 -w 1 "$2" >/dev/null 2>&1; then
        echo answers
    else
        echo mute
    fi
}
