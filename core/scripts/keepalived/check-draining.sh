#!/bin/sh
# For keepalived's vrrp_script: 1 while this machine drains without the VIPs, so that they go to another one if there is any: connections
# that were relayed meanwhile would not outlive their return (drain.sh).
[ ! -e /run/ha-cluster/draining ] || [ -e /run/ha-cluster/master ]
