#!/bin/sh
# facts.sh INTERFACE...: prints facts about an existing host, which need not have ha-cluster's scripts.
#
# Prints one "KEY VALUE" line each, and omits those that cannot be determined. Leaves the host unchanged.
set -u

interfaces=$*

# print_fact KEY VALUE...: prints one "KEY VALUE" line, or nothing if VALUE is empty.
print_fact() { [ -z "${2-}" ] || echo "$*"; }

if [ -r /etc/os-release ]; then
    # shellcheck source=/dev/null
    print_fact release "$(. /etc/os-release && echo "$ID-$VERSION_ID")"
fi
print_fact clock "$(date +%s.%N)"
for tool in systemctl ss ip perl python3 openssl; do
    command -v $tool >/dev/null || print_fact missing $tool
done
grep -qsiE '^[[:space:]]*Subsystem[[:space:]]+sftp[[:space:]]' /etc/ssh/sshd_config /etc/ssh/sshd_config.d/*.conf || print_fact missing sftp
for path in / /etc /var /tmp; do
    # Also create a test file, because POSIX df does not report whether the inodes are exhausted.
    print_fact free $path "$(df -Pk $path | awk 'NR == 2 { print int($4 / 1024) }')"
    test_file=$path/.ha-cluster-preflight.$$
    if { : >"$test_file"; } 2>/dev/null; then rm -f "$test_file"; else print_fact read-only $path; fi
done
for interface in $interfaces; do
    if [ -e "/sys/class/net/$interface" ] || ip link show dev "$interface" >/dev/null 2>&1; then
        ip -o addr show dev "$interface" | awk -v name="$interface" '{ print "address", name, $4 }'
        conf=/proc/sys/net/ipv6/conf/$interface
        # accept_ra=1 accepts router advertisements only if forwarding is off; 2 always does (ip-sysctl.txt).
        case "$(cat "$conf/accept_ra" "$conf/forwarding" 2>/dev/null | paste -s -d ' ')" in
        '1 0' | '2 '*) print_fact obeys-routers "$interface" ;;
        esac
        [ -z "$(ip -6 route show default dev "$interface" proto ra)" ] || print_fact route-by-router "$interface"
        print_fact mtu "$interface" "$(ip -o link show dev "$interface" | grep -o -E 'mtu [0-9]+' | cut -d ' ' -f 2)"
    else
        print_fact no-interface "$interface"
    fi
done
# awk skips the header line, because ss in iproute2 4.3 (Ubuntu 16.04) has no -H.
ss -ltnp 2>/dev/null | awk 'NR > 1 { print "listener", $4, match($0, /users:\(\("[^"]+/) ? substr($0, RSTART + 9, RLENGTH - 9) : "?" }'
ss -6 -ltunp 2>/dev/null | awk 'sub(/^(\*|::|\[::\]):/, "", $5) { print "ipv6-wildcard", $5 "/" $1, (split($0, quoted, "\"") > 1 ? quoted[2] : "?") }'
! command -v ifup >/dev/null ||
    ! grep -q -s -E '^[[:space:]]*source(-directory)?[[:space:]]+/etc/network/interfaces\.d' /etc/network/interfaces ||
    print_fact sources-interfaces yes
print_fact nonlocal-bind "$(cat /proc/sys/net/ipv4/ip_nonlocal_bind)"
print_fact ipv6-disabled "$(cat /proc/sys/net/ipv6/conf/all/disable_ipv6 2>/dev/null || echo 1)"
[ ! -e /var/lib/ha-cluster/original/complete ] || print_fact adopted yes
for path in /srv/app /etc/systemd/system/app.service; do [ ! -e $path ] || print_fact taken $path; done
for path in /var/cache/*; do print_fact cache "$path"; done
# The caller prepends core/tiers/balancer/server/timeouts.sh, which defines longest_timeouts.
if [ -r /etc/haproxy/haproxy.cfg ]; then longest_timeouts </etc/haproxy/haproxy.cfg | sed 's/^/timeout /'; fi
# Report the daemons that unattended-upgrades could restart on all hosts within the same hour.
if [ "$(dpkg-query -W -f='${Status}' unattended-upgrades 2>/dev/null)" = 'install ok installed' ]; then
    for daemon in keepalived haproxy; do
        apt-config dump 2>/dev/null | grep -q "^Unattended-Upgrade::Package-Blacklist:: .*$daemon" || print_fact unattended $daemon
    done
fi
