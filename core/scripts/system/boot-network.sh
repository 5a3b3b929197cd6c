#!/bin/sh
# Who sets the network up at the next boot: ifupdown, by /etc/network/interfaces, on every machine that a bundle brings it to.
# Debian's images for clouds have had cloud-init write it for netplan and systemd-networkd since release 12, and for ifupdown
# before. Sourced by roles.sh.
set -eu

INTERFACES=/etc/network/interfaces
CLOUD_INIT_INTERFACES=/etc/network/interfaces.d/50-cloud-init
CLOUD_INIT_SETTING=/etc/cloud/cloud.cfg.d/99-ha-cluster-network.cfg

RESOLV=/etc/resolv.conf
RESOLVED=/run/systemd/resolve/resolv.conf # what systemd-resolved asks, among others by what networkd has told it

NETWORKD='systemd-networkd.socket systemd-networkd.service systemd-networkd-wait-online.service'
NETWORKD_MARK=$STATE/networkd # exists where it was in charge before us; with the name servers that it knew
NETWORKD_DROPIN=/run/systemd/system/systemd-networkd.service.d/ha-cluster.conf

# take_boot_over LIST TREE: adds to a bundle that brings /etc/network/interfaces what else that takes.
take_boot_over() {
    file_listed $INTERFACES "$1" || return 0
    # cloud-init's file for the same interfaces would make ifup fail, and cloud-init would write it anew.
    if [ -d "${CLOUD_INIT_SETTING%/*}" ]; then
        mkdir -p "$2${CLOUD_INIT_SETTING%/*}"
        printf '# ha-cluster renders %s\nnetwork: {config: disabled}\n' $INTERFACES >"$2$CLOUD_INIT_SETTING"
        echo "0644 root:root $CLOUD_INIT_SETTING" >>"$1"
    fi
    if ! file_listed $RESOLV "$1" && name_servers >"$INCOMING/name-servers"; then
        mv "$INCOMING/name-servers" "$2$RESOLV"
        echo "0644 root:root $RESOLV" >>"$1"
    fi
}

# name_servers: those that would be gone with networkd; 1 when there are none.
name_servers() {
    local from
    from=$RESOLV
    if ! file_owned $RESOLV; then
        case $(readlink $RESOLV) in */systemd/resolve/*) from=$RESOLVED ;; *) return 1 ;; esac
    fi
    # After a push that was taken back nobody has told systemd-resolved of any since the last boot.
    name_servers_in "$from" || name_servers_in "$NETWORKD_MARK"
}

name_servers_in() { awk '/^nameserver / && !seen[$2]++ { print; any = 1 } END { exit !any }' "$1" 2>/dev/null; }

network_knows_name_server() {
    local from
    from=$RESOLV
    [ ! -e $RESOLVED ] || from=$RESOLVED
    grep -qs '^nameserver ' "$from"
}

# list_boot_changes LIST: in the form of files_list_changes.
list_boot_changes() {
    if file_listed $INTERFACES "$1" && file_exists $CLOUD_INIT_INTERFACES; then
        echo "removed $CLOUD_INIT_INTERFACES"
    fi
}

networkd_in_charge() { systemctl -q is-active systemd-networkd || systemctl -q is-enabled systemd-networkd 2>/dev/null; }

# others_set_network_up: whether the next boot would have the network from somebody else.
others_set_network_up() { file_owned $INTERFACES && networkd_in_charge; }

# On hosts that somebody else built the network is theirs. Secrets come also where an archive is away.
boot_network_packages() { [ "${BUNDLE-}" = secrets ] || has_originals || echo ifupdown; }

# boot_validate_name_servers: what answered names before must not give way to what answers nothing.
boot_validate_name_servers() {
    validate_in_view $RESOLV || return 0
    ! wait_for 6 any_answers "$VIEW$RESOLV" '[0-9]*' || return 0
    ! any_answers $RESOLV '[03]' || fail "none of the name servers in the stack file answers this machine, and one that it has does:
$(sed 's/^/    /' "$VIEW$RESOLV")"
}

# any_answers FILE CODES: whether a name server in FILE answers with such a code; 0 and 3 are of those that know (RFC 1035, 4.1.1).
any_answers() {
    local server code
    sed -n 's/^nameserver //p' "$1" >"$INCOMING/asked"
    while read -r server; do
        code=$("$HERE/ask.sh" dns "$server" 2) || continue
        # shellcheck disable=SC2254 # a pattern on purpose
        case $code in $2) return 0 ;; esac
    done <"$INCOMING/asked"
    return 1
}

# boot_network_apply: before addresses are set, which have an end where DHCP gave them. By files alone: a push of secrets sets none.
boot_network_apply() {
    if ! file_owned $INTERFACES; then
        if [ -e "$NETWORKD_MARK" ]; then give_network_back; fi
    elif [ "$BUNDLE" = files ]; then
        keep_running_at_boot networking
        if networkd_in_charge; then retire_networkd; fi
    fi
}

# retire_networkd: whenever it starts, with an update of systemd, say, it drops VIPs and routes that it has not set. Asked to end it
# would give back the addresses that DHCP gave it, and with them this push's connection: it is not asked.
retire_networkd() {
    name_servers_in $RESOLV >"$NETWORKD_MARK" || :
    mkdir -p "${NETWORKD_DROPIN%/*}"
    printf '[Service]\nKillSignal=SIGKILL\n' >$NETWORKD_DROPIN
    systemctl daemon-reload
    # shellcheck disable=SC2086 # one word per unit
    systemctl stop $NETWORKD
    rm -r "${NETWORKD_DROPIN%/*}"
    # shellcheck disable=SC2086
    systemctl -q mask $NETWORKD
    systemctl reset-failed systemd-networkd 2>/dev/null || :
    log "network at boot: /etc/network/interfaces, no longer systemd-networkd"
}

# boot_as_before: after files have returned. Without ours a reboot from now on would find nobody who sets the network up.
boot_as_before() {
    # shellcheck disable=SC2086 # one word per unit
    [ ! -e "$NETWORKD_MARK" ] || file_owned $INTERFACES || systemctl -q unmask $NETWORKD
}

# give_network_back: and what others had set, which it drops.
give_network_back() {
    local interface address gateway
    # The one that was killed still says that all is configured.
    rm -f /run/systemd/netif/links/*
    return_networkd
    wait_for 20 networkd_settled || :
    while read -r interface address gateway; do
        if [ "$address" != via ]; then
            ip addr add "$address" dev "$interface" 2>/dev/null || :
        elif ! ip route show default dev "$interface" | grep -qF "via $gateway "; then
            ip route add default via "$gateway" dev "$interface" 2>/dev/null || :
        fi
    done <"$FOUND"
}

networkd_settled() {
    local links
    links=$(networkctl --no-legend 2>/dev/null) && echo "$links" | grep -qE ' configured *$' &&
        ! echo "$links" | grep -qE ' (pending|initialized|configuring) *$'
}

# return_networkd: also at a boot that finds a first push cut.
return_networkd() {
    # shellcheck disable=SC2086 # one word per unit
    systemctl -q unmask $NETWORKD
    systemctl start --no-block systemd-networkd
    rm "$NETWORKD_MARK"
}
