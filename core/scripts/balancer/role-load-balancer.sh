#!/bin/sh
# What a load balancer does with changed files, in this order: others take its VIPs, then network, packages, haproxy,
# keepalived.
# Sourced by roles.sh.
set -eu

. "$HERE/haproxy.sh"
. "$HERE/haproxy-state.sh"
. "$HERE/probe.sh"
. "$HERE/vips.sh"
. "$HERE/keepalived.sh"
. "$HERE/successor.sh"
. "$HERE/found-balancer.sh"
. "$HERE/theirs.sh"

RECOVER_UNIT=/etc/systemd/system/ha-cluster-recover.service

recover_at_boot() {
    if file_owned $RECOVER_UNIT; then
        keep_running_at_boot ha-cluster-recover
    else
        systemctl -q disable ha-cluster-recover 2>/dev/null || :
    fi
}

# On a host that somebody else built, what it lacks, and what has come for that: theirs need not be a package.
load_balancer_packages() {
    local daemon
    if ! has_originals; then
        printf '%s\n' keepalived haproxy nftables
        return
    fi
    for daemon in keepalived haproxy; do
        if ! is_original "$daemon" || ! command -v "$daemon" >/dev/null; then echo "$daemon"; fi
    done
}

load_balancer_daemons() { printf '%s\n' keepalived haproxy; }

load_balancer_version_key() { echo "loadBalancers.packages.$1"; }

load_balancer_validate() {
    validate_haproxy
    validate_keepalived
}

# keepalived -t says 0 and complains when an include is missing, and other than 0 for mere warnings:
# only silence is consent. haproxy -dW makes its warnings errors.
validate_haproxy() {
    local strictly
    validate_in_view /etc/haproxy/haproxy.cfg || return 0
    # haproxy warns of each server that is down or drained there, also with -c.
    echo 1 >"$VIEW/servers"
    sed -i "s|^\( *server-state-file\) .*|\1 $VIEW/servers|" "$VIEW/etc/haproxy/haproxy.cfg"
    strictly=
    ! original_understands HAPROXY_STRICT || strictly=-dW
    # shellcheck disable=SC2086 # one word or none
    validate_by haproxy haproxy -c $strictly -f "$VIEW/etc/haproxy/haproxy.cfg"
}

validate_keepalived() {
    validate_in_view /etc/keepalived/keepalived.conf || return 0
    if original_understands KEEPALIVED_TEST; then
        validate_strictly_by keepalived keepalived -t -f "$VIEW/etc/keepalived/keepalived.conf"
    else
        validate_by keepalived read_their_keepalived "$VIEW/etc/keepalived/keepalived.conf"
    fi
}

load_balancer_pre_install() { fetch_packages "$INCOMING/files$VERSIONS"; }

load_balancer_apply() {
    balancer_apply
    drop_stray_vips
    forbid_nonlocal_bind
}

# load_balancer_forbidden_sysctls: of ip_nonlocal_bind what is set though no file asks for it: haproxy binds "transparent", and with it
# everything else would bind what is elsewhere as well.
load_balancer_forbidden_sysctls() {
    local name
    # The haproxy that somebody else's host returns to may need it.
    if has_originals; then return 0; fi
    for name in net.ipv4.ip_nonlocal_bind net.ipv6.ip_nonlocal_bind; do
        [ "$(sysctl -n $name 2>/dev/null)" = 1 ] || continue
        cat /etc/sysctl.conf /etc/sysctl.d/* 2>/dev/null | grep "^ *$name *= *1" >/dev/null || echo $name
    done
}

forbid_nonlocal_bind() {
    local name
    load_balancer_forbidden_sysctls | while read -r name; do
        sysctl -q -w "$name=0"
        log "kernel settings: $name is 0 again"
    done
}

balancer_apply() {
    local probing
    install -d -m 0755 "$RUN"
    if theirs_concerned; then
        theirs_apply
        return
    fi
    # A handover changes nothing of what is asked.
    probe_before &
    probing=$!
    list_packages
    if packages_differ || file_changed '/etc/haproxy/*' '/etc/keepalived/*' "$KEEPALIVED_DROPIN" "$ADDRESSES" "$SYSCTL"; then
        keepalived_hand_over
    fi
    wait $probing
    reload_unit_files
    recover_at_boot
    network_apply
    keepalived_relay_apply
    change_packages
    haproxy_apply
    keepalived_apply
    # keepalived must not have taken haproxy's listeners, nor a late worker have died.
    ! file_owned "$HAPROXY_CONFIG" || haproxy_listens || fail "haproxy stopped serving: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
    if file_owned "$HAPROXY_CONFIG"; then
        probe_after
        probe_successor
        haproxy_finish_forgotten
    fi
}

load_balancer_unapplied_files() {
    ! file_owned "$HAPROXY_CONFIG" || haproxy_runs || echo "$HAPROXY_CONFIG"
    ! file_owned "$KEEPALIVED_CONFIG" || keepalived_runs || echo "$KEEPALIVED_CONFIG"
    ! file_owned "$RELAY_UNIT" || relay_runs || echo "$RELAY_SETTINGS"
    ! stray_vips || echo "$VIPS"
}

# The unit is active as long as nobody stops it, whatever became of what it set up.
relay_runs() {
    is_running ha-cluster-relay && [ -e /sys/class/net/ha-relay ] && nft list table inet ha_cluster_relay >/dev/null 2>&1
}

haproxy_runs() {
    is_running haproxy && haproxy_listens && ! changed_while_running "$(running_since "$(haproxy_worker)")" /etc/haproxy/*.cfg /etc/haproxy/certs/*
}

# A reload leaves its processes as they are; systemd notes when it was.
keepalived_runs() {
    local reloaded
    is_running keepalived || return 1
    reloaded=$(unit_property keepalived StateChangeTimestampMonotonic)
    ! changed_while_running "${reloaded%??????}.${reloaded#"${reloaded%??????}"}" /etc/keepalived/* || return 1
    ! is_master || wait_for 3 holds_all_vips
}

is_master() { grep -qsx MASTER "$RUN"/group-*; }

stray_vips() { ! is_master && holds_vip; }

no_stray_vips() { ! stray_vips; }

# keepalived leaves alone what it did not set. It may also be about to become master: only what stays is stray.
drop_stray_vips() {
    local interface address
    ! wait_for 3 no_stray_vips || return 0
    while read -r interface address; do
        if ip addr del "$address" dev "$interface" 2>/dev/null; then log "keepalived: took ${address%/*} from this backup"; fi
    done <"$VIPS"
}

load_balancer_health_problem() {
    haproxy_listens || echo "haproxy does not listen on: $(haproxy_missing_listeners)"
    keepalived_settled || echo "keepalived is not ready to serve ($(keepalived_group_states))"
    [ ! -e "$MAINTENANCE" ] || grep -qsxF "$PUSH_MARK" "$MAINTENANCE" || echo "it is marked for maintenance ($MAINTENANCE)"
}

load_balancer_leave_service() {
    keepalived_hand_over
    if holds_vip; then
        keepalived_end_handover
        fail "no other load balancer took the VIPs, so this one stays: are keepalived and haproxy well there (npm run verify)?"
    fi
    haproxy_finish_kept
    "$HERE/drain.sh" wait "$DRAIN_SECONDS"
    : >"$STOPPED"
    systemctl stop keepalived
}

load_balancer_resume_service() {
    [ ! -e "$STOPPED" ] || systemctl start keepalived || :
    keepalived_end_handover
}

load_balancer_post_push() {
    ! has_originals || successor_drop_linger
    if [ -z "$UNFIT" ]; then keepalived_end_handover; else keepalived_keep_handover; fi
}
