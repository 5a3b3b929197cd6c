#!/bin/sh
# What a machine is like that ha-cluster has never seen: facts.sh INTERFACE…
#
# One fact per line, a key and its value. Reads only; what a fact needs and is not there leaves the fact out.
set -u

interfaces=$*

# fact KEY VALUE…: nothing when VALUE is empty.
fact() { [ -z "${2-}" ] || echo "$*"; }

if [ -r /etc/os-release ]; then
    # shellcheck source=/dev/null
    fact release "$(. /etc/os-release && echo "$ID-$VERSION_ID")"
fi
fact clock "$(date +%s.%N)"
for tool in systemctl ss ip perl python3 openssl; do
    command -v $tool >/dev/null || fact missing $tool
done
grep -qsiE '^[[:space:]]*Subsystem[[:space:]]+sftp[[:space:]]' /etc/ssh/sshd_config /etc/ssh/sshd_config.d/*.conf || fact missing sftp
for place in / /etc /var /tmp; do
    # Inodes run out as well: POSIX df has no word for them, a file does.
    fact free $place "$(df -Pk $place | awk 'NR == 2 { print int($4 / 1024) }')"
    trial=$place/.ha-cluster-preflight.$$
    if { : >"$trial"; } 2>/dev/null; then rm -f "$trial"; else fact read-only $place; fi
done
for interface in $interfaces; do
    if [ -e "/sys/class/net/$interface" ] || ip link show dev "$interface" >/dev/null 2>&1; then
        ip -o addr show dev "$interface" | awk -v name="$interface" '{ print "address", name, $4 }'
        conf=/proc/sys/net/ipv6/conf/$interface
        # ip-sysctl.txt: 1 counts where nothing is forwarded, 2 always.
        case "$(cat "$conf/accept_ra" "$conf/forwarding" 2>/dev/null | paste -s -d ' ')" in
        '1 0' | '2 '*) fact obeys-routers "$interface" ;;
        esac
        [ -z "$(ip -6 route show default dev "$interface" proto ra)" ] || fact route-by-router "$interface"
        fact mtu "$interface" "$(ip -o link show dev "$interface" | grep -o -E 'mtu [0-9]+' | cut -d ' ' -f 2)"
    else
        fact no-interface "$interface"
    fi
done
# Without -H, which iproute2 4.3 (Ubuntu 16.04) does not have.
ss -ltnp 2>/dev/null | awk 'NR > 1 { print "listener", $4, match($0, /users:\(\("[^"]+/) ? substr($0, RSTART + 9, RLENGTH - 9) : "?" }'
! command -v ifup >/dev/null ||
    ! grep -q -s -E '^[[:space:]]*source(-directory)?[[:space:]]+/etc/network/interfaces\.d' /etc/network/interfaces ||
    fact sources-interfaces yes
fact nonlocal-bind "$(cat /proc/sys/net/ipv4/ip_nonlocal_bind)"
fact ipv6-disabled "$(cat /proc/sys/net/ipv6/conf/all/disable_ipv6 2>/dev/null || echo 1)"
[ ! -e /var/lib/ha-cluster/original/complete ] || fact adopted yes
for place in /srv/app /etc/systemd/system/app.service; do [ ! -e $place ] || fact taken $place; done
for place in /var/cache/*; do fact cache "$place"; done
# By the function of node/balancer/timeouts.sh, which comes before this text.
if [ -r /etc/haproxy/haproxy.cfg ]; then longest_timeouts </etc/haproxy/haproxy.cfg | sed 's/^/timeout /'; fi
# Whether it may restart them on all hosts in the same hour.
if [ "$(dpkg-query -W -f='${Status}' unattended-upgrades 2>/dev/null)" = 'install ok installed' ]; then
    for daemon in keepalived haproxy; do
        apt-config dump 2>/dev/null | grep -q "^Unattended-Upgrade::Package-Blacklist:: .*$daemon" || fact unattended $daemon
    done
fi
