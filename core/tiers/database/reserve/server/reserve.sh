#!/bin/sh
# Carries out the decisions of reserve-watch.pl on this node. ROOM and RESERVE are those of the fullest node, in MiB.
#
#   reserve.sh allow ROOM RESERVE    Undoes the next two, and nothing that an operator has set.
#   reserve.sh refuse ROOM RESERVE   Makes the database read-only for applications.
#   reserve.sh abort ROOM RESERVE    Also ends whatever is using up disk space, including a superuser's statements.
#   reserve.sh leave                 Stops this node, if its peers can do without it.
#   reserve.sh return                Starts it again.
#
# The first three are the hooks ENGINE_reserve_ACTION in reserve-ENGINE.sh. They exit with 3 if the database is stopped.
set -eu

HERE=${0%/*}
. "$HERE/common.sh"

# shellcheck disable=SC2034 # used by the engine scripts
RESERVE_STATE=/run/ha-cluster-reserve
ROLE=database

case $1 in
allow | refuse | abort)
    systemctl -q is-active "$SERVICE" || exit 3
    # shellcheck source=/dev/null
    . "$HERE/reserve-$ENGINE.sh"
    "${ENGINE}_reserve_$1" "$2" "$3"
    ;;
leave | return)
    . "$HERE/roles.sh"
    # Do not wait for another operation: the decision may be outdated by then.
    exec 9>"$STATE/lock"
    flock -n 9 || exit 1
    if [ "$1" = leave ]; then
        log "Only this server's disk is full. Stopping its database, so that the others can accept writes."
        LOCK_IS_HELD=yes "$HERE/farewell.sh" $ROLE
        monitoring_set_planned_stop 0
        # Any other farewell.sh empties this file, and then the node must not return by itself.
        echo 'disk full' >"$STOPPED"
    elif [ -s "$STOPPED" ]; then
        call_role_hook resume_service
        rm "$STOPPED"
        cancel_leaving_service
        log "Started the database again."
    fi
    ;;
*) fail "usage: reserve.sh allow|refuse|abort ROOM RESERVE, or reserve.sh leave|return" ;;
esac
