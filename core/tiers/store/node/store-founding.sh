#!/bin/sh
# Lets this machine begin its store without data, once. The first build of a store runs it on one machine; all others join.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

if file_owned "$STORE_FACTS"; then
    log "this machine has been in a store, and founds no other"
    exit 0
fi
mkdir -p "$STATE"
: >"$STORE_MAY_FOUND"
log "this machine may found its store, once"
