#!/bin/sh
# A vrrp_script with a positive weight, for a keepalived that is too old to track this file itself. Exits with 0 while
# this server is master, so that it stays master when a load balancer with a higher base priority returns.
[ -e /run/ha-cluster/master ]
