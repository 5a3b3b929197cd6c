#!/bin/sh
# claim-host.sh: prepares a dedicated host for its first push. Runs as root. Safe to rerun.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

# The first push replaces the operator's network configuration, which may set an MTU.
keep_mtus() {
    local interface mtu hook
    for interface in $(ip -4 -o addr show scope global | awk '{ print $2 }' | sort -u); do
        mtu=$(cat "/sys/class/net/$interface/mtu")
        hook=/etc/network/if-pre-up.d/ha-cluster-mtu-$interface
        [ "$mtu" != 1500 ] || continue
        mkdir -p "${hook%/*}"
        cat >"$hook" <<END
#!/bin/sh
[ "\$IFACE" != $interface ] || ip link set $interface mtu $mtu || :
END
        chmod 755 "$hook"
    done
}

mkdir -p "$STATE"
chmod 0700 "$STATE"
[ -e "$STATE/dedicated" ] || keep_mtus
: >"$STATE/dedicated"
