#!/bin/sh
# Bootstraps an application group by allowing this server to start with the sample application. It runs once, on one
# server, in the group's first deployment. All other servers, including recreated ones, copy the release from a peer.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/files.sh"
. "$HERE/take-release.sh"

if release_is_linked; then
    log "this server already has a release, and does not need the sample application"
    exit 0
fi
mkdir -p "$STATE"
chmod 0700 "$STATE"
: >"$SAMPLE_ALLOWED_MARKER"
sync "$SAMPLE_ALLOWED_MARKER"
log "the sample application is allowed on this server, because its group is being deployed for the first time"
