#!/bin/sh
# Switches a pre-existing load balancer to ha-cluster's configuration, and rolls back if that fails.
# Sourced by push.sh.
set -eu

# Succeeds if the daemons still run the host's original configuration, or are being rolled back to it.
is_switching_original_config() { has_saved_original_files && { [ ! -e "$HOST_MANAGED_MARKER" ] || ! is_managed_file "$KEEPALIVED_CONFIG"; }; }

switch_original_config() {
    reload_unit_files
    acme_apply_config
    if is_managed_file "$KEEPALIVED_CONFIG"; then take_over_daemons; else roll_back_takeover; fi
}

# Restarts the daemons instead of reloading them, because the original master processes and VRRP instances differ from
# ha-cluster's. This is safe once the VIPs have moved, because no client traffic arrives here.
take_over_daemons() {
    hand_over_from_original_keepalived
    apply_network_config
    haproxy_start
    wait_for 15 haproxy_is_listening || fail "haproxy does not listen on: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
    rm -f "$RUN"/group-*
    keepalived_configure_checker
    systemctl -q enable keepalived
    systemctl reset-failed keepalived 2>/dev/null || :
    systemctl restart keepalived || fail "keepalived failed to start:
$(recent_logs keepalived)"
    wait_for 20 keepalived_is_ready || fail "keepalived is not ready to serve ($(keepalived_group_states)):
$(recent_logs keepalived)"
    probe_vips_on_successor
    : >"$HOST_MANAGED_MARKER"
    log "taken over: $(keepalived_group_states)"
}

# The original keepalived configuration ignores the maintenance marker file, so reload it with the lowest VRRP priority.
# That moves the VIPs without downtime, whereas stopping keepalived would leave a gap of more than half a second.
hand_over_from_original_keepalived() {
    local original_config
    original_config=$ORIGINAL/root$KEEPALIVED_CONFIG
    if [ ! -e "$original_config" ] || ! systemctl -q is-active keepalived || ! holds_any_vip; then return 0; fi
    prepare_for_vip_successor
    cp -a "$original_config" "$INCOMING/lowered"
    lower_vrrp_priorities <"$original_config" >"$INCOMING/lowered"
    install_file_atomically "$INCOMING/lowered" "$KEEPALIVED_CONFIG"
    systemctl reload keepalived
    keepalived_wait_for_new_master "the other load balancers are unavailable, or do not preempt"
    install_file_atomically "$INCOMING/files$KEEPALIVED_CONFIG" "$KEEPALIVED_CONFIG"
}

# Copies a keepalived.conf from standard input, with "priority 1" set in every vrrp_instance.
lower_vrrp_priorities() {
    awk '
        $1 == "vrrp_instance" { needs_priority = 1 }
        $1 == "priority" { next }
        { print }
        needs_priority && /{/ { print "    priority 1"; needs_priority = 0 }
    '
}

roll_back_takeover() {
    keepalived_hand_over_vips
    keepalived_remove_checker
    apply_network_config
    rm -f "$HOST_MANAGED_MARKER" "$RUN/master" "$RUN"/group-*
    restore_original_balancer_units
}

# HAProxy before 2.0 has no master socket, so confirm the reload by a new worker PID on the stats socket.
reload_original_legacy_haproxy() {
    local before
    before=$(haproxy_worker_pid)
    systemctl reload haproxy || fail "haproxy failed to reload:
$(recent_logs haproxy)"
    wait_for 20 has_new_haproxy_worker "$before" || fail "haproxy failed to load the new configuration, and is still running the old one:
$(recent_logs haproxy)"
    log "haproxy: reloaded"
}

has_new_haproxy_worker() {
    local worker
    worker=$(haproxy_worker_pid)
    [ -n "$worker" ] && [ "$worker" != "$1" ]
}

# A fallback for versions without `keepalived -t`: checks that braces are balanced and included files are readable.
check_original_keepalived_syntax() {
    awk '
        { sub(/[#!].*/, "") }
        { depth += gsub(/{/, "{") - gsub(/}/, "}") }
        depth < 0 { print "line " NR ": unmatched }"; bad = 1; exit 1 }
        $1 == "include" && (getline line <$2) < 0 { print "line " NR ": cannot read " $2; bad = 1 }
        END {
            if (depth > 0) print "end of file: " depth " blocks are not closed"
            exit (bad || depth > 0)
        }
    ' "$1"
}
