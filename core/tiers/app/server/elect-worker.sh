#!/bin/sh
# elect-worker.sh NAME: runs a singleton worker on this server while it holds the election for it. app-election-NAME.service
# runs this script on every server of the group; see job-election.sh for the claims.
#
# A server keeps the worker until it stops, or loses contact with most of the cluster. In that case it kills the worker
# within one round, and its peers wait longer than a round can take.
#
# app-agent.pl reports the files in /run/app-jobs/worker_NAME, which systemd deletes once the worker has stopped:
#   claimed  this server is a candidate
#   running  this server holds the election; the worker's unit doesn't start without this file
#   standby  this server has found a reason not to run the worker
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/job-election.sh"

ROUND_PAUSE_SECONDS=2
# Longer than the slowest round: 15 s for a peer's agent, 3 s for the load balancers and 3 s for the database.
TAKEOVER_SECONDS=25

election=worker_$1 unit=app-worker-$1.service
markers=/run/app-jobs/$election

# Prints why this server can't tell whether a peer runs the worker, if it can't.
describe_uncertainty() {
    if ! wait_for 5 systemctl -q is-active app-agent; then
        echo "app-agent is not running. Run: ha-cluster verify --repair"
    elif ! job_describe_lost_membership | grep . && [ ! -e "$markers/running" ] && [ -z "$holder" ]; then
        job_describe_hidden_peer
    fi
}

# stand_by REASON: a worker that is still running is killed, because a graceful stop could outlast the peers' wait.
stand_by() {
    if [ -e "$markers/running" ]; then
        systemctl stop --no-block "$unit"
        systemctl kill --signal=KILL "$unit" 2>/dev/null || :
        rm "$markers/running"
        log "Killed the worker."
    fi
    rm -f "$markers/claimed"
    grep -qsxF -e "$1" "$markers/standby" || echo "$1" | tee "$markers/standby"
}

postpone_takeover() { TAKEOVER_TIME=$(($(uptime_centiseconds) + TAKEOVER_SECONDS * 100)); }

TAKEOVER_TIME=0 known_view=$JOB_PEERS/ inode=$(stat -c %i "$0")
while :; do
    JOB_PEERS=$(cat /etc/ha-cluster/neighbours)
    JOB_PEER_STATES=$(job_read_peer_states)
    # A peer that has just become unreachable, or was removed from the group, may not have stopped the worker yet.
    view=$JOB_PEERS/$(job_peers_reporting unreachable | sort)
    [ "$view" = "$known_view" ] || postpone_takeover
    known_view=$view
    holder=$(job_peers_reporting "running $election")
    uncertainty=$(describe_uncertainty)
    if [ -n "$uncertainty" ]; then
        stand_by "Standing by: $uncertainty"
        postpone_takeover
    elif [ -n "$holder" ]; then
        stand_by "Standing by: the worker runs on $holder."
    elif [ ! -e "$markers/running" ] && [ "$(uptime_centiseconds)" -ge "$TAKEOVER_TIME" ]; then
        if job_advance_claim "$election" "$markers/claimed"; then
            : >"$markers/running"
            rm -f "$markers/standby"
            log "Elected: starting the worker."
            systemctl reset-failed "$unit" 2>/dev/null || :
            systemctl start --no-block "$unit"
        fi
    else
        [ -e "$markers/running" ] || rm -f "$markers/claimed"
    fi
    # Load upgraded scripts without stopping the worker.
    [ "$(stat -c %i "$0" || echo "$inode")" = "$inode" ] || [ "$(uptime_centiseconds)" -lt "$TAKEOVER_TIME" ] || exec "$0" "$1"
    sleep $ROUND_PAUSE_SECONDS
done
