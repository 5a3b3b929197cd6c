#!/bin/sh
# Takes this server out of service before it is stopped or decommissioned. Checks that the remaining servers can keep
# the service up, hands the work over to them, and stops serving. A push or a reboot returns the server to service.
#
# Usage: farewell.sh ROLE (the file name is stored in the Pulumi state, so it must not change)
#
#   ROLE  load-balancer, database, witness, store, storage, app-server or host; see roles.sh
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

# EXIT trap. If this script fails or is interrupted, the server will not be stopped, so it must return to service.
resume_service_on_failure() {
    local code=$?
    [ $code -ne 0 ] || return 0
    call_role_hook resume_service
    rm -f "$STOPPED"
    cancel_leaving_service
    monitoring_set_planned_stop 0
}

mkdir -p "$RUN" "$STATE"
if [ -z "${LOCK_IS_HELD-}" ]; then # patch.sh already holds the lock when it calls this script
    lock_server
fi
ROLE=${1-}
is_known_role || {
    echo "usage: farewell.sh ROLE" >&2
    exit 2
}
rm -f "$STOPPED"
trap resume_service_on_failure EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
monitoring_set_planned_stop 1
call_role_hook leave_service
[ -n "${LOCK_IS_HELD-}" ] || monitoring_wait_for_scrape # patch.sh waits only if it reboots
log "$ROLE: out of service and safe to stop"
