#!/bin/sh
# Bootstraps, joins and safely restarts a Galera node. Sourced by engine-galera.sh.
set -eu

GALERA_CONFIG=/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf
PEER_SYNC_WAIT_SECONDS=10
GALERA_MARK_DOWN_SECONDS=2 # until the load balancers mark this node down (DATABASE_CHECK_TIMERS in plan/timers.ts)
MARIADB_WAIT_SECONDS=20 # after a reboot, MariaDB usually recovers and rejoins within 5 s

# galera_sql: runs the SQL on standard input as GALERA_SQL_USER. Times out after GALERA_SQL_SECONDS if MariaDB hangs.
galera_sql() {
    timeout -k 2 "${GALERA_SQL_SECONDS:-15}" mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user="${GALERA_SQL_USER:-root}" \
        --connect-timeout=3 --batch --skip-column-names
}

# galera_set_provider_option NAME VALUE [SQL_VALUE]: changes a Galera option on the running node. Debian 13's MariaDB
# loads the wsrep-provider plugin, which makes wsrep_provider_options read-only and adds a typed variable per option.
# Give SQL_VALUE if that variable needs another notation, such as seconds for a period.
galera_set_provider_option() {
    local variable found
    variable=wsrep_provider_$(echo "$1" | tr . _)
    found=$(echo "SHOW GLOBAL VARIABLES LIKE '$variable'" | galera_sql) || return
    if [ -n "$found" ]; then
        echo "SET GLOBAL $variable = ${3:-$2}" | galera_sql
    else
        echo "SET GLOBAL wsrep_provider_options = '$1=$2'" | galera_sql
    fi
}

# galera_wsrep_status NAME…: prints the value of each wsrep_NAME status variable on its own line. Errors are hidden
# because printf reports a broken pipe when the client cannot connect and exits early.
galera_wsrep_status() { { printf "SHOW GLOBAL STATUS LIKE 'wsrep_%s';\n" "$@" | galera_sql | cut -f 2; } 2>/dev/null; }

mariadb_state() { systemctl show -p ActiveState --value mariadb; }

# galera_require_safe_config_change CHANGES_FILE: fails, before any file is installed, if the push would endanger the cluster.
galera_require_safe_config_change() {
    if galera_is_receiving_sst; then return; fi
    wait_for $MARIADB_WAIT_SECONDS mariadb_is_active_or_stopped || fail \
        "MariaDB has been in the state '$(mariadb_state)' on this server for at least $MARIADB_WAIT_SECONDS s.
$(galera_recovery_hint)"
    if [ "$(mariadb_state)" = active ]; then
        mariadb_require_responsive
        if galera_is_cluster_member; then
            if galera_is_stuck_as_donor; then
                galera_require_safe_restart "Cannot restart MariaDB, which is stuck as a donor"
            elif grep -q " $GALERA_CONFIG\$" "$1" && ! peer_tls_is_restart_deferred "$INCOMING/files$GALERA_CONFIG"; then
                galera_require_safe_restart "Cannot restart MariaDB to apply $GALERA_CONFIG"
            fi
            return
        fi
    fi
    galera_require_safe_start
}

galera_require_safe_restart() {
    galera_require_synced_peers "$1"
    check_start_loses_no_data "$GALERA_NODE_FILE"
}

# galera_require_synced_peers ERROR_PREFIX: fails unless all other nodes are synced. Retries briefly, because a busy
# node or a recent donor needs a moment to report that it is synced.
galera_require_synced_peers() {
    local peer
    for peer in $(galera_peers); do
        wait_for $PEER_SYNC_WAIT_SECONDS is_galera_peer_synced "$peer" ||
            fail "$1, because $peer is not synced: ${GALERA_PEER_RESPONSE:-no response on port $STATUS_PORT}.
Repair $peer first (run systemctl status mariadb on it), then try again."
    done
}

is_galera_peer_synced() { GALERA_PEER_RESPONSE=$("$HERE/ask.sh" http "$1" "$STATUS_PORT" / 3 2>&1); }

# galera_require_safe_start: fails if MariaDB can neither join nor bootstrap safely. Uses the node list of the incoming
# bundle if it has one. Call it in a subshell, because it overwrites GALERA_NODE_FILE.
galera_require_safe_start() {
    local facts
    facts=$INCOMING/files$GALERA_NODE_FILE
    [ -e "$facts" ] || facts=$GALERA_NODE_FILE
    [ -e "$facts" ] || return 0
    GALERA_NODE_FILE=$facts
    decide_start_action
    case $START_ACTION in
    join) check_start_loses_no_data "$facts" ;;
    wait) fail "$WAIT_REASON" ;;
    esac
}

check_start_loses_no_data() {
    local reason
    reason=$("$HERE/galera-guard.sh" ask "$1" 2>&1) || fail "$reason"
}

# decide_start_action: like history_choose_start_action, but waits for peers, which may still be booting during the first
# deployment. A node with data also joins peers that are waiting for each other after a power failure. galera-guard.sh
# protects its data in that case.
decide_start_action() {
    local peer
    history_recover_position
    history_choose_start_action nothing
    [ "$START_ACTION" != join ] || return 0 # a cluster is running, so unreachable peers do not matter
    for peer in $(galera_peers); do
        wait_for 60 is_galera_peer_reachable "$peer" || fail \
            "Cannot determine whether a Galera cluster exists: $peer does not respond on port $GALERA_PORT.
Start that server, allow port $GALERA_PORT between the database servers, and run pulumi up again."
    done
    history_recover_position
    history_choose_start_action nothing
    [ "$START_ACTION" != join ] || return 0
    if [ "$OWN_POSITION" = nothing ] && [ -n "$(galera_filter_peers data)" ]; then return; fi
    for peer in $(galera_peers); do
        [ "$("$HERE/ask.sh" tcp "$peer" "$GALERA_PORT" 2)" = closed ] || START_ACTION='join'
    done
}

is_galera_peer_reachable() { [ "$("$HERE/ask.sh" tcp "$1" "$GALERA_PORT" 2)" != silent ]; }

# Whether MariaDB is a Galera member, not a standalone server that the image or the package started. Also false if
# MariaDB does not respond, so call mariadb_require_responsive first: a busy node may hold the only copy of the data.
galera_is_cluster_member() { [ -n "$(galera_wsrep_status cluster_state_uuid)" ] && [ "$(galera_wsrep_status cluster_size)" != 0 ]; }

# If the cluster has no quorum when a state transfer ends ("sst sent called when not SST donor"), the donor stays in
# the Donor state until it restarts (MariaDB 10.11, Galera 26.4). An active donor or a manually desynced node differs
# by having wsrep_ready ON.
galera_is_stuck_as_donor() {
    [ "$(galera_wsrep_status local_state)" = 2 ] && [ "$(galera_wsrep_status ready) $(galera_wsrep_status cluster_status)" = 'OFF Primary' ] &&
        ! pgrep -f -- 'wsrep_sst_[a-z_]* --role donor' >/dev/null
}

mariadb_is_responsive() { { echo 'SELECT 1' | galera_sql; } >/dev/null 2>&1; }

mariadb_require_responsive() {
    wait_for $MARIADB_WAIT_SECONDS mariadb_is_responsive || fail \
        "MariaDB has not responded on this server for $MARIADB_WAIT_SECONDS s. It was left running.
Find the cause (mariadb -e 'SHOW PROCESSLIST'; journalctl -u mariadb), then run pulumi up again."
}

mariadb_apply_config() {
    if ! is_managed_file $GALERA_CONFIG; then
        stop_mariadb
        systemctl -q disable mariadb
        return
    fi
    case $(mariadb_state) in
    active)
        mariadb_require_responsive
        if ! galera_is_cluster_member; then
            stop_mariadb
            galera_bootstrap_or_join
        elif file_changed $GALERA_CONFIG && ! peer_tls_is_restart_deferred $GALERA_CONFIG; then
            restart_mariadb
        elif galera_is_stuck_as_donor; then
            log "mariadb: this node is stuck as a donor and needs a restart"
            galera_require_safe_restart "Cannot restart MariaDB"
            restart_mariadb
        else
            options_apply_to_running_server
        fi
        ;;
    *)
        if [ -z "$ROLLING_BACK" ] && galera_is_receiving_sst; then
            log "mariadb: waiting for a state transfer that started before this push"
            wait_for_sync 0
            options_apply_to_running_server
        else
            # MariaDB is stopped, or hangs at startup with the configuration that is now being rolled back.
            stop_mariadb
            galera_bootstrap_or_join
        fi
        ;;
    esac
    keep_running_at_boot mariadb
    : >"$GALERA_JOINED_MARKER"
    : >"$DATA_COMPLETE_MARKER"
    rm -f "$GALERA_MAY_BOOTSTRAP_MARKER"
}

# A node that is waiting for its cluster ignores SIGTERM for minutes. It has no clients, so SIGKILL is safe.
stop_mariadb() {
    case $(mariadb_state) in
    active) systemctl stop mariadb ;;
    activating | deactivating | reloading)
        systemctl kill -s KILL mariadb
        systemctl stop --no-block mariadb
        wait_for 20 mariadb_is_stopped || fail "MariaDB is still running 20 s after SIGKILL. Reboot this server."
        ;;
    esac
    systemctl reset-failed mariadb 2>/dev/null || :
}

mariadb_is_active_or_stopped() { [ "$(mariadb_state)" = active ] || mariadb_is_stopped; }

mariadb_is_stopped() { case $(mariadb_state) in inactive | failed) ;; *) return 1 ;; esac }

# Makes this node fail its health check, so that the load balancers close this node's sessions and use the next node.
# Otherwise MariaDB would accept connections during its shutdown and return errors. The fixed sleep is needed even with
# no open connections, because some applications connect once per request.
galera_drain_clients() {
    (umask 022 && mkdir -p "$RUN" && : >"$LEAVING_MARK")
    sleep $GALERA_MARK_DOWN_SECONDS
    wait_for 8 are_ports_drained 3306 || :
}

mariadb_is_unsynced() { ! mariadb_is_synced; }

restart_mariadb() {
    local started old_pid
    started=$(uptime_centiseconds)
    old_pid=$(systemctl show -p MainPID --value mariadb)
    (
        trap 'rm -f "$LEAVING_MARK"' EXIT
        trap 'exit 1' INT TERM
        galera_drain_clients
        systemctl restart --no-block mariadb
        wait_for $MARIADB_WAIT_SECONDS mariadb_is_unsynced || :
    )
    wait_for_sync "$old_pid"
    log "mariadb: restarted and synced after $(seconds_since "$started") s, $(galera_wsrep_status cluster_size) nodes"
}

galera_bootstrap_or_join() {
    local started
    started=$(uptime_centiseconds)
    decide_start_action
    case $START_ACTION in
    bootstrap)
        # galera_new_cluster blocks until MariaDB is up.
        timeout "$SYNC_STALL_SECONDS" galera_new_cluster || fail "MariaDB failed to start:
$(recent_logs mariadb)"
        wait_for_sync 0
        log "mariadb: bootstrapped the cluster ($(seconds_since "$started") s)"
        ;;
    join)
        systemctl start --no-block mariadb
        wait_for_sync 0
        log "mariadb: joined and synced after $(seconds_since "$started") s, $(galera_wsrep_status cluster_size) nodes"
        ;;
    wait) fail "$WAIT_REASON" ;;
    esac
}

galera_recovery_hint() {
    cat <<TEXT
After a power failure of all database servers, the nodes wait for each other: for a minute if the writer and one other node are back, otherwise indefinitely
(see journalctl -u mariadb). Start the missing server, and the cluster recovers automatically. If that server is permanently lost, see
$DOCS_GALERA_DOWN.
TEXT
}
