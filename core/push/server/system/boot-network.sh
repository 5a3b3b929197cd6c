#!/bin/sh
# Makes ifupdown configure the network at boot, on every server where ha-cluster manages /etc/network/interfaces.
# In Debian's cloud images, cloud-init configures netplan and systemd-networkd since Debian 12, and ifupdown in earlier
# releases. Sourced by roles.sh.
set -eu

INTERFACES=/etc/network/interfaces
CLOUD_INIT_INTERFACES=/etc/network/interfaces.d/50-cloud-init
CLOUD_INIT_CONFIG=/etc/cloud/cloud.cfg.d/99-ha-cluster-network.cfg

RESOLV_CONF=/etc/resolv.conf
RESOLVED_UPSTREAMS=/run/systemd/resolve/resolv.conf # systemd-resolved's name servers, including those from networkd

NETWORKD_UNITS='systemd-networkd.socket systemd-networkd.service systemd-networkd-wait-online.service'
NETWORKD_MARKER=$STATE/networkd # exists if a push disabled networkd; contains the name servers in use at that time
NETWORKD_DROPIN=/run/systemd/system/systemd-networkd.service.d/ha-cluster.conf

# add_boot_network_files LIST TREE: if the new files include /etc/network/interfaces, adds the files that ifupdown
# needs.
add_boot_network_files() {
    is_file_in_list $INTERFACES "$1" || return 0
    # cloud-init's file for the same interfaces would make ifup fail, so stop cloud-init from recreating it.
    if [ -d "${CLOUD_INIT_CONFIG%/*}" ]; then
        mkdir -p "$2${CLOUD_INIT_CONFIG%/*}"
        printf '# ha-cluster renders %s\nnetwork: {config: disabled}\n' $INTERFACES >"$2$CLOUD_INIT_CONFIG"
        echo "0644 root:root $CLOUD_INIT_CONFIG" >>"$1"
    fi
    if ! is_file_in_list $RESOLV_CONF "$1" && list_name_servers_to_keep >"$INCOMING/name-servers"; then
        mv "$INCOMING/name-servers" "$2$RESOLV_CONF"
        echo "0644 root:root $RESOLV_CONF" >>"$1"
    fi
}

# Prints the name servers that would be lost when networkd is disabled. Returns 1 if there are none.
list_name_servers_to_keep() {
    local resolv_file
    resolv_file=$RESOLV_CONF
    if ! is_managed_file $RESOLV_CONF; then
        case $(readlink $RESOLV_CONF) in */systemd/resolve/*) resolv_file=$RESOLVED_UPSTREAMS ;; *) return 1 ;; esac
    fi
    # After a rolled-back push and a reboot, systemd-resolved has no name servers, so fall back to the saved list.
    read_name_servers "$resolv_file" || read_name_servers "$NETWORKD_MARKER"
}

read_name_servers() { awk '/^nameserver / && !seen[$2]++ { print; any = 1 } END { exit !any }' "$1" 2>/dev/null; }

network_has_name_server() {
    local resolv_file
    resolv_file=$RESOLV_CONF
    [ ! -e $RESOLVED_UPSTREAMS ] || resolv_file=$RESOLVED_UPSTREAMS
    grep -qs '^nameserver ' "$resolv_file"
}

# list_boot_network_file_changes LIST: lists cloud-init's interfaces file for removal, in the format of files_list_changes.
list_boot_network_file_changes() {
    if is_file_in_list $INTERFACES "$1" && file_exists $CLOUD_INIT_INTERFACES; then
        echo "removed $CLOUD_INIT_INTERFACES"
    fi
}

is_networkd_in_use() { systemctl -q is-active systemd-networkd || systemctl -q is-enabled systemd-networkd 2>/dev/null; }

# Whether systemd-networkd is active or enabled although ha-cluster manages the network with ifupdown.
has_competing_network_manager() { is_managed_file $INTERFACES && is_networkd_in_use; }

# Prints the packages to install. Adopted and compact hosts need none, because ha-cluster does not manage their network. A push of
# secrets needs none, because it must also work while the package mirror is unreachable.
boot_network_packages() { [ "${BUNDLE-}" = secrets ] || [ "${ROLE-}" = host ] || has_saved_original_files || echo ifupdown; }

# Refuses to replace working name servers with name servers that do not respond.
validate_boot_name_servers() {
    validate_has_staged_file $RESOLV_CONF || return 0
    ! wait_for 6 any_name_server_responds "$VIEW$RESOLV_CONF" '[0-9]*' || return 0
    ! any_name_server_responds $RESOLV_CONF '[03]' || fail "none of the name servers in the stack file responds to this server, but a current one does. Check \`nameservers\`:
$(sed 's/^/    /' "$VIEW$RESOLV_CONF")"
}

# any_name_server_responds FILE PATTERN: whether any name server in FILE responds with an RCODE that matches PATTERN.
# A working resolver returns 0 (no error) or 3 (no such name); see RFC 1035, section 4.1.1.
any_name_server_responds() {
    local server code
    sed -n 's/^nameserver //p' "$1" >"$INCOMING/asked"
    while read -r server; do
        code=$("$HERE/ask.sh" dns "$server" 2) || continue
        # shellcheck disable=SC2254 # glob matching is intended
        case $code in $2) return 0 ;; esac
    done <"$INCOMING/asked"
    return 1
}

# Switches between systemd-networkd and ifupdown. Must run before the addresses are set, which makes expiring DHCP
# addresses permanent. A push of secret files does not set addresses, and so never disables networkd.
select_boot_network_manager() {
    if ! is_managed_file $INTERFACES; then
        if [ -e "$NETWORKD_MARKER" ]; then roll_back_to_networkd; fi
    elif [ "$BUNDLE" = files ]; then
        keep_running_at_boot networking
        if is_networkd_in_use; then disable_networkd; fi
    fi
}

# Whenever networkd starts, for example after a systemd update, it removes the VIPs and routes that it did not add.
# It is stopped with SIGKILL, because a clean stop would release its DHCP addresses and break this push's connection.
disable_networkd() {
    read_name_servers $RESOLV_CONF >"$NETWORKD_MARKER" || :
    mkdir -p "${NETWORKD_DROPIN%/*}"
    printf '[Service]\nKillSignal=SIGKILL\n' >$NETWORKD_DROPIN
    systemctl daemon-reload
    # shellcheck disable=SC2086 # one word per unit
    systemctl stop $NETWORKD_UNITS
    rm -r "${NETWORKD_DROPIN%/*}"
    # shellcheck disable=SC2086
    systemctl -q mask $NETWORKD_UNITS
    # These files still report every link as configured. A rollback must not be the one to delete them: any service that
    # restarts can start networkd once it is unmasked, and systemd-resolved reads the name servers from its new files.
    rm -f /run/systemd/netif/links/*
    systemctl reset-failed systemd-networkd 2>/dev/null || :
    log "network at boot: now configured by /etc/network/interfaces, no longer by systemd-networkd"
}

# Runs after a rollback has restored the files. If that removed ha-cluster's /etc/network/interfaces, networkd must be
# unmasked, or the server would have no network after a reboot.
restore_boot_network() {
    # shellcheck disable=SC2086 # one word per unit
    [ ! -e "$NETWORKD_MARKER" ] || is_managed_file $INTERFACES || systemctl -q unmask $NETWORKD_UNITS
}

# Starts networkd again, and then re-adds the unmanaged addresses and routes that networkd removes when it starts.
roll_back_to_networkd() {
    local interface address gateway
    reenable_networkd
    wait_for 20 is_networkd_configured || :
    while read -r interface address gateway; do
        if [ "$address" != via ]; then
            ip addr add "$address" dev "$interface" 2>/dev/null || :
        elif ! ip route show default dev "$interface" | grep -qF "via $gateway "; then
            ip route add default via "$gateway" dev "$interface" 2>/dev/null || :
        fi
    done <"$PREEXISTING_NETWORK"
}

is_networkd_configured() {
    local links
    links=$(networkctl --no-legend 2>/dev/null) && echo "$links" | grep -qE ' configured *$' &&
        ! echo "$links" | grep -qE ' (pending|initialized|configuring) *$'
}

# Unmasks and starts networkd. Also runs at boot, after an interrupted first push.
reenable_networkd() {
    # shellcheck disable=SC2086 # one word per unit
    systemctl -q unmask $NETWORKD_UNITS
    systemctl start --no-block systemd-networkd
    rm "$NETWORKD_MARKER"
}
