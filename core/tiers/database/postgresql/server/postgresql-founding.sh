#!/bin/sh
# Permits this server to bootstrap the PostgreSQL cluster once.
# The first deployment of a stack runs this on one server, and all other servers join that one.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"

if [ -e $PG_DATA/PG_VERSION ]; then
    log "this server already has PostgreSQL data and will not bootstrap a new cluster"
    exit 0
fi
mkdir -p "$STATE"
: >"$PG_BOOTSTRAP_PERMIT"
sync "$PG_BOOTSTRAP_PERMIT"
log "this server may bootstrap the database cluster once"
