#!/bin/sh
# farewell.sh ROLE: before this machine is stopped, or goes for good: the others are asked whether they can do without it,
# take over what it does, and then it stops serving. A push, or a boot, has it serve again.
#
#   ROLE  load-balancer, database, witness, store or app-server; see roles.sh
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

# Whatever stops it on the way: nobody will stop this machine now, so it serves again.
stays() {
    local code=$?
    [ $code -ne 0 ] || return 0
    call_role_hook resume_service
    rm -f "$STOPPED"
    cancel_leaving
}

mkdir -p "$RUN" "$STATE"
if [ -z "${LOCK_IS_HELD-}" ]; then # by patch.sh, whose part this is
    lock_server
fi
ROLE=${1-}
is_role || {
    echo "usage: farewell.sh ROLE" >&2
    exit 2
}
rm -f "$STOPPED"
trap stays EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
call_role_hook leave_service
log "$ROLE: serves no more, and may be stopped"
