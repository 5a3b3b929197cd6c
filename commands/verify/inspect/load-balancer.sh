#!/bin/sh
# The additional sections of inspect.sh for a load balancer.
set -eu

query_socket() { perl -e "$ASK_PL_SOURCE" -- "$@" 2>/dev/null; }

# Counts the VRRP advertisements that the firewall dropped. A host that tries to take the VIPs sends several per second.
count_dropped_adverts() {
    nft list chain inet ha_cluster input 2>/dev/null | awk '/vrrp.* counter .*drop/ { sub(/.*packets /, ""); count += $1 } END { print count + 0 }'
}

take_initial_readings() { count_dropped_adverts >"$WORK/dropped"; }

list_role_pids() { query_socket unix /run/haproxy/admin.sock 'show info' 2 | sed -n 's/^Pid: //p'; }

print_role_sections() {
    local networkd_folders
    echo @dropped
    echo "$(cat "$WORK/dropped") $(count_dropped_adverts)"
    echo @worker
    list_role_pids
    echo @listeners
    # iproute2 4.3 (Ubuntu 16.04) has no -H, and writes IPv6 addresses without brackets.
    ss -ltnp | awk 'NR > 1 {
        endpoint = $4
        if (endpoint ~ /:.*:/ && endpoint !~ /^\[/) { sub(/:[^:]*$/, "]&", endpoint); endpoint = "[" endpoint }
        name = $0; sub(/^.*users:\(\("/, "", name); sub(/".*/, "", name); print endpoint, name
    }'
    echo @backends
    query_socket unix /run/haproxy/admin.sock 'show stat' 3 | status_lines || :
    echo @drained
    cat "$STATE/drained" 2>/dev/null || :
    echo @maintenance
    cat "$STATE/service-maintenance" 2>/dev/null || :
    if [ -e /etc/ha-cluster/acme-certificates ]; then
        echo @acme
        timeout 20 /opt/ha-cluster/acme.sh status 2>/dev/null </dev/null || echo 'acme unusable 0 - the command "acme.sh status" failed or timed out'
    fi
    echo @strays
    # Find VIPs in the static network configuration, which would make them active on two servers at once.
    cut -d ' ' -f 2 /etc/ha-cluster/vips 2>/dev/null | cut -d / -f 1 >"$WORK/vips" || :
    # Files for netplan and systemd-networkd have no effect once boot-network.sh has disabled networkd.
    networkd_folders='/etc/netplan /etc/systemd/network'
    [ ! -e "$STATE/networkd" ] || networkd_folders=
    # shellcheck disable=SC2086 # one word per folder
    [ ! -s "$WORK/vips" ] || grep -rHnwF -f "$WORK/vips" /etc/network $networkd_folders 2>/dev/null || :
    echo @sysctlfiles
    grep -Hsn 'ip_nonlocal_bind *= *1' /etc/sysctl.conf /etc/sysctl.d/* /run/sysctl.d/* /usr/lib/sysctl.d/* || :
}
