#!/bin/sh
# Waits until MariaDB is a synced node, however long a state transfer takes that proceeds. Sourced by engine-galera.sh.
set -eu

SYNC_SECONDS=180 # without any progress
JOIN_SECONDS=700 # of a push, which is stopped from outside after 900 (components/remote.ts)
DATA=/var/lib/mysql
JOINER='wsrep_sst_[a-z_]* --role joiner'

# The shell around them reads and writes while nothing moves.
MOVERS='rsync_sst|mbstream|mariadb-backup|mariabackup|socat'

# shellcheck disable=SC2046 # one word each
synced() { galera_is_synced $(galera_wsrep local_state_comment ready cluster_status); }

# started_and_synced OLD_PID: 2 when systemd has given up.
started_and_synced() {
    local job pid
    # Between the stop and the start of a restart it is inactive, too, and the start waits as a job. Asked first, as that one may end.
    job=$(systemctl show -p Job --value mariadb)
    case "$(mariadb_state) ${job:-0}" in
    'failed 0' | 'inactive 0') return 2 ;;
    esac
    pid=$(systemctl show -p MainPID --value mariadb)
    [ "$pid" != 0 ] && [ "$pid" != "$1" ] && synced
}

# sync_transferring: whether this node is getting all of the cluster's data. joining: that, or what it lacks of it.
sync_transferring() { [ "$(mariadb_state)" = activating ] && pgrep -f -- "$JOINER" >/dev/null; }

sync_joining() {
    ! sync_transferring || return 0
    case $(galera_wsrep local_state_comment) in Joining* | Joined) ;; *) return 1 ;; esac
}

# moved: changes as long as data comes in.
moved() {
    local pid
    du -sk $DATA 2>/dev/null | cut -f 1
    for pid in $(pgrep -f -- "$MOVERS"); do cat "/proc/$pid/io" 2>/dev/null || :; done
    galera_wsrep last_committed
}

# Seen on a busy host: a node that has met the others ends before it has touched any data, and joins at its next start.
stumbled() { recent_logs mariadb | grep -q 'Failed to open channel.*State not recoverable'; }

# wait_for_sync OLD_PID
wait_for_sync() {
    local last still answer now again=yes
    last='' still=$(uptime_centiseconds)
    while :; do
        answer=0
        wait_for 2 started_and_synced "$1" || answer=$?
        case $answer in
        0) return ;;
        2)
            if [ $again = no ] || ! stumbled; then fail "MariaDB does not start:
$(recent_logs mariadb)"; fi
            log "mariadb: has ended as it met the others, and is started once more"
            again=no
            systemctl start --no-block mariadb
            ;;
        esac
        now=$(moved)
        if [ "$now" != "$last" ]; then last=$now still=$(uptime_centiseconds); fi
        [ $(($(uptime_centiseconds) - still)) -lt $((SYNC_SECONDS * 100)) ] || give_up
        [ $(($(uptime_centiseconds) - BEGAN)) -lt $((JOIN_SECONDS * 100)) ] || leave_join
    done
}

# stop_transfer: MariaDB ends by itself when its transfer does, and says goodbye. If it is killed, the donor takes it for lost, and
# where there is no third node it has lost its majority with it.
stop_transfer() {
    systemctl stop --no-block mariadb # or systemd starts it again
    # shellcheck disable=SC2046 # one word per process
    kill $(pgrep -f -- "$JOINER|$MOVERS") 2>/dev/null || :
    wait_for 20 mariadb_stopped || :
    stop_mariadb
}

give_up() {
    local stuck
    stuck="MariaDB is not synced, and nothing has moved for $SYNC_SECONDS s (wsrep_local_state: $(galera_wsrep local_state_comment))."
    if sync_transferring; then
        stop_transfer
        fail "$stuck
The state transfer was stopped; the next push starts another. What it last said:
$(recent_logs mariadb)"
    fi
    fail "$stuck
$(galera_way_out)
$(recent_logs mariadb)"
}

# leave_join: before the push is stopped from outside.
leave_join() {
    sync_joining || fail "MariaDB is not synced after $JOIN_SECONDS s:
$(recent_logs mariadb)"
    sync_join_words >&2
    exit "$GOES_ON"
}

sync_join_words() {
    echo "this node is still getting the cluster's data ($(du -sh $DATA 2>/dev/null | cut -f 1) are here). The join goes on by itself; run up again."
}
