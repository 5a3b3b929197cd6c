#!/bin/sh
# A keepalived vrrp_script with a positive weight. Exits with 0 while this server is master, so that it stays master
# when a load balancer with a higher base priority returns. notify.sh maintains the marker.
[ -e /run/ha-cluster/master ]
