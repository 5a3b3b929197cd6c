#!/bin/sh
# Keeps the assets of the old and the new release available on every server; see bridge-assets.py. Sourced by
# role-app-server.sh.
set -eu

ASSET_FOLDERS_FILE=/etc/ha-cluster/asset-folders # one path per line, relative to the release; absent if there are none

assets_packages() { [ ! -e "$INCOMING/files$ASSET_FOLDERS_FILE" ] || echo python3; }

# Call this after a release has passed its checks, and before it gets requests. A failure doesn't stop the release.
assets_exchange_with_peers() {
    local previous
    [ -e $ASSET_FOLDERS_FILE ] && [ "$(readlink "$CURRENT_LINK")" != "$SAMPLE_RELEASE" ] || return 0
    previous=$(cat "$ROLLBACK_RELEASE_FILE" 2>/dev/null) || :
    # If the whole release has only just become public, the previous one may hold sources.
    ! { grep -qxF . $ASSET_FOLDERS_FILE && file_changed /etc/ha-cluster/entry-point; } || previous=
    python3 "$HERE/bridge-assets.py" exchange "$RELEASE_PORT" ${previous:+"$APP_ROOT/$previous"} 2>"$INCOMING/why" ||
        log "warning: some assets may return 404 during this rollout, because they could not be copied: $(tail -n 1 "$INCOMING/why")"
}
