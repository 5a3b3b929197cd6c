#!/bin/sh
# A keepalived vrrp_script. Exits with 0 if the local HAProxy responds within a second.
#
# Connecting is not enough, because the kernel accepts connections even if HAProxy is stopped (SIGSTOP) or hung.
# Backends are deliberately not checked. All load balancers share them, so moving the VIPs after a backend failure would
# only break connections (openshift/machine-config-operator PR 3339).
set -eu
query_haproxy() { exec "${0%/*}/ask.sh" unix /run/haproxy/admin.sock 'show info' 1 2>/dev/null; }
code=0
answer=$(query_haproxy) || code=$?
# Retry once, because a reload may be passing the socket to a new worker. A timeout is not retried.
if [ $code -eq 1 ]; then answer=$(query_haproxy); fi
case $answer in *'Pid: '*) ;; *) exit 1 ;; esac
