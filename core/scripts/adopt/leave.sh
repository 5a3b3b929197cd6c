#!/bin/sh
# leave.sh: gives a host back to whoever built it, as it was. Runs as root, and may run again after a failure.
#
# Others take over what it does; the old files return with mode and owner, and it does again what it did; then everything of
# ours goes.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

finish() {
    local code=$?
    call_role_hook post_push
    rm -rf "$INCOMING"
    exit $code
}

mkdir -p "$STATE"
lock_server
mkdir -p "$INCOMING"
if has_originals; then
    ROLE=$(originals_role_in "$ORIGINAL/facts")
    trap finish EXIT
    call_role_hook pre_release
    restore_originals
    call_role_hook restore_original_state
    log "given back: $(wc -l <"$ORIGINAL/kept") paths are as they were"
fi
trap - EXIT
home=$(getent passwd "${SUDO_USER:-root}" | cut -d : -f 6)
rm -rf /run/ha-cluster "$STATE" "$home/.ha-cluster-scripts" "$home/.ha-cluster-release"
rm -rf "$HERE" "$HERE.new" "$HERE.former"
