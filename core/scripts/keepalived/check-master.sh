#!/bin/sh
# A keepalived vrrp_script with a positive weight. Exits with 0 while this server is master, so that it stays master
# when a load balancer with a higher base priority returns. notify.sh creates and removes the file tested below.
[ -e /run/ha-cluster/master ]
