#!/bin/sh
# Hands over the VIPs, reloads keepalived and verifies that it is ready. Sourced by push.sh.
set -eu

KEEPALIVED_CONFIG=/etc/keepalived/keepalived.conf
KEEPALIVED_DROPIN='/etc/systemd/system/keepalived.service.d/*'
MAINTENANCE_MARKER=$RUN/maintenance
PUSH_MAINTENANCE_TOKEN='set by a push' # a push writes this to MAINTENANCE_MARKER; an operator leaves that file empty
MAINTENANCE_MTIME_FILE=$RUN/handover   # saved mtime of MAINTENANCE_MARKER, to detect an operator's `touch`
VIPS_HANDED_OVER=''                         # "yes" once another load balancer has taken over the VIPs
RELAY_SETTINGS=/etc/ha-cluster/relay
RELAY_UNIT=/etc/systemd/system/ha-cluster-relay.service
CHECKER=ha-cluster-checker.service
CHECKER_SETTINGS=/etc/ha-cluster/checker
OUTLIERS=ha-cluster-outliers.service # see outliers.pl

# Moves the VIPs away before the active load balancer is changed. Lowering the priority through a tracked script moves
# them without downtime, whereas the FAULT state would leave a gap. Open connections continue; see drain.sh.
# If no other load balancer takes over, the push continues anyway, because the reload is short.
keepalived_hand_over_vips() {
    if [ -e "$MAINTENANCE_MARKER" ] || [ ! -e "$RUN/master" ] || ! holds_any_vip; then return 0; fi
    prepare_for_vip_successor
    # Save the mtime before the marker appears, or it could be that of an operator's `touch`.
    echo "$PUSH_MAINTENANCE_TOKEN" >"$MAINTENANCE_MARKER.new"
    stat -c %y "$MAINTENANCE_MARKER.new" >"$MAINTENANCE_MTIME_FILE"
    mv "$MAINTENANCE_MARKER.new" "$MAINTENANCE_MARKER"
    # Notify the other load balancers of the connection drain. check-maintenance.sh delays the VIP move until then.
    ! systemctl cat ha-cluster-drain >/dev/null 2>&1 || systemctl restart ha-cluster-drain ||
        log "handover: the drain service failed to start, so open connections will break. See: systemctl status ha-cluster-drain"
    keepalived_wait_for_new_master 'the other load balancers are unavailable'
}

# keepalived_wait_for_new_master CAUSE: waits for the VIPs to move. On a timeout, it logs CAUSE as the likely reason.
keepalived_wait_for_new_master() {
    local started
    started=$(uptime_centiseconds)
    if wait_for 12 holds_no_vip; then
        # shellcheck disable=SC2034 # for haproxy.sh and successor.sh
        VIPS_HANDED_OVER=yes
        log "handover: another load balancer took the VIPs after $(seconds_since "$started") s"
    else
        log "handover: the VIPs did not move within 12 s ($1); continuing while this server holds them"
    fi
    successor_end_vip_grace_period
    report_successor_vrrp_ties
}

# Removes the maintenance marker that the push set, which restores this server's full VRRP priority.
keepalived_end_handover() {
    grep -qsxF "$PUSH_MAINTENANCE_TOKEN" "$MAINTENANCE_MARKER" || return 0
    if [ ! -e "$MAINTENANCE_MTIME_FILE" ] || [ "$(cat "$MAINTENANCE_MTIME_FILE")" = "$(stat -c %y "$MAINTENANCE_MARKER")" ]; then
        rm -f "$MAINTENANCE_MARKER"
    else
        : >"$MAINTENANCE_MARKER"
        log "maintenance: keeping $MAINTENANCE_MARKER, because an operator touched it during this push"
    fi
    rm -f "$MAINTENANCE_MTIME_FILE"
}

# Keeps this server's VRRP priority low until a configuration push succeeds, so it holds the VIPs only as a last resort.
keepalived_stay_in_maintenance() {
    [ -d "$RUN" ] || return 0
    [ -e "$MAINTENANCE_MARKER" ] || echo "$PUSH_MAINTENANCE_TOKEN" >"$MAINTENANCE_MARKER"
    log_push_error "This server keeps the maintenance marker $MAINTENANCE_MARKER, so it holds the VIPs only if no other load balancer is healthy."
}

# Sets up, updates or removes the VXLAN tunnel that relays packets to a draining load balancer (see relay.sh).
keepalived_configure_relay() {
    if ! is_managed_file $RELAY_UNIT; then
        systemctl -q disable --now ha-cluster-relay 2>/dev/null || :
        "$HERE/relay.sh" down
        return
    fi
    keep_running_at_boot ha-cluster-relay
    if ! systemctl -q is-active ha-cluster-relay; then
        systemctl start ha-cluster-relay || fail "cannot set up the relay tunnel to the other load balancers:
$(recent_logs ha-cluster-relay)"
    elif file_changed "$RELAY_SETTINGS*"; then
        "$HERE/relay.sh" up
    else
        return 0
    fi
    log "relay: up"
}

# Starts, restarts or removes the resident checks. checker.pl reads its settings only when it starts, so it
# never looks for an address or a backend that the push has yet to set up.
keepalived_configure_checker() {
    if is_managed_file $CHECKER_SETTINGS && file_changed $CHECKER_SETTINGS /etc/ha-cluster/networks; then
        systemctl try-restart $CHECKER
    fi
    update_running_unit $CHECKER
    update_running_unit $OUTLIERS
}

keepalived_remove_checker() {
    local unit
    for unit in $CHECKER $OUTLIERS; do
        systemctl stop "$unit" 2>/dev/null || :
        rm -f /etc/systemd/system/*.target.wants/"$unit"
    done
}

keepalived_apply_config() {
    keepalived_configure_checker
    if ! is_managed_file $KEEPALIVED_CONFIG; then
        systemctl -q disable --now keepalived
        rm -f "$RUN"/group-*
        return
    fi
    if keepalived_must_restart; then
        rm -f "$RUN"/group-*
        keep_running_at_boot keepalived
        systemctl reset-failed keepalived 2>/dev/null || :
        systemctl restart keepalived || fail "keepalived failed to start:
$(recent_logs keepalived)"
        log "keepalived: started"
    elif file_changed '/etc/keepalived/*'; then
        keepalived_reload
    elif ! file_changed "$KEEPALIVED_DROPIN" "$VIPS"; then
        return 0
    fi
    drop_removed_vips
    wait_for 20 keepalived_is_ready || fail "keepalived is not ready to serve ($(keepalived_group_states)):
$(recent_logs keepalived)"
    log "keepalived: $(keepalived_group_states)"
}

# Before version 2.2, keepalived does not log the result of a reload, so it is restarted instead. ("Reload finished"
# comes from its BFD process, which runs only if BFD is configured.)
keepalived_must_restart() {
    package_changed keepalived || ! systemctl -q is-active keepalived ||
        { file_changed '/etc/keepalived/*' && ! original_daemon_supports KEEPALIVED_RELOAD; }
}

# A reload does not change keepalived's PID, so wait for the confirmation in the journal.
keepalived_reload() {
    local cursor
    cursor=$(journal_cursor)
    systemctl reload keepalived
    wait_for 20 is_keepalived_reload_complete "$cursor" || fail "keepalived did not finish reloading within 20 s:
$(recent_logs keepalived)"
    keep_running_at_boot keepalived
    log "keepalived: reloaded"
}

is_keepalived_reload_complete() { journal_after "$1" keepalived | grep -q 'Reload complete'; }

# keepalived deletes a VIP that was removed from its configuration only if the running process was managing that VIP.
drop_removed_vips() {
    local interface address
    files_list_removed_lines "$VIPS" | while read -r interface address; do
        ip addr del "$address" dev "$interface" 2>/dev/null || :
    done
}

keepalived_list_sync_groups() { awk '$1 == "vrrp_sync_group" { print $2 }' $KEEPALIVED_CONFIG; }

# Prints the state of each VRRP sync group, as recorded by notify.sh.
keepalived_group_states() {
    local group
    for group in $(keepalived_list_sync_groups); do
        echo "$group: $(cat "$RUN/group-$group" 2>/dev/null || echo unknown)"
    done | paste -s -d ' '
}

keepalived_is_ready() {
    local group
    systemctl -q is-active keepalived || return 1
    for group in $(keepalived_list_sync_groups); do
        grep -qsx -e MASTER -e BACKUP "$RUN/group-$group" || return 1
    done
}
