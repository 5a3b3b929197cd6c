#!/bin/sh
# Permits this server to bootstrap an empty store once.
# The first deployment of a store runs this on one server, and all other servers join that one.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

if is_managed_file "$STORE_FACTS"; then
    log "this server has already been a member of a store and will not bootstrap a new one"
    exit 0
fi
mkdir -p "$STATE"
: >"$STORE_BOOTSTRAP_PERMIT"
log "this server may bootstrap its store once"
