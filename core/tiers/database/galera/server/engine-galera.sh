#!/bin/sh
# The engine hooks for MariaDB with Galera. Sourced by role-database.sh.
set -eu

. "$HERE/galera-history.sh"
. "$HERE/galera-sync.sh"
. "$HERE/galera.sh"
. "$HERE/galera-account.sh"
. "$HERE/galera-tls.sh"
. "$HERE/galera-version.sh"
. "$HERE/galera-options.sh"
. "$HERE/galera-zones.sh"

STATUS_SOCKET=/etc/systemd/system/galera-status.socket
SLOW_QUERY_SERVICE=/etc/systemd/system/galera-slow-queries.service
MONITOR_SERVICE=/etc/systemd/system/galera-monitor.service
BOOT_SERVICE=/etc/systemd/system/galera-boot.service

# Applier threads keep the session variables that they started with. They are replaced by doubling their number and
# halving it again: each old thread exits after its next transaction.
REPLACE_APPLIERS_SQL='SET @threads = @@wsrep_slave_threads;
    SET GLOBAL wsrep_slave_threads = 2 * @threads; DO SLEEP(0.5); SET GLOBAL wsrep_slave_threads = @threads'

# State transfers use mariadb-backup, socat and openssl.
galera_packages() { printf '%s\n' mariadb-server galera-4 mariadb-backup openssl rsync socat tzdata; }

galera_daemons() { printf '%s\n' mariadb mysql; }

# mariadbd --help validates the options without starting the server. For some invalid values it prints [ERROR] but
# still exits with 0.
galera_validate_config() {
    local options
    for options in "$GALERA_CONFIG" "$GALERA_DYNAMIC_CONFIG"; do
        validate_has_staged_file "$options" || continue
        validate_with_command mariadbd mariadbd --defaults-file="$VIEW$options" --user=mysql --help --verbose
        sed -i '/\[ERROR\]/!d' "$INCOMING/judgement"
        [ ! -s "$INCOMING/judgement" ] || validate_fail_with_output "mariadbd reports errors in the new configuration"
    done
    options_validate
}

# Only the package's installation creates the system tables, and a new host may have had the package already.
create_missing_system_tables() {
    local output
    [ "$BUNDLE" = files ] && [ ! -e "$GALERA_CONFIG" ] && [ -z "$(ls "$MARIADB_DATA_DIR" 2>/dev/null)" ] || return 0
    output=$(mariadb-install-db --no-defaults --user=mysql --datadir="$MARIADB_DATA_DIR" --skip-test-db --skip-name-resolve 2>&1) ||
        fail "Cannot create MariaDB's system tables: $output"
}

galera_pre_install() {
    create_missing_system_tables
    tls_refuse_skipped_rollout_step galera mariadb_is_synced
    # Applications expect a new value of database.tls to be in effect.
    if [ "$(mariadb_state)" = active ] && [ "$(grep -s ^TLS= "$INCOMING/files$GALERA_NODE_FILE")" = "$(grep -s ^TLS= "$GALERA_NODE_FILE")" ]; then
        peer_tls_defer_restart "$GALERA_NODE_FILE" "$GALERA_CONFIG"
    fi
    galera_require_safe_config_change "$INCOMING/changes"
}

galera_apply_config() {
    tls_install_certificates galera
    mariadb_apply_config
    tls_install_certificates galera # repeated, because the first call cannot reload certificates while MariaDB is still starting
    mariadb_upgrade_tables
    remove_unused_binary_logs
    apply_innodb_enforcement
    apply_dynamic_settings
    apply_status_service
    apply_boot_service
    update_running_unit galera-slow-queries.service
    update_running_unit galera-monitor.service
    if is_managed_file "$GALERA_CONFIG" && file_changed "$GALERA_NODE_FILE" "$GALERA_CONFIG" "$DATABASE_SECRET"; then create_or_update_app_account; fi
}

galera_pending_restart() { "$HERE/galera-sizes.sh" pending; }

galera_prepare_databases() { ! is_managed_file "$GALERA_CONFIG" || load_time_zones; }

# Once binary logging is off, MariaDB no longer expires the old log files.
remove_unused_binary_logs() {
    if file_changed "$GALERA_CONFIG" && [ "$(echo 'SELECT @@log_bin' | galera_sql 2>/dev/null)" = 0 ]; then rm -f /var/lib/mysql/ha-cluster-log.*; fi
}

# apply_innodb_enforcement: sets enforce_storage_engine, also to NULL, for which an option file has no syntax.
# Old applier threads would run an ALTER TABLE that the writer refuses.
apply_innodb_enforcement() {
    local wanted
    is_managed_file "$GALERA_DYNAMIC_CONFIG" || return 0
    if grep -q '^enforce_storage_engine ' "$GALERA_DYNAMIC_CONFIG"; then wanted="'InnoDB'"; else wanted=NULL; fi
    [ "$(echo "SELECT @@GLOBAL.enforce_storage_engine <=> $wanted" | galera_sql 2>/dev/null)" = 0 ] || return 0
    echo "SET GLOBAL enforce_storage_engine = $wanted; $REPLACE_APPLIERS_SQL" | galera_sql ||
        fail "Cannot set enforce_storage_engine on $(uname -n). See journalctl -u mariadb, then run pulumi up again."
    log "mariadb: set enforce_storage_engine to $wanted without a restart"
}

# Each "name = value" line of GALERA_DYNAMIC_CONFIG is valid SQL, both as an assignment and as a comparison.
apply_dynamic_settings() {
    local output old_tmpdir
    if ! is_managed_file "$GALERA_DYNAMIC_CONFIG" || are_dynamic_settings_applied; then return 0; fi
    old_tmpdir=$(read_innodb_tmpdir)
    output=$(sed -n 's/.* = .*/SET GLOBAL &;/p' "$GALERA_DYNAMIC_CONFIG" | galera_sql 2>&1) || fail "MariaDB rejected the settings in $GALERA_DYNAMIC_CONFIG: $output"
    [ "$old_tmpdir" = "$(read_innodb_tmpdir)" ] || echo "$REPLACE_APPLIERS_SQL" | galera_sql
    log "mariadb: applied the settings without a restart"
}

read_innodb_tmpdir() { echo 'SELECT @@GLOBAL.innodb_tmpdir' | galera_sql 2>/dev/null || :; }

are_dynamic_settings_applied() { [ "$(sed -n 's/.* = .*/SELECT @@GLOBAL.&;/p' "$GALERA_DYNAMIC_CONFIG" | galera_sql 2>/dev/null | sort -u)" = 1 ]; }

apply_status_service() {
    update_running_unit galera-status.socket
    is_managed_file $STATUS_SOCKET || return 0
    wait_for 20 is_status_service_ok || fail "The Galera status service on port $STATUS_PORT does not report this node as synced: $GALERA_STATUS_RESPONSE
$(recent_logs 'galera-status*')"
    log "galera-status: responding on port $STATUS_PORT"
}

# galera-boot.service is enabled but not started, because the push has already started MariaDB.
apply_boot_service() {
    if is_managed_file $BOOT_SERVICE; then
        keep_running_at_boot galera-boot.service
    else
        systemctl -q disable --now galera-boot.service 2>/dev/null || :
    fi
}

# is_status_service_ok: checks both the path that peers request (/) and the load balancers' health check (/synced).
is_status_service_ok() {
    local path
    for path in / /synced; do
        GALERA_STATUS_RESPONSE=$("$HERE/ask.sh" http "$(setting "$GALERA_NODE_FILE" NODE)" "$STATUS_PORT" $path 3 2>&1) || return 1
    done
}

galera_unapplied_files() {
    is_managed_file "$GALERA_CONFIG" || return 0
    if ! is_unit_running_and_enabled mariadb || ! galera_is_cluster_member || galera_is_stuck_as_donor; then
        echo "$GALERA_NODE_FILE"
    elif ! peer_tls_is_restart_deferred "$GALERA_CONFIG" && file_changed_while_running "$(running_process_start_time "$(unit_property mariadb MainPID)")" "$GALERA_CONFIG"; then
        echo "$GALERA_CONFIG"
    fi
    [ -z "$(account_lacks)$(version_lacks)" ] && tls_is_up_to_date galera || echo "$GALERA_NODE_FILE"
    ! is_managed_file "$GALERA_DYNAMIC_CONFIG" || are_dynamic_settings_applied || echo "$GALERA_DYNAMIC_CONFIG"
    are_time_zones_current || echo /usr/share/zoneinfo
    ! is_managed_file "$STATUS_SOCKET" || is_unit_running_and_enabled galera-status.socket || echo "$STATUS_SOCKET"
    ! is_managed_file "$SLOW_QUERY_SERVICE" || is_unit_running_and_enabled galera-slow-queries || echo "$SLOW_QUERY_SERVICE"
    ! is_managed_file "$MONITOR_SERVICE" || is_unit_running_and_enabled galera-monitor || echo "$MONITOR_SERVICE"
    ! is_managed_file "$BOOT_SERVICE" || systemctl -q is-enabled galera-boot.service || echo "$BOOT_SERVICE"
}

# Quotes only the first line of the response's body, because the rest is meant for the other nodes.
galera_health_problem() {
    is_status_service_ok || echo "MariaDB is $(mariadb_state), and not synced: $(echo "$GALERA_STATUS_RESPONSE" | sed '/^HTTP/d; /[[:alpha:]]/!d; q')"
}

galera_leave_service() {
    # Check even if MariaDB is stopped: this server may have the newest data, and its disk may be about to be deleted.
    galera_require_synced_peers "Cannot take this database out of service"
    [ "$(mariadb_state)" = active ] || return 0
    galera_drain_clients
    : >"$STOPPED"
    systemctl stop mariadb
}

# Also checks LEAVING_MARK, because an earlier attempt to decommission this server may have stopped MariaDB.
galera_resume_service() {
    if [ -e "$STOPPED" ] || [ -e "$LEAVING_MARK" ]; then systemctl start --no-block mariadb || :; fi
}

galera_describe_ongoing_sync() { ! galera_is_joining || sync_progress_message; }
