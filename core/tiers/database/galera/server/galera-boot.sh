#!/bin/sh
# Rejoins or restarts the cluster after all database servers were stopped. galera-boot.service runs it at every boot.
#
# MariaDB waits 30 s for its peers and never retries, and Galera does not bootstrap itself after a clean stop of all
# nodes. This script bootstraps from the node marked safe_to_bootstrap, once every peer reports that it is up, is in no
# cluster, and has no newer data.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
REJOIN_TIMEOUT_SECONDS=900
REJOIN_POLL_SECONDS=2
REFUSED_RETRY_SECONDS=20 # a refused start needs an operator's decision, so retry slowly
PEER_BOOT_SECONDS=60 # after this time, a peer without a status service no longer counts as still booting

# log_if_changed TEXT [KEY]: logs TEXT unless KEY is the same as in the last call. The default KEY is TEXT without the
# indented node positions, because the seqno of a running node changes constantly.
log_if_changed() {
    local key
    key=${2-$(printf '%s\n' "$1" | sed '/^    /d')}
    [ "$key" != "$LAST_LOG_KEY" ] || return 0
    LAST_LOG_KEY=$key
    log "$1"
}
LAST_LOG_KEY=

reset_and_start_mariadb() {
    systemctl reset-failed mariadb 2>/dev/null || :
    "$@" || echo "MariaDB failed to start. See journalctl -u mariadb." >&2
}

return_to_cluster() {
    local closed_port_meaning reason
    history_recover_position
    closed_port_meaning=silent
    [ $(($(uptime_centiseconds) - RUN_START_TIME)) -lt $((PEER_BOOT_SECONDS * 100)) ] || closed_port_meaning=nothing
    history_choose_start_action $closed_port_meaning
    case $START_ACTION in
    join)
        if reason=$("$HERE/galera-guard.sh" ask 2>&1); then
            log_if_changed "Joining the running Galera cluster."
            reset_and_start_mariadb systemctl start mariadb
        else
            log_if_changed "$reason"
            sleep $REFUSED_RETRY_SECONDS
        fi
        ;;
    bootstrap)
        log_if_changed "This node $(galera_is_safe_to_bootstrap && echo stopped last || echo has the newest data), and all other nodes are waiting. Bootstrapping the cluster."
        reset_and_start_mariadb galera_new_cluster
        ;;
    # Stopped nodes recover their positions at different times, so log every change of position.
    wait) log_if_changed "$WAIT_REASON" "$WAIT_REASON" ;;
    esac
}

RUN_START_TIME=$(uptime_centiseconds)
while [ $(($(uptime_centiseconds) - RUN_START_TIME)) -lt $((REJOIN_TIMEOUT_SECONDS * 100)) ]; do
    case $(systemctl show -p ActiveState --value mariadb) in
    active) exit 0 ;;
    failed | inactive) return_to_cluster ;;
    esac
    sleep $REJOIN_POLL_SECONDS
done
echo "Could not join or bootstrap the Galera cluster within $REJOIN_TIMEOUT_SECONDS s. See $DOCS_GALERA_DOWN." >&2
exit 1
