#!/bin/sh
# Role hooks for a load balancer on a pre-existing host: check that ha-cluster can take the host over, record its
# original state, and restore that state when the host leaves the cluster. Sourced by role-load-balancer.sh.
#
#   original/units      lines "UNIT ENABLED ACTIVE"
#   original/addresses  lines "INTERFACE ADDRESS/LENGTH" and "INTERFACE via GATEWAY", IPv6 only
#   original/listeners  the endpoints that HAProxy listened on
set -eu

. "$HERE/timeouts.sh"

SOURCES_INTERFACES_D_PATTERN='^[[:space:]]*source(-directory)?[[:space:]]+(/etc/network/)?interfaces\.d(/\*)?[[:space:]]*$'

load_balancer_check_adoptable() {
    local daemon
    for daemon in keepalived haproxy; do
        ! systemctl -q is-active $daemon || command -v $daemon >/dev/null ||
            fail "$daemon is running on this host, but is not on PATH ($PATH). Link it into PATH, or stop it so that the distribution's package is installed."
    done
    if grep -qx OWN_CONFIG=yes "$1" && ! has_saved_original_files && systemctl -q is-active keepalived; then
        systemctl -q is-active haproxy || fail "keepalived runs on this host, but haproxy does not. ha-cluster keeps haproxy running on every
load balancer: start it, and remove any notify script that stops it. A standby can bind a VIP with the option \`transparent\`."
    fi
    check_interfaces_d_sourced "$1"
    check_timeouts_not_shortened "$1"
}

# check_interfaces_d_sourced FACTS: fails if ha-cluster writes a file to interfaces.d that would be ignored at boot.
check_interfaces_d_sourced() {
    grep -qx 'OURS=/etc/network/interfaces.d/.*' "$1" || return 0
    if command -v ifup >/dev/null && grep -Eqs "$SOURCES_INTERFACES_D_PATTERN" /etc/network/interfaces; then return 0; fi
    fail "this host's /etc/network/interfaces does not read /etc/network/interfaces.d, so its IPv6 address would not be set at boot.
Add the line \`source /etc/network/interfaces.d/*\` to that file. If another tool manages the network, configure the
IPv6 address with that tool, and set \`configureIpv6: false\` under \`machines\` in the stack file."
}

# check_timeouts_not_shortened FACTS: fails if adoption would silently shorten the host's current HAProxy timeouts.
check_timeouts_not_shortened() {
    local name seconds new_seconds
    if [ -e "$HOST_MANAGED_MARKER" ] || [ ! -e /etc/haproxy/haproxy.cfg ]; then return 0; fi
    longest_timeouts </etc/haproxy/haproxy.cfg >"$ORIGINAL/timeouts"
    while read -r name seconds; do
        new_seconds=$(setting "$1" "TIMEOUT_$name")
        [ "$seconds" -le "${new_seconds:-$seconds}" ] || fail "this host's haproxy waits up to $seconds s (timeout $name), but the new configuration would wait only $new_seconds s.
Set \`timeouts: { $name: $seconds }\` under each service that needs it, and $new_seconds under the other services."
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
    list_haproxy_endpoints >"$ORIGINAL/listeners"
}

list_haproxy_endpoints() { tcp_listeners | awk '/"haproxy"/ { print $4 }' | sort -u; }

load_balancer_before_host_release() {
    acme_stop_units
    ! uses_original_config || own_config_keep_current_files
    keepalived_hand_over_vips
    keepalived_remove_checker
    if [ -e "$ADDRESSES" ]; then cp "$ADDRESSES" "$ORIGINAL/ours"; fi
}

load_balancer_restore_original_state() {
    validate_original_haproxy_config
    systemctl daemon-reload
    restore_original_balancer_units
    remove_added_addresses
    keep_original_daemon_packages
    originals_purge_new_packages
    # keepalived 2.3 creates this file at startup, so removing the package leaves it behind.
    if ! is_original_host_package keepalived && ! sh -c 'command -v keepalived' >/dev/null; then
        rm -f /etc/iproute2/rt_addrprotos.d/keepalived.conf
        rmdir /etc/iproute2/rt_addrprotos.d /etc/iproute2 2>/dev/null || :
    fi
    # systemd created this mount point for the journal socket in HAProxy's chroot.
    if ! is_original_host_package haproxy && ! sh -c 'command -v haproxy' >/dev/null; then
        rm -f /var/lib/haproxy/dev/log
        rmdir /var/lib/haproxy/dev /var/lib/haproxy 2>/dev/null || :
    fi
    log "restored the original service states: $(paste -s -d ';' "$ORIGINAL/units")"
}

# Restores the enabled and active state of each unit. Active daemons are restarted so that they load the restored files.
# A reload is enough for daemons that have been running the operator's own configuration.
restore_original_balancer_units() {
    local unit enabled active action
    action=restart
    if uses_original_config; then
        action=reload-or-restart
        save_own_server_state
    fi
    while read -r unit enabled active; do
        case $enabled in
        enabled) systemctl -q enable "$unit" ;;
        disabled) systemctl -q disable "$unit" ;;
        esac
        if [ "$active" = active ]; then
            systemctl reset-failed "$unit" 2>/dev/null || :
            systemctl $action "$unit" || fail "$unit failed to start with its original configuration:
$(recent_logs "$unit")"
            if [ "$unit" = haproxy ] && uses_original_config; then restore_own_server_state; fi
        else
            # The package may never have been installed, or may already be removed.
            systemctl stop "$unit" || [ "$(unit_property "$unit" LoadState)" = not-found ]
        fi
    done <"$ORIGINAL/units"
    wait_for 15 are_original_daemons_serving || fail "the original services did not come back within 15 s. Check \`systemctl status haproxy keepalived\`. Before adoption, haproxy listened on:
$(sed 's/^/    /' "$ORIGINAL/listeners")"
}

# Keeps HAProxy and keepalived installed if they ran before ha-cluster managed the host, even if it reinstalled them.
keep_original_daemon_packages() {
    [ -e "$ORIGINAL/installed" ] || return 0
    sed -n 's/ .* active$//p' "$ORIGINAL/units" >"$INCOMING/theirs"
    grep -vxF -f "$INCOMING/theirs" "$ORIGINAL/installed" >"$INCOMING/installed" || :
    mv "$INCOMING/installed" "$ORIGINAL/installed"
}

are_original_daemons_serving() {
    local unit active
    while read -r unit _ active; do
        [ "$active" != active ] || systemctl -q is-active "$unit" || return 1
    done <"$ORIGINAL/units"
    list_haproxy_endpoints >"$INCOMING/endpoints"
    ! grep -qvxF -f "$INCOMING/endpoints" "$ORIGINAL/listeners"
}

# Removes the addresses and default routes that ha-cluster added. Those that existed before adoption are kept.
remove_added_addresses() {
    local interface address gateway
    [ -e "$ORIGINAL/ours" ] || return 0
    while read -r interface address gateway; do
        grep -qxF "$interface $address" "$ORIGINAL/addresses" || ip addr del "$address" dev "$interface" 2>/dev/null || :
        [ "$gateway" = - ] || grep -qxF "$interface via $gateway" "$ORIGINAL/addresses" ||
            ip route del default via "$gateway" dev "$interface" 2>/dev/null || :
    done <"$ORIGINAL/ours"
}

validate_original_haproxy_config() {
    grep -q '^haproxy .* active$' "$ORIGINAL/units" || return 0
    if [ -e "$ORIGINAL/root$HAPROXY_CONFIG" ] && ! haproxy -c -f "$HAPROXY_CONFIG" >"$INCOMING/judgement" 2>&1 </dev/null; then
        fail "haproxy rejects its original configuration, and is still running with ha-cluster's. Fix these errors, then run \`pulumi destroy\` again:
$(sed 's/^/    /' "$INCOMING/judgement")"
    fi
}
