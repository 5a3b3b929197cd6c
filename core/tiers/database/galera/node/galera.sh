#!/bin/sh
# MariaDB as a node of a Galera cluster: found it, join it, restart without hurting it. Sourced by engine-galera.sh.
set -eu

GALERA_CONFIG=/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf
PEER_SECONDS=10
NOTICED_SECONDS=2 # until the load balancers have seen that this machine is not to be asked (DATABASE_CHECK in plan/timers.ts)
SETTLE_SECONDS=20 # after a reboot it recovers and joins by itself, in 5 s as a rule

# galera_sql: runs its standard input as root; never hangs on a node that does.
galera_sql() {
    timeout -k 2 15 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root \
        --connect-timeout=3 --batch --skip-column-names
}

# galera_wsrep NAME…: a line each. A client that can't connect may be gone before it is asked, of which printf would tell.
galera_wsrep() { { printf "SHOW GLOBAL STATUS LIKE 'wsrep_%s';\n" "$@" | galera_sql | cut -f 2; } 2>/dev/null; }

mariadb_state() { systemctl show -p ActiveState --value mariadb; }

# galera_refuses_change CHANGES: refuses, before anything is touched, what a running cluster would suffer from.
galera_refuses_change() {
    if sync_transferring; then return; fi
    wait_for $SETTLE_SECONDS mariadb_settled || fail \
        "MariaDB has been '$(mariadb_state)' on this machine for $SETTLE_SECONDS s and more.
$(galera_way_out)"
    if [ "$(mariadb_state)" = active ]; then
        galera_ask_membership
        [ ! -e "$ASIDE" ] || [ "$(galera_room)" -ge "$BACK_MIB" ] ||
            fail "this node takes no clients, as $(galera_room) MiB are left for $DATA: make room first (docs/recover-a-database.md of ha-cluster, \"A database's disk is full\")"
        if galera_in_cluster; then
            if galera_stuck_as_donor; then
                galera_refuses_restart "MariaDB is stuck as a donor here and has to restart"
            elif grep -q " $GALERA_CONFIG\$" "$1"; then
                galera_refuses_restart "a change of $GALERA_CONFIG restarts MariaDB here"
            fi
            return
        fi
    fi
    galera_refuses_start
}

galera_refuses_restart() {
    galera_need_peers "$1"
    may_start "$GALERA"
}

# galera_need_peers WHY: all the others are synced. One that has just given data away, or is busy, says so a moment later.
galera_need_peers() {
    local peer
    for peer in $(galera_peers); do
        wait_for $PEER_SECONDS peer_synced "$peer" ||
            fail "$1, and $peer is not synced: ${PEER_SAID:-no answer on port $STATUS_PORT}.
Heal $peer first (systemctl status mariadb there), then try again."
    done
}

peer_synced() { PEER_SAID=$("$HERE/ask.sh" http "$1" "$STATUS_PORT" / 3 2>&1); }

# galera_refuses_start: in a subshell; what this push brings counts, as far as it brings it.
galera_refuses_start() {
    local facts
    facts=$INCOMING/files$GALERA
    [ -e "$facts" ] || facts=$GALERA
    [ -e "$facts" ] || return 0
    GALERA=$facts
    decide_patiently
    case $DECISION in
    join) may_start "$facts" ;;
    wait) fail "$WHY" ;;
    esac
}

may_start() {
    local why
    why=$("$HERE/galera-guard.sh" ask "$1" 2>&1) || fail "$why"
}

# decide_patiently: like history_decide. On a first build the others may still be booting, and nodes that look for each other
# after a power cut are joined by one that has data; the guard sees to it that it keeps them.
decide_patiently() {
    local peer
    history_recover_position
    history_decide nothing
    [ "$DECISION" != join ] || return 0 # a cluster runs, whoever else is silent
    for peer in $(galera_peers); do
        wait_for 60 peer_answers "$peer" || fail \
            "cannot tell whether a cluster exists: $peer does not answer (port $GALERA_PORT: neither open nor closed).
Start that machine and let the database servers reach each other on port $GALERA_PORT, then push again."
    done
    history_recover_position
    history_decide nothing
    [ "$DECISION" != join ] || return 0
    if [ "$MINE" = nothing ] && [ -n "$(history_of_table data)" ]; then return; fi
    for peer in $(galera_peers); do
        [ "$("$HERE/ask.sh" tcp "$peer" "$GALERA_PORT" 2)" = closed ] || DECISION='join'
    done
}

peer_answers() { [ "$("$HERE/ask.sh" tcp "$1" "$GALERA_PORT" 2)" != silent ]; }

# A MariaDB that the image or the package's installation left running belongs to no cluster, and says so. Ask first
# whether it answers at all: a busy one may be the last that has the data.
galera_in_cluster() { [ -n "$(galera_wsrep cluster_state_uuid)" ] && [ "$(galera_wsrep cluster_size)" != 0 ]; }

# A donor whose cluster has no majority when the transfer ends ("sst sent called when not SST donor") comes back as one, and stays so
# until it restarts (MariaDB 10.11, Galera 26.4). One that really donates, or is desynced by hand, is ready.
galera_stuck_as_donor() {
    [ "$(galera_wsrep local_state)" = 2 ] && [ "$(galera_wsrep ready) $(galera_wsrep cluster_status)" = 'OFF Primary' ] &&
        ! pgrep -f -- 'wsrep_sst_[a-z_]* --role donor' >/dev/null
}

answers_sql() { { echo 'SELECT 1' | galera_sql; } >/dev/null 2>&1; }

galera_ask_membership() {
    wait_for $SETTLE_SECONDS answers_sql || fail \
        "MariaDB runs on this machine, but has not answered for $SETTLE_SECONDS s; it is left as it is.
See what keeps it from it (mariadb -e 'SHOW PROCESSLIST'; journalctl -u mariadb), then push again."
}

mariadb_apply() {
    if ! file_owned $GALERA_CONFIG; then
        stop_mariadb
        systemctl -q disable mariadb
        return
    fi
    case $(mariadb_state) in
    active)
        galera_ask_membership
        if ! galera_in_cluster; then
            stop_mariadb
            found_or_join
        elif file_changed $GALERA_CONFIG; then
            restart_mariadb
        elif galera_stuck_as_donor; then
            log "mariadb: is stuck as a donor"
            galera_refuses_restart "MariaDB has to restart here"
            restart_mariadb
        fi
        ;;
    *)
        if [ -z "$WAY_BACK" ] && sync_transferring; then
            log "mariadb: a state transfer is under way, from before this push"
            wait_for_sync 0
        else
            # Not active, or a start of this very push that hangs and is being taken back.
            stop_mariadb
            found_or_join
        fi
        ;;
    esac
    keep_running_at_boot mariadb
    : >"$JOINED"
    : >"$WHOLE"
    rm -f "$MAY_FOUND"
}

# A node that waits for its cluster ignores SIGTERM for minutes; it serves nobody, so it may be killed.
stop_mariadb() {
    case $(mariadb_state) in
    active) systemctl stop mariadb ;;
    activating | deactivating | reloading)
        systemctl kill -s KILL mariadb
        systemctl stop --no-block mariadb
        wait_for 20 mariadb_stopped || fail "MariaDB does not even die of SIGKILL: reboot this machine"
        ;;
    esac
    systemctl reset-failed mariadb 2>/dev/null || :
}

mariadb_settled() { [ "$(mariadb_state)" = active ] || mariadb_stopped; }

mariadb_stopped() { case $(mariadb_state) in inactive | failed) ;; *) return 1 ;; esac }

# Load balancers send new sessions to the next database, and end those that are here. A MariaDB that is shutting down takes them, and answers
# with errors. That nobody is connected proves nothing, where each request connects anew.
galera_send_clients_away() {
    (umask 022 && mkdir -p "$RUN" && : >"$LEAVING_MARK")
    sleep $NOTICED_SECONDS
    wait_for 8 leaving_nobody_on 3306 || :
}

not_synced() { ! synced; }

restart_mariadb() {
    local started before
    started=$(uptime_centiseconds)
    before=$(systemctl show -p MainPID --value mariadb)
    (
        trap 'rm -f "$LEAVING_MARK"' EXIT
        trap 'exit 1' INT TERM
        galera_send_clients_away
        systemctl restart --no-block mariadb
        wait_for $SETTLE_SECONDS not_synced || :
    )
    wait_for_sync "$before"
    log "mariadb: restarted and synced after $(seconds_since "$started") s, $(galera_wsrep cluster_size) nodes"
}

found_or_join() {
    local started
    started=$(uptime_centiseconds)
    decide_patiently
    case $DECISION in
    found)
        # Comes back when MariaDB is up.
        timeout "$SYNC_SECONDS" galera_new_cluster || fail "MariaDB does not start:
$(recent_logs mariadb)"
        wait_for_sync 0
        log "mariadb: started the cluster ($(seconds_since "$started") s)"
        ;;
    join)
        systemctl start --no-block mariadb
        wait_for_sync 0
        log "mariadb: joined and synced after $(seconds_since "$started") s, $(galera_wsrep cluster_size) nodes"
        ;;
    wait) fail "$WHY" ;;
    esac
}

galera_way_out() {
    cat <<TEXT
Database servers that lost their power together wait for each other: for a minute where the writer and one more are back, else for ever
(journalctl -u mariadb says why). Bring back the missing one; all of them recover by themselves. If it is lost for good, see
$NONE_RUNS.
TEXT
}
