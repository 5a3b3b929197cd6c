#!/bin/sh
# A load balancer that somebody else built: whether it can be taken over, and how it is given back. Sourced by roles.sh.
#
#   original/units      lines "UNIT ENABLED ACTIVE"
#   original/addresses  lines "INTERFACE ADDRESS/LENGTH" and "INTERFACE via GATEWAY", IPv6 only
#   original/listeners  where haproxy listened
set -eu

. "$HERE/timeouts.sh"

READS_INTERFACES_D='^[[:space:]]*source(-directory)?[[:space:]]+(/etc/network/)?interfaces\.d(/\*)?[[:space:]]*$'

load_balancer_check_adoptable() {
    local daemon
    for daemon in keepalived haproxy; do
        ! systemctl -q is-active $daemon || command -v $daemon >/dev/null ||
            fail "this host runs a $daemon that is not on PATH ($PATH): link it there, or stop it, and Debian's is installed"
    done
    check_interfaces "$1"
    check_timeouts "$1"
}

# check_interfaces FACTS: whether what we put into interfaces.d is read at boot.
check_interfaces() {
    grep -qx 'OURS=/etc/network/interfaces.d/.*' "$1" || return 0
    if command -v ifup >/dev/null && grep -Eqs "$READS_INTERFACES_D" /etc/network/interfaces; then return 0; fi
    fail "this host's /etc/network/interfaces does not read /etc/network/interfaces.d, where its IPv6 address would go.
Add the line \`source /etc/network/interfaces.d/*\` to it. If the network is configured otherwise, give the host its
IPv6 address there, and write \`configureIpv6: false\` under machines"
}

# check_timeouts FACTS: nobody wants to learn from clients that their connections end sooner than they did.
check_timeouts() {
    local name seconds ours
    if [ -e "$TAKEN_OVER" ] || [ ! -e /etc/haproxy/haproxy.cfg ]; then return 0; fi
    longest_timeouts </etc/haproxy/haproxy.cfg >"$ORIGINAL/timeouts"
    while read -r name seconds; do
        ours=$(setting "$1" "TIMEOUT_$name")
        [ "$seconds" -le "${ours:-$seconds}" ] || fail "this host's haproxy waits up to $seconds s (timeout $name), ours would wait $ours s:
write \`timeouts: { $name: $seconds }\` under each service that needs it, and $ours under the others"
    done <"$ORIGINAL/timeouts"
}

load_balancer_record_original_state() {
    local unit
    for unit in haproxy keepalived; do
        echo "$unit $(systemctl is-enabled $unit 2>/dev/null || :) $(systemctl is-active $unit || :)"
    done >"$ORIGINAL/units"
    {
        ip -6 -o addr show scope global | awk '{ print $2, $4 }'
        ip -6 route show default | awk '$2 == "via" { print $5, "via", $3 }'
    } >"$ORIGINAL/addresses"
    haproxy_endpoints >"$ORIGINAL/listeners"
}

haproxy_endpoints() { tcp_listeners | awk '/"haproxy"/ { print $4 }' | sort -u; }

load_balancer_pre_release() {
    keepalived_hand_over
    if [ -e "$ADDRESSES" ]; then cp "$ADDRESSES" "$ORIGINAL/ours"; fi
}

load_balancer_restore_original_state() {
    validate_haproxy_found
    systemctl daemon-reload
    restore_found_units
    drop_our_addresses
    keep_theirs
    originals_remove_installed
    # keepalived 2.3 writes it at its start, and its package knows nothing of it.
    if ! is_original keepalived && ! sh -c 'command -v keepalived' >/dev/null; then
        rm -f /etc/iproute2/rt_addrprotos.d/keepalived.conf
        rmdir /etc/iproute2/rt_addrprotos.d /etc/iproute2 2>/dev/null || :
    fi
    # Where systemd has mounted the journal's socket for it.
    if ! is_original haproxy && ! sh -c 'command -v haproxy' >/dev/null; then
        rm -f /var/lib/haproxy/dev/log
        rmdir /var/lib/haproxy/dev /var/lib/haproxy 2>/dev/null || :
    fi
    log "as they were: $(paste -s -d ';' "$ORIGINAL/units")"
}

# restore_found_units: with a restart, so that the daemons run on the files that are there again.
restore_found_units() {
    local unit enabled active
    while read -r unit enabled active; do
        case $enabled in
        enabled) systemctl -q enable "$unit" ;;
        disabled) systemctl -q disable "$unit" ;;
        esac
        if [ "$active" = active ]; then
            systemctl reset-failed "$unit" 2>/dev/null || :
            systemctl restart "$unit" || fail "$unit does not start on the files it had:
$(recent_logs "$unit")"
        else
            # It may never have come, or be gone already.
            systemctl stop "$unit" || [ "$(unit_property "$unit" LoadState)" = not-found ]
        fi
    done <"$ORIGINAL/units"
    wait_for 15 runs_as_found || fail "this host does not run as it did; haproxy listened on:
$(sed 's/^/    /' "$ORIGINAL/listeners")"
}

# keep_theirs: what ran here before us stays, also where its package came anew since.
keep_theirs() {
    [ -e "$ORIGINAL/installed" ] || return 0
    sed -n 's/ .* active$//p' "$ORIGINAL/units" >"$INCOMING/theirs"
    grep -vxF -f "$INCOMING/theirs" "$ORIGINAL/installed" >"$INCOMING/installed" || :
    mv "$INCOMING/installed" "$ORIGINAL/installed"
}

runs_as_found() {
    local unit active
    while read -r unit _ active; do
        [ "$active" != active ] || systemctl -q is-active "$unit" || return 1
    done <"$ORIGINAL/units"
    haproxy_endpoints >"$INCOMING/endpoints"
    ! grep -qvxF -f "$INCOMING/endpoints" "$ORIGINAL/listeners"
}

# An address or a gateway that was there before is not ours to take away.
drop_our_addresses() {
    local interface address gateway
    [ -e "$ORIGINAL/ours" ] || return 0
    while read -r interface address gateway; do
        grep -qxF "$interface $address" "$ORIGINAL/addresses" || ip addr del "$address" dev "$interface" 2>/dev/null || :
        [ "$gateway" = - ] || grep -qxF "$interface via $gateway" "$ORIGINAL/addresses" ||
            ip route del default via "$gateway" dev "$interface" 2>/dev/null || :
    done <"$ORIGINAL/ours"
}

validate_haproxy_found() {
    grep -q '^haproxy .* active$' "$ORIGINAL/units" || return 0
    if [ -e "$ORIGINAL/root$HAPROXY_CONFIG" ] && ! haproxy -c -f "$HAPROXY_CONFIG" >"$INCOMING/judgement" 2>&1 </dev/null; then
        fail "haproxy refuses the file it had before; it goes on with ours, mend this and destroy again:
$(sed 's/^/    /' "$INCOMING/judgement")"
    fi
}
