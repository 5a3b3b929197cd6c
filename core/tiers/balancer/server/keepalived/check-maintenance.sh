#!/bin/sh
# A keepalived vrrp_script. Exits with 1 while this server should hand over its VIPs. The maintenance file is created by
# a configuration push, or by an operator with `touch /run/ha-cluster/maintenance`.
#
# The script first starts the drain, and fails only once that is announced to the peers (see drain.sh), a second or two
# later. After five seconds it fails regardless of the drain.
set -eu
marker=/run/ha-cluster/maintenance
[ -e $marker ] || exit 0
if [ -e /run/ha-cluster/draining ] || [ ! -e /etc/ha-cluster/relay ]; then exit 1; fi
age=$(($(date +%s) - $(stat -c %Y $marker)))
if [ $age -lt 0 ] || [ $age -ge 5 ]; then exit 1; fi
systemctl start --no-block ha-cluster-drain
