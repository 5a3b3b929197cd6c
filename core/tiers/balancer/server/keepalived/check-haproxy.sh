#!/bin/sh
# Exits with 0 if the local HAProxy responds within a second. A drill runs it, and so does a keepalived that is too old
# for checker.pl.
#
# Connecting is not enough, because the kernel accepts connections even if HAProxy is stopped (SIGSTOP) or hung.
# Backends are not checked, because this script cannot tell whether the other load balancers share their failure.
set -eu
query_haproxy() { exec "${0%/*}/ask.sh" unix /run/haproxy/admin.sock 'show info' 1 2>/dev/null; }
code=0
answer=$(query_haproxy) || code=$?
# Retry once, because a reload may be passing the socket to a new worker. A timeout is not retried.
if [ $code -eq 1 ]; then answer=$(query_haproxy); fi
case $answer in *'Pid: '*) ;; *) exit 1 ;; esac
