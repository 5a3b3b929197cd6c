#!/bin/sh
# Keeps a server that has missed a rollout away from clients, until it has caught up. Run by app-catch-up.service.
#
#   catch-up.sh start        at boot, refuses connections and finishes an interrupted move of the application's data
#   catch-up.sh watch PORT   asks the peers' agents on PORT for their last rollout, and starts `follow` if it is newer
#   catch-up.sh follow PORT  runs until this server has that release. Like a push, it needs all privileges
#   catch-up.sh stop         accepts connections
#
# Only a rollout that has switched every reachable server is reported, so one that is under way or has failed never
# spreads. Peers answer while they boot, whether or not their application runs.
set -eu
umask 022

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
# shellcheck source=role-app-server.sh # sourced through roles.sh
. "$HERE/roles.sh"

BOOT_WAIT_SECONDS=15 # for peers that are booting too; a later answer is still followed
PEER_WAIT_SECONDS=3
RETRY_SECONDS=60

# This is a drain of its own, which neither a push nor the rollback of a failed switch ends.
# shellcheck disable=SC2034 # for leaving.sh
LEAVING_MARK=$CATCHING_UP_MARK DRAIN_NFT_TABLE=ha_cluster_catching_up

refuse_connections() { leaving_reject_connections "$(setting "$APP_ENV" LISTEN_PORT)"; }

# follow_rollout TIME PATH PEER: returns 2 if a push or a deployment, which may bring a later release, has the server.
follow_rollout() (
    exec 9>"$STATE/lock"
    flock -n 9 || exit 2
    [ "$1" -gt "$(release_read_rollout_time)" ] || exit 0
    if [ "$2" != "$(readlink "$CURRENT_LINK")" ]; then
        log "catching up with $2, which $3 runs"
        refuse_connections
        SERVER_LOCK_HELD=yes ROLLOUT_PEER=$3 "$HERE/switch-release.sh" --catch-up "${2#releases/}" || exit 1
    fi
    release_write_rollout "$1" "$2"
)

follow_rollouts() {
    local limit=$BOOT_WAIT_SECONDS retry_at=0 rollout status
    while :; do
        rollout=$("$HERE/watch-rollouts.pl" "$1" $limit)
        limit=$PEER_WAIT_SECONDS status=0
        # If no peer with the newer release is left, the old one is better than none.
        [ -n "$rollout" ] || return 0
        case $rollout in *" $(readlink "$CURRENT_LINK") "*) leaving_accept_connections ;; esac
        if [ -e "$CATCHING_UP_MARK" ] && [ "$(uptime_centiseconds)" -lt $retry_at ]; then
            sleep 1
            continue
        fi
        # shellcheck disable=SC2086 # three words
        follow_rollout $rollout || status=$?
        [ $status -ne 1 ] || retry_at=$(($(uptime_centiseconds) + RETRY_SECONDS * 100))
        [ $status -eq 0 ] || sleep 1
    done
}

case $1 in
start)
    # A push starts this service after the application.
    ! systemctl -q is-active app || exit 0
    # shellcheck disable=SC2034 # for leaving.sh: there are no connections to wait for
    AGENT_POLL_SECONDS=0
    ! grep -qs . "$APP_PEERS_FILE" || refuse_connections
    # A push or a deployment that holds the lock moves the data itself.
    exec 9>"$STATE/lock"
    ! flock -n 9 || data_move_to_linked_release
    ;;
watch)
    while [ -e "$CATCHING_UP_MARK" ] || "$HERE/watch-rollouts.pl" "$2" >/dev/null; do
        systemd-run -q --wait --collect --unit app-catch-up.run -p BindsTo=app-catch-up.service \
            -p ExecStopPost="$0 stop" "$0" follow "$2"
    done
    ;;
follow) follow_rollouts "$2" ;;
stop) leaving_accept_connections ;;
esac
