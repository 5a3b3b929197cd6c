#!/bin/sh
# Waits until MariaDB is synced, without aborting a state transfer that makes progress. Sourced by engine-galera.sh.
set -eu

SYNC_STALL_SECONDS=180 # how long to wait for a Galera sync that makes no progress
JOIN_DEADLINE_SECONDS=700 # time limit to join Galera, from the start of push.sh (components/remote.ts allows 900 s)
JOIN_RETRIES=4 # how often to start MariaDB again after a transient failure
MARIADB_DATA_DIR=/var/lib/mysql
SST_JOINER_PATTERN='wsrep_sst_[a-z_]* --role joiner'

# The processes that copy data. Their wrapper script is excluded, because it does I/O even when the transfer stalls.
SST_PROCESS_PATTERN='rsync_sst|mbstream|mariadb-backup|mariabackup|socat'

# shellcheck disable=SC2046 # one argument per status value
mariadb_is_synced() { galera_is_synced $(galera_wsrep_status local_state_comment ready cluster_status); }

# is_started_and_synced OLD_PID: whether a new MariaDB process is synced. Returns 2 if systemd has given up.
is_started_and_synced() {
    local job pid
    # The unit is also inactive in the middle of a restart, but then it has a queued job. Read the job before the
    # state, because the job may finish in between.
    job=$(systemctl show -p Job --value mariadb)
    case "$(mariadb_state) ${job:-0}" in
    'failed 0' | 'inactive 0') return 2 ;;
    esac
    pid=$(systemctl show -p MainPID --value mariadb)
    [ "$pid" != 0 ] && [ "$pid" != "$1" ] && mariadb_is_synced
}

# galera_is_receiving_sst: whether this node is receiving a full state transfer (SST).
galera_is_receiving_sst() { [ "$(mariadb_state)" = activating ] && pgrep -f -- "$SST_JOINER_PATTERN" >/dev/null; }

# galera_is_joining: whether this node is receiving a full or incremental state transfer, or is catching up after one.
galera_is_joining() {
    ! galera_is_receiving_sst || return 0
    case $(galera_wsrep_status local_state_comment) in Joining* | Joined) ;; *) return 1 ;; esac
}

# read_transfer_progress: prints counters that keep changing while data arrives.
read_transfer_progress() {
    local pid
    du -sk $MARIADB_DATA_DIR 2>/dev/null | cut -f 1
    for pid in $(pgrep -f -- "$SST_PROCESS_PATTERN"); do cat "/proc/$pid/io" 2>/dev/null || :; done
    galera_wsrep_status last_committed
}

# On a busy host, MariaDB sometimes exits on connecting to its peers, before it changes any data.
is_transient_join_failure() { recent_logs mariadb | grep -q 'Failed to open channel.*State not recoverable'; }

# wait_for_sync OLD_PID: waits until a MariaDB process other than OLD_PID is synced with the cluster.
wait_for_sync() {
    local last_progress last_progress_at status progress retries=0
    last_progress='' last_progress_at=$(uptime_centiseconds)
    while :; do
        status=0
        wait_for 2 is_started_and_synced "$1" || status=$?
        case $status in
        0) return ;;
        2)
            if [ $retries = $JOIN_RETRIES ] || ! is_transient_join_failure; then fail "MariaDB failed to start:
$(recent_logs mariadb)"; fi
            retries=$((retries + 1))
            log "mariadb: exited while connecting to the other nodes; retry $retries of $JOIN_RETRIES"
            systemctl start --no-block mariadb
            ;;
        esac
        progress=$(read_transfer_progress)
        if [ "$progress" != "$last_progress" ]; then last_progress=$progress last_progress_at=$(uptime_centiseconds); fi
        [ $(($(uptime_centiseconds) - last_progress_at)) -lt $((SYNC_STALL_SECONDS * 100)) ] || fail_stalled_sync
        [ $(($(uptime_centiseconds) - RUN_START_TIME)) -lt $((JOIN_DEADLINE_SECONDS * 100)) ] || exit_at_join_deadline
    done
}

# stop_state_transfer: kills the transfer processes, so that MariaDB exits and leaves the cluster cleanly. If MariaDB itself
# were killed, the donor would count it as failed, and would lose quorum unless there is a third node.
stop_state_transfer() {
    systemctl stop --no-block mariadb # keeps systemd from restarting MariaDB
    # shellcheck disable=SC2046 # one word per process
    kill $(pgrep -f -- "$SST_JOINER_PATTERN|$SST_PROCESS_PATTERN") 2>/dev/null || :
    wait_for 20 mariadb_is_stopped || :
    stop_mariadb
}

fail_stalled_sync() {
    local message
    message="MariaDB is not synced, and has made no progress for $SYNC_STALL_SECONDS s (wsrep_local_state: $(galera_wsrep_status local_state_comment))."
    if galera_is_receiving_sst; then
        stop_state_transfer
        fail "$message
The state transfer was stopped. Run pulumi up again to restart it. Recent log:
$(recent_logs mariadb)"
    fi
    fail "$message
$(galera_recovery_hint)
$(recent_logs mariadb)"
}

# exit_at_join_deadline: ends the push before it times out. A state transfer continues in the background.
exit_at_join_deadline() {
    galera_is_joining || fail "MariaDB is not synced after $JOIN_DEADLINE_SECONDS s:
$(recent_logs mariadb)"
    sync_progress_message >&2
    exit "$EXIT_STILL_RUNNING"
}

sync_progress_message() {
    echo "This node is still copying the cluster's data ($(du -sh $MARIADB_DATA_DIR 2>/dev/null | cut -f 1) so far). The transfer continues in the background. Run pulumi up again."
}
