#!/bin/sh
# For ha-cluster-recover.service, at boot before network and daemons start: takes back what a push left half done
# when the machine lost its power.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/files.sh"
. "$HERE/boot-network.sh"
. "$HERE/haproxy.sh"
. "$HERE/haproxy-state.sh"

[ ! -e "$JOURNAL" ] || files_restore_previous "$(head -n 1 "$JOURNAL")"
[ ! -e "$HAPROXY_SERVERS" ] || haproxy_forget_servers
[ -e "$JOURNAL" ] || exit 0
systemctl daemon-reload
if [ -e "$NETWORKD_MARK" ] && ! file_owned "$INTERFACES"; then return_networkd; fi
# Everything starts from these files now: unlike a push, which finds daemons that run on the others.
files_close_journal
log "a push did not come to its end: the files from before it are back"
