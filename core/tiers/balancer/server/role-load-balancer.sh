#!/bin/sh
# Role hooks of a load balancer. A push first hands over the VIPs, then applies changes to the network, packages,
# HAProxy and keepalived, in that order. Sourced by roles.sh.
set -eu

. "$HERE/haproxy.sh"
. "$HERE/haproxy-state.sh"
. "$HERE/access-log.sh"
. "$HERE/probe.sh"
. "$HERE/acme-push.sh"
. "$HERE/vips.sh"
. "$HERE/keepalived.sh"
. "$HERE/successor.sh"
. "$HERE/found-balancer.sh"
. "$HERE/theirs.sh"
. "$HERE/own-config.sh"

RECOVER_UNIT=/etc/systemd/system/ha-cluster-recover.service

configure_push_rollback_at_boot() {
    if is_managed_file $RECOVER_UNIT; then
        keep_running_at_boot ha-cluster-recover
    else
        systemctl -q disable ha-cluster-recover 2>/dev/null || :
    fi
}

# Prints the packages that a load balancer needs. On a pre-existing host, lists only daemons that are missing or that
# ha-cluster installed, because the host's own daemons may not come from a package.
load_balancer_packages() {
    local daemon
    acme_packages
    if ! has_saved_original_files; then
        printf '%s\n' keepalived haproxy nftables
        return
    fi
    for daemon in keepalived haproxy; do
        if ! is_original_host_package "$daemon" || ! command -v "$daemon" >/dev/null; then echo "$daemon"; fi
    done
}

load_balancer_daemons() { printf '%s\n' keepalived haproxy; }

load_balancer_version_key() { echo "loadBalancers.packages.$1"; }

load_balancer_prepare_files() {
    uses_original_config && [ "$BUNDLE" = files ] || return 0
    own_config_insert_secrets
    own_config_keep_permissions
}

load_balancer_filter_changes() { ! uses_original_config || own_config_keep_removed_files; }

load_balancer_validate_config() {
    if uses_original_config; then
        [ "$BUNDLE" = secrets ] || own_config_validate
        return
    fi
    acme_create_initial_certificates
    validate_haproxy
    validate_keepalived
}

# `keepalived -t` exits with 0 for a missing include, and non-zero for mere warnings, so only empty output counts as
# valid. `haproxy -dW` treats warnings as errors.
validate_haproxy() {
    local strict_flag
    validate_has_staged_file /etc/haproxy/haproxy.cfg || return 0
    # Use an empty state file, because even `haproxy -c` warns about each server that is listed as down or drained.
    echo 1 >"$VIEW/servers"
    sed -i "s|^\( *server-state-file\) .*|\1 $VIEW/servers|" "$VIEW/etc/haproxy/haproxy.cfg"
    strict_flag=
    ! original_daemon_supports HAPROXY_STRICT || strict_flag=-dW
    # shellcheck disable=SC2086 # one word or none
    validate_with_command haproxy haproxy -c $strict_flag -f "$VIEW/etc/haproxy/haproxy.cfg"
}

validate_keepalived() {
    validate_has_staged_file /etc/keepalived/keepalived.conf || return 0
    install -d -m 0755 "$RUN" # from 2.2.8, keepalived rejects a tracked file whose directory is missing
    if original_daemon_supports KEEPALIVED_TEST; then
        validate_without_warnings keepalived keepalived -t -f "$VIEW/etc/keepalived/keepalived.conf"
    else
        validate_with_command keepalived check_original_keepalived_syntax "$VIEW/etc/keepalived/keepalived.conf"
    fi
}

load_balancer_pre_install() { download_pinned_packages "$INCOMING/files$VERSIONS"; }

load_balancer_apply_config() {
    if uses_original_config; then
        own_config_apply
        return
    fi
    apply_load_balancer_config
    drop_stray_vips
    disable_nonlocal_bind
}

# Prints the ip_nonlocal_bind settings that are enabled although no sysctl file sets them. HAProxy binds "transparent"
# and does not need them, and they would let every other process bind non-local addresses too.
load_balancer_forbidden_sysctls() {
    local name
    # On an existing host, the original HAProxy configuration may need the setting after the host is released.
    if has_saved_original_files; then return 0; fi
    for name in net.ipv4.ip_nonlocal_bind net.ipv6.ip_nonlocal_bind; do
        [ "$(sysctl -n $name 2>/dev/null)" = 1 ] || continue
        cat /etc/sysctl.conf /etc/sysctl.d/* 2>/dev/null | grep "^ *$name *= *1" >/dev/null || echo $name
    done
}

disable_nonlocal_bind() {
    local name
    load_balancer_forbidden_sysctls | while read -r name; do
        sysctl -q -w "$name=0"
        log "kernel settings: reset $name to 0"
    done
}

apply_load_balancer_config() {
    local probe_pid
    install -d -m 0755 "$RUN"
    if is_switching_original_config; then
        switch_original_config
        return
    fi
    # The HAProxy probes can run in parallel with the VIP handover, which does not affect their results.
    probe_listeners_before_change &
    probe_pid=$!
    plan_package_version_changes
    if has_package_version_changes || file_changed '/etc/haproxy/*' '/etc/keepalived/*' "$KEEPALIVED_DROPIN" "$ADDRESSES" "$SYSCTL"; then
        keepalived_hand_over_vips
    fi
    wait $probe_pid
    reload_unit_files
    configure_push_rollback_at_boot
    apply_network_config
    keepalived_configure_relay
    apply_package_version_changes
    acme_apply_config
    access_log_apply_config
    haproxy_apply_config
    keepalived_apply_config
    # Check again: applying keepalived may have affected HAProxy's listeners, or a worker may have died since.
    ! is_managed_file "$HAPROXY_CONFIG" || haproxy_is_listening || fail "haproxy stopped serving: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
    if is_managed_file "$HAPROXY_CONFIG"; then
        probe_listeners_after_change
        probe_vips_on_successor
        haproxy_drain_removed_servers
    fi
}

load_balancer_unapplied_files() {
    acme_unapplied_files
    access_log_unapplied_files
    ! is_managed_file "$HAPROXY_CONFIG" || is_haproxy_up_to_date || echo "$HAPROXY_CONFIG"
    ! is_managed_file "$KEEPALIVED_CONFIG" || is_keepalived_up_to_date || echo "$KEEPALIVED_CONFIG"
    ! is_managed_file "$RELAY_UNIT" || is_relay_working || echo "$RELAY_SETTINGS"
    ! is_managed_file "$CHECKER_SETTINGS" || is_unit_running_and_enabled "$CHECKER" || echo "$CHECKER_SETTINGS"
    ! is_managed_file "/etc/systemd/system/$OUTLIERS" || is_unit_running_and_enabled "$OUTLIERS" || echo "/etc/systemd/system/$OUTLIERS"
    ! has_stray_vips || echo "$VIPS"
}

# The packet relay's systemd unit stays active even if its VXLAN device, nftables table or kernel settings are gone.
is_relay_working() {
    is_unit_running_and_enabled ha-cluster-relay && [ -e /sys/class/net/ha-relay ] && nft list table inet ha_cluster_relay >/dev/null 2>&1 &&
        are_running_sysctls_from /run/sysctl.d/zz-ha-cluster-relay.conf
}

is_haproxy_up_to_date() {
    # shellcheck disable=SC2046 # one word per path
    is_unit_running_and_enabled haproxy && haproxy_is_listening && ! file_changed_while_running "$(running_process_start_time "$(haproxy_worker_pid)")" /etc/haproxy/*.cfg $(list_non_acme_certificate_files)
}

# A reload does not replace keepalived's processes, so take the time of the last reload from systemd.
is_keepalived_up_to_date() {
    local reloaded
    is_unit_running_and_enabled keepalived || return 1
    reloaded=$(unit_property keepalived StateChangeTimestampMonotonic)
    ! file_changed_while_running "${reloaded%??????}.${reloaded#"${reloaded%??????}"}" /etc/keepalived/* || return 1
    ! is_vrrp_master || wait_for 3 holds_all_vips
}

is_vrrp_master() { grep -qsx MASTER "$RUN"/group-*; }

has_stray_vips() { ! uses_original_config && ! is_vrrp_master && holds_any_vip; }

has_no_stray_vips() { ! has_stray_vips; }

# Removes VIPs from a VRRP backup, because keepalived ignores addresses that it did not add. Waits 3 s first, in case
# this server is just becoming master.
drop_stray_vips() {
    local interface address
    ! wait_for 3 has_no_stray_vips || return 0
    while read -r interface address; do
        if ip addr del "$address" dev "$interface" 2>/dev/null; then log "keepalived: removed the stray VIP ${address%/*} from this standby"; fi
    done <"$VIPS"
}

load_balancer_health_problem() {
    haproxy_is_listening || echo "haproxy does not listen on: $(haproxy_missing_listeners)"
    if uses_original_config; then
        systemctl -q is-active keepalived || echo "keepalived is not running"
        return
    fi
    keepalived_is_ready || echo "keepalived is not ready to serve ($(keepalived_group_states))"
    [ ! -e "$MAINTENANCE_MARKER" ] || grep -qsxF "$PUSH_MAINTENANCE_TOKEN" "$MAINTENANCE_MARKER" || echo "the load balancer is marked for maintenance ($MAINTENANCE_MARKER)"
}

load_balancer_leave_service() {
    if uses_original_config; then
        own_config_leave_service
        return
    fi
    keepalived_hand_over_vips
    if holds_any_vip; then
        keepalived_end_handover
        fail "no other load balancer took the VIPs, so this one stays in service. Run \`ha-cluster verify\` to check keepalived and haproxy on the others."
    fi
    haproxy_end_keep_alive_connections
    "$HERE/drain.sh" wait "$DRAIN_SECONDS"
    : >"$STOPPED"
    systemctl stop keepalived
}

load_balancer_resume_service() {
    [ ! -e "$STOPPED" ] || systemctl start keepalived || :
    keepalived_end_handover
}

load_balancer_post_push() {
    ! has_saved_original_files || successor_remove_vip_grace_routes
    if [ -z "$LEFT_UNHEALTHY" ]; then keepalived_end_handover; else keepalived_stay_in_maintenance; fi
    acme_delete_removed_certificates
    access_log_delete_if_off
}
