#!/bin/sh
# Rolls back a push that was interrupted by a power loss. ha-cluster-recover.service runs this at boot, before the
# network and the daemons start.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/files.sh"
. "$HERE/boot-network.sh"
. "$HERE/haproxy.sh"
. "$HERE/haproxy-state.sh"

[ ! -e "$JOURNAL" ] || files_restore_previous "$(head -n 1 "$JOURNAL")"
[ ! -e "$HAPROXY_STATE_FILE" ] || haproxy_reset_server_state
[ -e "$JOURNAL" ] || exit 0
systemctl daemon-reload
if [ -e "$NETWORKD_MARKER" ] && ! is_managed_file "$INTERFACES"; then reenable_networkd; fi
# No reload is needed, unlike in a rollback during a push: the daemons have yet to start, and read the restored files.
files_remove_push_journal
log "rolled back an interrupted push: the previous files are restored"
