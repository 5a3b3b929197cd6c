#!/bin/sh
# Detects and repairs drift between the installed files and the running system, such as a stopped daemon, a missing
# firewall rule or a manually added address. Sourced by push.sh and patch.sh.
set -eu

# list_unapplied_files: prints the installed files that are not in effect, so that a push treats them as changed.
# Only files that a bundle already owns are checked, because new files are applied anyway.
list_unapplied_files() {
    list_unapplied_network_files
    list_unapplied_units
    call_role_hook unapplied_files
    monitoring_unapplied_files
}

list_unapplied_network_files() {
    ! is_managed_file "$ADDRESSES" || { are_addresses_set && ! has_competing_network_manager; } || echo "$ADDRESSES"
    ! is_managed_file "$ROUTES" || are_routes_set || echo "$ROUTES"
    ! is_managed_file "$SYSCTL" || are_sysctls_set || echo "$SYSCTL"
    ! is_managed_file "$FIREWALL" || is_firewall_loaded || echo "$FIREWALL"
}

# Whether all configured addresses and gateways are set. A missing file is detected by the file comparison instead.
are_addresses_set() {
    local interface address gateway family
    [ -e "$ADDRESSES" ] || return 0
    while read -r interface address gateway; do
        ip -o addr show dev "$interface" 2>/dev/null | grep -qF " $address " || return 1
        if [ "$gateway" != - ]; then
            case $gateway in *:*) family=-6 ;; *) family=-4 ;; esac
            ip $family route show default dev "$interface" | grep -qF "via $gateway " || return 1
        fi
    done <"$ADDRESSES"
}

are_routes_set() {
    local route
    [ ! -e "$ROUTES" ] || while read -r route; do
        # shellcheck disable=SC2086 # a route has several words
        [ -n "$(ip route show $route)" ] || return 1
    done <"$ROUTES"
}

are_sysctls_set() {
    [ -z "$(call_role_hook forbidden_sysctls)" ] || return 1
    [ ! -e "$SYSCTL" ] || are_running_sysctls_from "$SYSCTL"
}

# are_running_sysctls_from FILE: whether this sysctl.d(5) file exists, and the kernel has all of its values.
are_running_sysctls_from() {
    local name equals value proc_file
    [ -e "$1" ] || return 1
    while read -r name equals value; do
        [ "$equals" = = ] || continue
        # Names may be glob patterns, as in sysctl(8).
        for proc_file in /proc/sys/$(echo "$name" | tr . /); do
            [ ! -e "$proc_file" ] || [ "$(cat "$proc_file")" = "$value" ] || return 1
        done
    done <"$1"
}

# Whether the live nftables tables match the result of loading nftables.conf into an empty network namespace.
is_firewall_loaded() {
    local family table
    systemctl -q is-enabled nftables || return 1
    if [ ! -e "$FIREWALL" ] || ! unshare -n true 2>/dev/null; then return 0; fi
    unshare -n sh -c "nft -f $FIREWALL && nft -s list ruleset" >"$INCOMING/firewall-wanted" 2>/dev/null || return 0
    network_list_nft_tables "$FIREWALL" | sort -u | while read -r family table; do
        nft -s list table "$family" "$table" 2>/dev/null || :
    done | cmp -s "$INCOMING/firewall-wanted"
}

# Prints the unit files that systemd has not reloaded. Skips templates (@): systemd only tracks their running instances.
list_unapplied_units() {
    local units path unit
    [ -e "$STATE/owned/files" ] || return 0
    # Query all units at once first, because usually none needs a reload.
    units=$(sed -n -e '/@/d' -e 's|^/etc/systemd/system/\([^/]*\)\.d/.*|\1|p; t' -e 's|^/etc/systemd/system/||p' "$STATE/owned/files")
    # shellcheck disable=SC2086 # one word per unit
    case $(systemctl show -p NeedDaemonReload $units) in *=yes*) ;; *) return 0 ;; esac
    while read -r path; do
        case $path in
        *@*) continue ;;
        /etc/systemd/system/*.d/*) unit=${path%/*} && unit=${unit##*/} && unit=${unit%.d} ;;
        /etc/systemd/system/*) unit=${path##*/} ;;
        *) continue ;;
        esac
        [ "$(unit_property "$unit" NeedDaemonReload)" = no ] || echo "$path"
    done <"$STATE/owned/files"
}

update_running_daemons() {
    apply_ssh_login_config
    call_role_hook apply_config
    monitoring_apply_config
}

is_unit_running_and_enabled() { systemctl -q is-active "$1" && systemctl -q is-enabled "$1"; }

# keep_running_at_boot UNIT: enables the unit unless it is enabled and unchanged, because `systemctl enable` reloads
# all units. Updating the links of a SysV script, which the unit overrides anyway, would reload them twice more.
keep_running_at_boot() {
    if file_changed "/etc/systemd/system/$1*" || [ "$(systemctl is-enabled "$1" 2>/dev/null)" != enabled ]; then
        SYSTEMCTL_SKIP_SYSV=1 systemctl -q enable "$1"
    fi
}

# update_running_unit UNIT: starts, restarts or removes a unit that is safe to restart, such as a socket or a timer.
update_running_unit() {
    local action
    if ! is_managed_file "/etc/systemd/system/$1"; then
        # `systemctl disable` does not work once the unit file is deleted.
        systemctl stop "$1" 2>/dev/null || :
        rm -f /etc/systemd/system/*.target.wants/"$1"
        return 0
    fi
    keep_running_at_boot "$1"
    action=start
    if file_changed "/etc/systemd/system/$1"; then action=restart; fi
    systemctl $action "$1" || fail "$1 failed to start:
$(recent_logs "$1")"
}

# running_process_start_time PID: prints the process's start time in seconds after boot. This is field 22 in proc(5),
# which follows a process name that may contain any character.
running_process_start_time() { sed 's/^.*) //' "/proc/${1:-none}/stat" 2>/dev/null | awk '{ printf "%.2f\n", $20 / 100 }'; }

# file_changed_while_running SECONDS FILE…: whether a file changed later than SECONDS after boot. Uses the ctime, which is
# also updated when an older file is renamed into place.
file_changed_while_running() {
    local uptime now since
    read -r uptime _ </proc/uptime
    now=$(date +%s.%N) since=$1
    shift
    # The 0.1 s tolerance covers the resolution of kernel ticks.
    stat -c %.3Z -- "$@" 2>/dev/null | awk -v clocks="$now $uptime $since" '
        BEGIN { split(clocks, seconds, " ") }
        $1 > seconds[1] - seconds[2] + seconds[3] + 0.1 { later = 1 }
        END { exit !later }
    '
}

# repair_running_state: reapplies installed files that are not in effect. Used when a push changes no file.
repair_running_state() {
    local path
    run_push_step write_running_config_drift "$INCOMING/paths"
    [ -z "$STEP_FAILED" ] && [ -s "$INCOMING/paths" ] || return 0
    log "$ROLE $BUNDLE: these files are up to date, but not in effect on this server:"
    while read -r path; do log "  $path"; done <"$INCOMING/paths"
    record_pre_push_config_dirs
    sed 's/^/unapplied /' "$INCOMING/paths" >"$INCOMING/changes"
    run_push_step run_pre_install_checks
    [ -n "$STEP_FAILED" ] || run_push_step update_running_daemons
    # shellcheck disable=SC2034 # used by push.sh
    PUSH_OUTCOME='configuration reapplied'
    if [ "$STEP_FAILED" = "$EXIT_STILL_RUNNING" ]; then
        log_push_error "$ROLE $BUNDLE: the files are up to date, but not in effect yet:"
        print_step_error
    elif [ -n "$STEP_FAILED" ]; then
        log_push_error "$ROLE $BUNDLE: the files are up to date, but this server is unhealthy:"
        print_step_error
    fi
}

write_running_config_drift() { list_unapplied_files | sort -u >"$1"; }
