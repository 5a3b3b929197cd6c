#!/bin/sh
# A keepalived vrrp_script. Exits with 1 while this server is draining after a handover, so that another load balancer
# is preferred. Relayed connections would break if the VIPs returned here (see drain.sh).
[ ! -e /run/ha-cluster/draining ] || [ -e /run/ha-cluster/master ]
