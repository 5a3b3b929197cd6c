#!/bin/sh
# leave.sh: removes a pre-existing host from the cluster and restores its original state. Runs as root. Safe to rerun.
#
# Hands the host's traffic over to other servers, restores the original files (with mode and owner) and services, and
# then removes all of ha-cluster's scripts and state.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

clean_up_on_exit() {
    local code=$?
    call_role_hook post_push
    rm -rf "$INCOMING"
    exit $code
}

mkdir -p "$STATE"
lock_server
mkdir -p "$INCOMING"
if has_saved_original_files; then
    ROLE=$(originals_read_host_role "$ORIGINAL/facts")
    trap clean_up_on_exit EXIT
    call_role_hook before_host_release
    restore_original_files
    call_role_hook restore_original_state
    log "host released: restored $(wc -l <"$ORIGINAL/kept") paths to their original state"
fi
trap - EXIT
home=$(getent passwd "${SUDO_USER:-root}" | cut -d : -f 6)
rm -rf /run/ha-cluster "$STATE" "$home/.ha-cluster-scripts" "$home/.ha-cluster-release"
rm -rf "$HERE" "$HERE.new" "$HERE.former"
