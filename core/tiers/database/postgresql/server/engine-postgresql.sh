#!/bin/sh
# The database engine hooks for PostgreSQL with Patroni and etcd. Sourced by role-database.sh.
set -eu

. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"
. "$HERE/postgresql-versions.sh"
. "$HERE/postgresql-parameters.sh"
. "$HERE/postgresql-extensions.sh"
. "$HERE/postgresql-tls.sh"
. "$HERE/elected-push.sh"

PATRONI_UNIT=/etc/systemd/system/patroni.service
PATRONI_WATCHDOG=/etc/systemd/system/patroni.service.d/watchdog.conf
PG_FAILOVER_UNIT=/etc/systemd/system/ha-cluster-failover.service
ETCD_UNIT=/etc/systemd/system/etcd.service
PG_STUCK_SECONDS=120 # how long to wait for a PostgreSQL node that makes no progress
PG_JOIN_SECONDS=700  # time limit to join the cluster, from the start of push.sh (components/remote.ts allows 900 s)

postgresql_packages() {
    local facts="$INCOMING/files$PG_SETTINGS_FILE"
    printf '%s\n' postgresql patroni python3-etcd etcd-server etcd-client curl
    [ ! -e "$facts" ] || setting "$facts" EXTENSION_PACKAGES | xargs -r -n 1 | pg_adapt_package_names
}

postgresql_daemons() { printf '%s\n' patroni etcd postgresql 'postgresql@*'; }

# `patroni --validate-config` is unsuitable: it requires Patroni's ports to be free and etcd to be running.
postgresql_validate_config() {
    ! validate_has_staged_file "$PATRONI_TEMPLATE" ||
        validate_with_command patroni python3 -B -c 'import sys, patroni.config; patroni.config.Config(sys.argv[1])' "$VIEW$PATRONI_TEMPLATE"
    pg_validate_extensions
    pg_validate_parameters
}

postgresql_pre_install() {
    tls_refuse_skipped_rollout_step postgresql pg_is_active_member
    ! systemctl -q is-active etcd || peer_tls_defer_restart "$PG_SETTINGS_FILE" $ETCD_UNIT
    if grep -qF "$(pg_files_requiring_restart "$INCOMING/files")" "$INCOMING/changes" && pg_is_active_member; then
        pg_require_healthy_peers "Cannot restart this database to apply the new files"
    fi
}

# pg_files_requiring_restart TREE: prints the files whose change restarts this node. TREE has their new versions.
pg_files_requiring_restart() {
    printf '%s\n' $PATRONI_UNIT $PATRONI_WATCHDOG
    peer_tls_is_restart_deferred "$1$ETCD_UNIT" || echo $ETCD_UNIT
}

# Succeeds if other nodes may depend on this one, because it is in the etcd quorum or is the primary.
pg_is_active_member() {
    [ -e "$PG_SETTINGS_FILE" ] && { etcd_has_quorum "$(pg_fact NODE)" || patroni_is "$(pg_fact NODE)" primary; }
}

postgresql_apply_config() {
    elected_update_monitor_service
    if ! is_managed_file $PATRONI_UNIT; then
        update_running_unit "${PG_FAILOVER_UNIT##*/}"
        pg_roll_back_first_push
        return
    fi
    tls_install_certificates postgresql
    if file_changed "$PATRONI_TEMPLATE" || ! pg_config_is_current; then pg_reload_config; fi
    update_running_unit "${PG_FAILOVER_UNIT##*/}"
    # shellcheck disable=SC2046 # one word per path
    if file_changed $(pg_files_requiring_restart ''); then
        # Debian's default cluster, 15/main, listens on the same port.
        systemctl -q disable --now postgresql
        systemctl stop 'postgresql@*'
        # During a rollback there may be no standby to switch over to, so a failure is ignored.
        if [ -z "$ROLLING_BACK" ]; then pg_switch_over; else (pg_switch_over) || :; fi
        pg_stop
    fi
    pg_check_bootstrap_permission
    pg_decide_whether_to_join
    if pg_is_stopped_for_upgrade; then
        pg_start_etcd_alone
        return
    fi
    keep_running_at_boot etcd
    keep_running_at_boot patroni
    systemctl start --no-block etcd patroni
    # The settings that are being rolled back may keep this node from starting.
    if [ -n "$ROLLING_BACK" ] && file_changed "$PG_PARAMETERS_FILE"; then pg_store_parameters; fi
    pg_wait_until_healthy
    ! file_changed "$PATRONI_TEMPLATE" || pg_wait_for_config
    pg_apply_defaults
    rm -f "$PG_BOOTSTRAP_PERMIT"
    etcd_stop_accepting_plain_members
    pg_remove_former_members
    case $(pg_settings_lacking) in *strict=true*) : >"$INCOMING/made-strict" ;; esac
    pg_apply_settings
    # Secrets are pushed before files, while this node still has the old database.settings. Applying those would revert
    # the new settings that another node has already applied to the cluster.
    [ "$BUNDLE" != files ] || pg_apply_parameters
    if file_changed "$PG_SETTINGS_FILE" "$DATABASE_SECRET" && [ -e "$DATABASE_SECRET" ]; then
        setting "$DATABASE_SECRET" DATABASE_PASSWORD | pg_accept also
    fi
}

# The node that has just bootstrapped the cluster started before it had a data directory to include the defaults from.
# It has no clients yet, so it may restart.
pg_apply_defaults() {
    "$HERE/postgresql-defaults.sh" apply
    [ -e "$PG_BOOTSTRAP_PERMIT" ] && [ -n "$(postgresql_pending_restart)" ] || return 0
    run_patronictl restart --force --timeout 50 "$(pg_fact CLUSTER)" "$(pg_fact NAME)" >/dev/null
    pg_wait_until_healthy
}

postgresql_pending_restart() { "$HERE/postgresql-defaults.sh" pending; }

postgresql_prepare_databases() { [ "$BUNDLE" != files ] || ! is_managed_file $PATRONI_UNIT || pg_create_extensions; }

# Stops the node so that the cluster no longer depends on it, but keeps its data. If it was the first standby, the
# primary must be able to commit alone again.
pg_roll_back_first_push() {
    local facts tree
    facts=$PG_SETTINGS_FILE
    while read -r tree; do
        PG_SETTINGS_FILE=$tree$facts
        [ -e "$PG_SETTINGS_FILE" ] || continue
        [ ! -e "$INCOMING/made-strict" ] || (pg_allow_commits_alone) || :
        (pg_stop) || :
    done <"$INCOMING/old-trees"
    PG_SETTINGS_FILE=$facts
    systemctl -q disable --now patroni etcd 2>/dev/null || :
}

# Revokes the permission to bootstrap if any peer already runs etcd, Patroni or PostgreSQL.
# The permission alone is not enough, because it is granted again if the Pulumi state is lost.
pg_check_bootstrap_permission() {
    local peer
    [ -e "$PG_BOOTSTRAP_PERMIT" ] && [ ! -d "$ETCD_DATA" ] || return 0
    for peer in $(pg_peers); do
        wait_for 60 pg_probe_peer "$peer" || fail "Cannot determine whether a PostgreSQL cluster exists: $peer does not answer on port $PG_PROBED_PORT.
Start that server, check that the database servers can reach each other, and run pulumi up again."
        [ "$PG_PORT_STATE" = closed ] || rm -f "$PG_BOOTSTRAP_PERMIT"
    done
    [ ! -e "$PG_BOOTSTRAP_PERMIT" ] || etcd_require_stopped_witness
}

pg_probe_peer() {
    # etcd listens even without a quorum. Patroni listens only when etcd has one.
    for PG_PROBED_PORT in 2379 2380 8008 5432; do
        PG_PORT_STATE=$("$HERE/ask.sh" tcp "$1" $PG_PROBED_PORT 2)
        [ "$PG_PORT_STATE" = closed ] || break
    done
    [ "$PG_PORT_STATE" != silent ]
}

# pg_wait_until_healthy: waits until this node is healthy. It keeps waiting while data is being copied or replayed.
pg_wait_until_healthy() {
    local node started last_progress_at last_progress progress
    node=$(pg_fact NODE) started=$(uptime_centiseconds) last_progress_at=$(uptime_centiseconds) last_progress=
    until wait_for 3 pg_is_healthy "$node"; do
        case $PG_PROBLEMS in *"$ETCD_IS_LEARNER"*) "$HERE/postgresql-etcd.sh" vote || : ;; esac
        pg_reinit_stale_standby
        progress="$(du -s "$PG_DATA" 2>/dev/null | cut -f 1) $(pg_value "$node" 'SELECT pg_last_wal_replay_lsn()' || :)"
        [ "$progress" = "$last_progress" ] || last_progress=$progress last_progress_at=$(uptime_centiseconds)
        [ $(($(uptime_centiseconds) - last_progress_at)) -lt $((PG_STUCK_SECONDS * 100)) ] || fail "This database has made no progress for $PG_STUCK_SECONDS s: $PG_PROBLEMS. See \"PostgreSQL is down\" in docs/recover-a-database.md. Recent logs:
$(recent_logs etcd)
$(recent_logs patroni)"
        if [ $(($(uptime_centiseconds) - RUN_START_TIME)) -ge $((PG_JOIN_SECONDS * 100)) ]; then
            pg_print_copy_in_progress >&2
            exit "$EXIT_STILL_RUNNING"
        fi
    done
    log "postgresql: running as $(pg_part "$node") ($(seconds_since "$started") s)"
}

# pg_reinit_stale_standby: reinitializes a standby that needs WAL which the primary has removed (wal_keep_size).
# It would otherwise request that WAL forever. No data is lost, because the standby only holds a copy.
pg_reinit_stale_standby() {
    [ "$(pg_source "$node" || :)" = nobody ] || return 0
    journalctl -q -o cat -u patroni --since -2s | grep 'requested WAL segment .* has already been removed' >/dev/null || return 0
    log "postgresql: the primary no longer has the WAL that this standby needs; taking a full copy"
    run_patronictl reinit --force "$(pg_fact CLUSTER)" "$(pg_fact NAME)" >/dev/null || :
}

pg_print_copy_in_progress() { echo "This database is still copying data from the primary in the background. Run pulumi up again to wait for it."; }

# Removes the etcd members that are no longer in the stack file. They would otherwise count as failed members.
pg_remove_former_members() {
    local id address
    pg_list_former_members | while read -r id address; do
        wait_for 20 etcd_remove_member "$(pg_fact NODE)" "$id" || fail "Cannot remove the former member $address from etcd. Check journalctl -u etcd, then run pulumi up again."
        log "etcd: removed former member $address"
    done
}

pg_list_former_members() {
    etcd_members "$(pg_fact NODE)" | awk -v nodes=" $(pg_fact NODES) $(pg_fact WITNESS) " '!index(nodes, " " $2 " ") { print $1, $2 }'
}

# Patroni reads its cluster-wide settings only from etcd, so they cannot be pushed as a file.
pg_apply_settings() {
    local missing
    missing=$(wait_for 20 pg_settings_lacking) || fail "Cannot read Patroni's settings from etcd. Check journalctl -u etcd, then try again."
    # shellcheck disable=SC2086 # one word per setting
    [ -z "$missing" ] || pg_set_cluster_settings $missing
}

# pg_set_cluster_settings KEY=VALUE…
pg_set_cluster_settings() {
    # shellcheck disable=SC2046 # one word per setting
    run_patronictl edit-config --force --quiet $(printf -- '--set %s ' "$@") "$(pg_fact CLUSTER)" >/dev/null
    log "patroni: set $* on all nodes"
}

# Relaxes strict mode, until the push of the next standby turns it on again.
pg_allow_commits_alone() { pg_set_cluster_settings synchronous_mode=true synchronous_mode_strict=false; }

pg_settings_are_applied() {
    local missing
    missing=$(pg_settings_lacking) && [ -z "$missing" ]
}

postgresql_unapplied_files() {
    is_managed_file $PATRONI_UNIT || return 0
    if pg_is_stopped_for_upgrade; then
        # A node without data may be able to join by now.
        { [ -n "$(pg_id)" ] && etcd_is_voter "$(pg_fact NODE)"; } || echo "$PG_SETTINGS_FILE"
    elif ! is_unit_running_and_enabled patroni || ! is_unit_running_and_enabled etcd || ! wait_for 3 pg_is_healthy "$(pg_fact NODE)" || ! pg_settings_are_applied ||
        ! "$HERE/postgresql-defaults.sh" check || ! tls_is_up_to_date postgresql ||
        [ -n "$(pg_list_former_members)$(pg_account_lacks "$DATABASE_SECRET")$(pg_unapplied_parameters)$(pg_missing_extensions)" ]; then
        echo "$PG_SETTINGS_FILE"
    fi
    elected_unapplied_files
    ! is_managed_file $PG_FAILOVER_UNIT || is_unit_running_and_enabled "${PG_FAILOVER_UNIT##*/}" || echo $PG_FAILOVER_UNIT
    pg_config_is_current || echo "$PATRONI_TEMPLATE"
    # Patroni rewrites pg_hba.conf when it starts.
    [ "$(pg_fact TLS)" != required ] || ! postgresql_tls_accepts_plaintext || echo $PATRONI_UNIT
    pg_print_file_if_unapplied patroni $PATRONI_UNIT
    peer_tls_is_restart_deferred $ETCD_UNIT || pg_print_file_if_unapplied etcd $ETCD_UNIT
}

# pg_print_file_if_unapplied UNIT FILE: prints FILE if it has changed since the daemon started.
pg_print_file_if_unapplied() {
    local started_at
    started_at=$(running_process_start_time "$(unit_property "$1" MainPID)")
    [ -z "$started_at" ] || ! file_changed_while_running "$started_at" "$2" || echo "$2"
}

postgresql_health_problem() { pg_node_problems "$(pg_fact NODE)" | if pg_is_stopped_for_upgrade; then sed '/^PostgreSQL /d'; else cat; fi; }

postgresql_leave_service() {
    # Check even if this node is stopped: it may hold the newest data, and its disk may be about to be deleted.
    pg_require_healthy_peers "Cannot take this database out of service"
    pg_switch_over
    : >"$STOPPED"
    pg_stop
}

# Hands over the primary role when the load balancer is unreachable. Does not wait for a synchronous standby or a long
# checkpoint: by then, clients may reach this primary again.
postgresql_step_down() { ! patroni_find_node sync >/dev/null || pg_switch_over 1; }

# shellcheck disable=SC2046 # no word or one
postgresql_resume_service() { [ ! -e "$STOPPED" ] || systemctl start --no-block etcd $(pg_is_stopped_for_upgrade || echo patroni) || :; }

postgresql_describe_ongoing_sync() { ! pgrep -x pg_basebackup >/dev/null || pg_print_copy_in_progress; }
