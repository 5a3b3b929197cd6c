#!/bin/sh
# Whether the machine runs on the files that are on its disk: they may be as pushed while a daemon is stopped, a rule is
# gone or an address was added by hand. And what brings it there. Sourced by push.sh and patch.sh.
set -eu

# list_unapplied: prints the paths that apply has to take for changed, so that what they say is in force again.
# Only what is ours already: what comes for the first time is applied anyway.
list_unapplied() {
    network_unapplied
    units_unapplied
    call_role_hook unapplied_files
}

network_unapplied() {
    ! file_owned "$ADDRESSES" || { addresses_set && ! others_set_network_up; } || echo "$ADDRESSES"
    ! file_owned "$SYSCTL" || sysctls_set || echo "$SYSCTL"
    ! file_owned "$FIREWALL" || firewall_loaded || echo "$FIREWALL"
}

# A file that is missing differs, and is no matter of this part.
addresses_set() {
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

sysctls_set() {
    local name equals value place
    [ -z "$(call_role_hook forbidden_sysctls)" ] || return 1
    [ -e "$SYSCTL" ] || return 0
    while read -r name equals value; do
        [ "$equals" = = ] || continue
        # Names may be patterns, as sysctl(8) takes them.
        for place in /proc/sys/$(echo "$name" | tr . /); do
            [ ! -e "$place" ] || [ "$(cat "$place")" = "$value" ] || return 1
        done
    done <"$SYSCTL"
}

# The loaded tables are what the file makes of an empty machine, a network namespace.
firewall_loaded() {
    local family table
    systemctl -q is-enabled nftables || return 1
    if [ ! -e "$FIREWALL" ] || ! unshare -n true 2>/dev/null; then return 0; fi
    unshare -n sh -c "nft -f $FIREWALL && nft -s list ruleset" >"$INCOMING/firewall-wanted" 2>/dev/null || return 0
    network_tables_in "$FIREWALL" | sort -u | while read -r family table; do
        nft -s list table "$family" "$table" 2>/dev/null || :
    done | cmp -s "$INCOMING/firewall-wanted"
}

# Unit files that systemd has not read. Of a template (@) it only knows the instances that run.
units_unapplied() {
    local units path unit
    [ -e "$STATE/owned/files" ] || return 0
    # One question for all of them, as a rule.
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

running_apply() {
    logins_apply
    call_role_hook apply
}

is_running() { systemctl -q is-active "$1" && systemctl -q is-enabled "$1"; }

# keep_running_at_boot UNIT: enables it. Only where it may not be: systemctl looks for SysV scripts and has systemd read all its
# units anew, which takes half a second.
keep_running_at_boot() {
    if file_changed "/etc/systemd/system/$1*" || [ "$(systemctl is-enabled "$1" 2>/dev/null)" != enabled ]; then
        systemctl -q enable "$1"
    fi
}

# running_unit_apply UNIT: one whose restart nobody notices, a socket or a timer say.
running_unit_apply() {
    local verb
    if ! file_owned "/etc/systemd/system/$1"; then
        # systemctl disables no unit whose file is gone.
        systemctl stop "$1" 2>/dev/null || :
        rm -f /etc/systemd/system/*.target.wants/"$1"
        return 0
    fi
    keep_running_at_boot "$1"
    verb=start
    if file_changed "/etc/systemd/system/$1"; then verb=restart; fi
    systemctl $verb "$1" || fail "$1 does not start:
$(recent_logs "$1")"
}

# running_since PID: seconds after boot (proc(5), field 22, behind a name that may hold anything).
running_since() { sed 's/^.*) //' "/proc/${1:-none}/stat" 2>/dev/null | awk '{ printf "%.2f\n", $20 / 100 }'; }

# changed_while_running SECONDS FILE…: whether one of the files became what it is after that second from boot on. The time of
# the inode's change, which renaming an older file into place renews too.
changed_while_running() {
    local uptime now since
    read -r uptime _ </proc/uptime
    now=$(date +%s.%N) since=$1
    shift
    # 0.1: ticks of the kernel.
    stat -c %.3Z -- "$@" 2>/dev/null | awk -v read="$now $uptime $since" '
        BEGIN { split(read, at, " ") }
        $1 > at[1] - at[2] + at[3] + 0.1 { later = 1 }
        END { exit !later }
    '
}

# mend_running: for a push whose files are all there.
mend_running() {
    local path
    settle_step running_unapplied_into "$INCOMING/paths"
    [ -z "$STEP_FAILED" ] && [ -s "$INCOMING/paths" ] || return 0
    log "$ROLE $BUNDLE: as pushed, but not in force on this machine:"
    while read -r path; do log "  $path"; done <"$INCOMING/paths"
    settle_list_old_trees
    sed 's/^/unapplied /' "$INCOMING/paths" >"$INCOMING/changes"
    settle_step judge_all
    [ -n "$STEP_FAILED" ] || settle_step running_apply
    # shellcheck disable=SC2034 # for push.sh
    ENDED='in force again'
    if [ "$STEP_FAILED" = "$GOES_ON" ]; then
        settle_complain "$ROLE $BUNDLE: the files are as pushed, but not in force yet:"
        settle_say_reason
    elif [ -n "$STEP_FAILED" ]; then
        settle_complain "$ROLE $BUNDLE: the files are as pushed, but this machine does not serve with them:"
        settle_say_reason
    fi
}

running_unapplied_into() { list_unapplied | sort -u >"$1"; }
