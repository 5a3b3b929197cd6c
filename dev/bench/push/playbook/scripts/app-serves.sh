#!/bin/sh
# shellcheck disable=SC1091,SC2153 # the sourced files exist only on the server
set -eu
. /etc/ha-cluster/app.env
attempts_left=200
until curl --silent --fail --output /dev/null --max-time 3 "http://$LISTEN_ADDRESS:$LISTEN_PORT/healthz"; do
    attempts_left=$((attempts_left - 1))
    [ "$attempts_left" -gt 0 ] || exit 1
    sleep 0.1
done
