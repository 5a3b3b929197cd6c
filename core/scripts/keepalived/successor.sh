#!/bin/sh
# The load balancer that has the VIPs in the place of this one: waits for it, and asks it as a client would. Sourced by
# role-load-balancer.sh.
set -eu

LINGER_TABLE=6804 # routing table, and the preference of its rules
LINGER_SECONDS=30 # at most, also where the push is killed
LINGER_GUARD=     # process that sees to that
TIE_BREAKERS=     # processes, see break-tie.pl

# expect_successor: before a handover.
expect_successor() {
    linger
    break_ties
}

# Load balancers that we made have a priority each, and repeat their gratuitous ARP every second.
break_ties() {
    local interface
    has_originals || return 0
    : >"$INCOMING/ties"
    for interface in $(cut -d ' ' -f 1 "$VIPS" | sort -u | xargs); do
        "$HERE/break-tie.pl" "$interface" 13 </dev/null >>"$INCOMING/ties" 9>&- &
        TIE_BREAKERS="$TIE_BREAKERS $!"
    done
}

successor_say_ties() {
    local both
    [ -n "$TIE_BREAKERS" ] || return 0
    # shellcheck disable=SC2086 # one word per process
    wait $TIE_BREAKERS || :
    TIE_BREAKERS=
    while read -r both; do log "handover: $both took over at once; the one that stays was asked to announce the VIPs again"; done <"$INCOMING/ties"
}

# linger: keepalived before 2.0 has the master give the VIPs up, and sets them up to three adverts later. Neighbours
# send here until then: so what comes for them is delivered here, to a haproxy that listens anyway.
linger() {
    local interface address family
    has_originals && original_understands LATE_SUCCESSOR || return 0
    setsid sh -c "sleep $LINGER_SECONDS; ip -4 route flush table $LINGER_TABLE; ip -6 route flush table $LINGER_TABLE" \
        </dev/null >/dev/null 2>&1 9>&- &
    LINGER_GUARD=$!
    while read -r interface address; do
        case $address in fe80:*) continue ;; *:*) family=-6 ;; *) family=-4 ;; esac
        has_vip "$interface" "$address" || continue
        ip "$family" route replace local "$address" dev lo table $LINGER_TABLE
        # Not what this machine sends itself, which has to find the successor.
        ip "$family" rule add iif "$interface" to "$address" lookup $LINGER_TABLE pref $LINGER_TABLE 2>/dev/null || :
        echo "$interface ${address%/*}"
    done <"$VIPS" >"$INCOMING/lingering"
}

# successor_end_linger: as soon as the successor has them all, as both answer ARP for them from then on.
successor_end_linger() {
    [ -n "$LINGER_GUARD" ] || return 0
    holds_vip || wait_for 10 successor_has_all || :
    successor_drop_linger
    kill -s TERM -- "-$LINGER_GUARD" 2>/dev/null || :
    LINGER_GUARD=
}

successor_drop_linger() {
    local family
    for family in -4 -6; do
        while ip $family rule del pref $LINGER_TABLE 2>/dev/null; do :; done
        ip $family route flush table $LINGER_TABLE 2>/dev/null || :
    done
}

# Any port does, to learn whether somebody is there.
successor_has_all() {
    local interface vip
    ! while read -r interface vip; do probe_vip "$interface" "$vip" 9 & done <"$INCOMING/lingering" | grep absent >/dev/null
}

# probe_successor: what a machine can't see of itself, such as a filter before its VIPs, another one can: who has none of them asks for
# the external ones over the network, as a client would. The active one may not have been pushed to yet: so a port or a VIP that is not
# there is no failure, but a VIP is which somebody has, and at which nothing answers at all.
#
# It ends only a push that has handed over, so that a load balancer with the files of before is left; the next one goes through.
probe_successor() {
    local words
    if [ -n "$WAY_BACK" ] || [ ! -s "$VIPS" ] || [ ! -s "$LISTENERS" ] || holds_vip; then return 0; fi
    if wait_for 10 none_is_mute; then
        log "probe: over the network, $(grep -c ' serves$' "$INCOMING/active") of $(wc -l <"$INCOMING/active") VIPs serve"
        return
    fi
    words="the active load balancer has $(sed -n 's/ mute$//p' "$INCOMING/active" | paste -s -d ' '), and answers nothing there over the network.
Look at its firewall (iptables-save, ip6tables-save, nft list ruleset); \`touch $MAINTENANCE\` there has it hand over"
    [ -z "$HANDED_OVER" ] || fail "$words"
    log "probe: $words"
}

# The external VIPs stand first.
none_is_mute() {
    local external vip port
    read -r external _ <"$VIPS"
    sed -n "/ fe80:/d; s|^$external \(.*\)/.*|\1|p" "$VIPS" | while read -r vip; do
        port=$(awk -v vip="$vip" '$1 == vip { print $2; exit }' "$LISTENERS")
        [ -z "$port" ] || echo "$vip $(probe_vip "$external" "$vip" "$port")" &
    done | sort >"$INCOMING/active"
    ! grep -q ' mute$' "$INCOMING/active"
}

# probe_vip INTERFACE ADDRESS PORT: serves, answers (but not on that port), mute, or absent.
probe_vip() {
    local ping answer
    case $2 in *:*) ping=$(command -v ping6 || echo ping) ;; *) ping=ping ;; esac
    # Whom this machine remembers there may have had it long ago.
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
