#!/bin/sh
# What inspect.sh sees of a load balancer alone.
set -eu

ask() { perl -e "$ASK" -- "$@" 2>/dev/null; }

# Adverts that the firewall has dropped. Whoever means to take the VIPs sends several a second.
dropped_adverts() {
    nft list chain inet ha_cluster input 2>/dev/null | awk '/vrrp.* counter .*drop/ { sub(/.*packets /, ""); count += $1 } END { print count + 0 }'
}

role_begins() { dropped_adverts >"$WORK/dropped"; }

role_processes() { ask unix /run/haproxy/admin.sock 'show info' 2 | sed -n 's/^Pid: //p'; }

role_sections() {
    local others
    echo @dropped
    echo "$(cat "$WORK/dropped") $(dropped_adverts)"
    echo @worker
    role_processes
    echo @listeners
    # iproute2 4.3 (Ubuntu 16.04) has no -H, and writes IPv6 addresses without brackets.
    ss -ltnp | awk 'NR > 1 {
        place = $4
        if (place ~ /:.*:/ && place !~ /^\[/) { sub(/:[^:]*$/, "]&", place); place = "[" place }
        name = $0; sub(/^.*users:\(\("/, "", name); sub(/".*/, "", name); print place, name
    }'
    echo @backends
    ask unix /run/haproxy/admin.sock 'show stat' 3 | status_lines || :
    echo @drained
    cat "$STATE/drained" 2>/dev/null || :
    echo @strays
    # Whoever configures a VIP in the operating system makes it answer on two machines.
    cut -d ' ' -f 2 /etc/ha-cluster/vips 2>/dev/null | cut -d / -f 1 >"$WORK/vips" || :
    # netplan's files mean nothing any more where its daemon has no say: boot-network.sh.
    others='/etc/netplan /etc/systemd/network'
    [ ! -e "$STATE/networkd" ] || others=
    # shellcheck disable=SC2086 # one word per folder
    [ ! -s "$WORK/vips" ] || grep -rHnwF -f "$WORK/vips" /etc/network $others 2>/dev/null || :
    echo @sysctlfiles
    grep -Hsn 'ip_nonlocal_bind *= *1' /etc/sysctl.conf /etc/sysctl.d/* /run/sysctl.d/* /usr/lib/sysctl.d/* || :
}
