#!/bin/sh
# Lets this machine found the cluster of databases, once. The first build of a stack runs it on one machine; all others join.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"

if [ -e $PG_DATA/PG_VERSION ]; then
    log "this machine has been in a cluster, and founds no other"
    exit 0
fi
mkdir -p "$STATE"
: >"$PG_MAY_FOUND"
sync "$PG_MAY_FOUND"
log "this machine may found the cluster of databases, once"
