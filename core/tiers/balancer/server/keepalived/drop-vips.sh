#!/bin/sh
# Removes all VIPs while keepalived is not running. It is the ExecStartPre and ExecStopPost of keepalived.service.
#
# A killed keepalived leaves its VIPs behind. Two servers would then respond on them, and a restarted keepalived would
# treat them as its own. /etc/ha-cluster/vips has lines "INTERFACE ADDRESS/LENGTH".
set -eu
mkdir -p /run/ha-cluster # keepalived ignores a tracked file whose directory is missing when it starts
rm -f /run/ha-cluster/master /run/ha-cluster/group-*
[ -e /etc/ha-cluster/vips ] || exit 0
while read -r interface address; do
    ip addr del "$address" dev "$interface" 2>/dev/null || :
done </etc/ha-cluster/vips
