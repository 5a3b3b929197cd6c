#!/bin/sh
# release-host.sh: takes a dedicated host out of its cluster for good. Runs as root. Safe to rerun.
#
# Nothing deletes the host, so its daemons must not start again: a load balancer would take the VIPs. The secrets are
# deleted. The data, the addresses, the firewall and the SSH logins stay.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

list_managed_paths() { cat "$STATE/owned/$1" 2>/dev/null || :; }

# call_hook_of_installed_roles HOOK: a database host has the scripts of two roles.
call_hook_of_installed_roles() {
    local script
    for script in "$HERE"/role-*.sh; do
        ROLE=$(basename "$script" .sh | cut -d - -f 2-)
        call_role_hook "$1"
    done
}

# Prints the role's daemons, the units that ha-cluster installed, and those whose settings it overrides.
list_units() {
    [ -z "$(list_managed_paths files)" ] || call_hook_of_installed_roles daemons | grep -v '[*]' | sed 's/$/.service/'
    list_managed_paths files | sed -n 's,^/etc/systemd/system/\([^/@]*\.\(service\|socket\|timer\|path\)\)\(\.d/.*\)\?$,\1,p' |
        grep -vE '^(ssh|systemd-.*|networking|nftables|apt-.*|unattended-upgrades|logrotate)\.' || :
}

# A condition also stops a unit that another one requires, or that a package update enables again.
disable_units() {
    local unit
    for unit in $units; do
        mkdir -p "/etc/systemd/system/$unit.d"
        printf '[Unit]\nConditionPathExists=!%s\n' "$STATE/released" >"/etc/systemd/system/$unit.d/released.conf"
        chmod -R a+rX "/etc/systemd/system/$unit.d/released.conf" "/etc/systemd/system/$unit.d"
    done
    : >"$STATE/released"
    sync
    systemctl daemon-reload
    call_hook_of_installed_roles prepare_last_stop
    # shellcheck disable=SC2086 # one word per unit; fails if one of them is not installed
    systemctl stop $units 2>/dev/null || :
    for unit in $units; do
        ! systemctl -q is-active "$unit" || fail "$unit is still running on $(uname -n). Stop it, then run the command again."
    done
}

delete_secrets() {
    { list_managed_paths secrets && { cat "$OBSOLETE_SECRETS" 2>/dev/null || :; }; } | xargs -r rm -f
    rm -rf "$STATE/previous" "$STATE/refused" "$STATE/interrupted" "$INCOMING"
    rm -f /etc/haproxy/certs/* # includes the keys that ACME generated
}

mkdir -p "$STATE"
lock_server
units=$(list_units | sort -u)
disable_units
delete_secrets
log "$(uname -n) was released: its daemons are disabled, its secrets are deleted, and its data is kept"
rm -rf "$HERE" "$HERE.new" "$HERE.former"
# The host key is the cluster's too. It goes last, because the Pulumi program cannot log in again afterwards.
rm -f /etc/ssh/ssh_host_*
(umask 022 && ssh-keygen -A >/dev/null)
systemctl try-reload-or-restart ssh
