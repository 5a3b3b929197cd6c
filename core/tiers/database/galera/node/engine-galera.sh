#!/bin/sh
# MariaDB with Galera: what role-database.sh asks of an engine. Sourced by it.
set -eu

. "$HERE/galera-history.sh"
. "$HERE/galera-sync.sh"
. "$HERE/galera.sh"
. "$HERE/galera-account.sh"
. "$HERE/galera-tls.sh"
. "$HERE/galera-version.sh"

STATUS_SOCKET=/etc/systemd/system/galera-status.socket
BOOT_SERVICE=/etc/systemd/system/galera-boot.service

# rsync carries the state to a node that joins; with TLS, or above a size, mariadb-backup and socat do.
galera_packages() {
    printf '%s\n' mariadb-server galera-4 rsync socat
    ! grep -qs ^TLS= "$INCOMING/files$GALERA" "$GALERA" "$INCOMING/files$GALERA_TRANSFERS" "$GALERA_TRANSFERS" ||
        printf '%s\n' mariadb-backup openssl
}

galera_daemons() { printf '%s\n' mariadb mysql; }

# mariadbd --help reads and checks its options and starts nothing. A bad value may leave the exit
# code at 0 and only say [ERROR].
galera_validate() {
    local options
    for options in "$GALERA_CONFIG" "$GALERA_SETTINGS"; do
        validate_in_view "$options" || continue
        validate_by mariadbd mariadbd --defaults-file="$VIEW$options" --user=mysql --help --verbose
        sed -i '/\[ERROR\]/!d' "$INCOMING/judgement"
        [ ! -s "$INCOMING/judgement" ] || validate_refuse "mariadbd complains about the new files"
    done
}

galera_pre_install() {
    tls_refuses_leap
    galera_refuses_change "$INCOMING/changes"
}

galera_apply() {
    tls_apply
    mariadb_apply
    tls_apply # of one that was starting
    tls_forget
    version_apply
    binary_log_forget
    enforcement_apply
    settings_apply
    status_apply
    boot_apply
    if file_owned "$GALERA_CONFIG" && file_changed "$GALERA" "$GALERA_CONFIG" "$DATABASE_SECRET"; then account_apply; fi
}

# binary_log_forget: without one, nothing has its files run out.
binary_log_forget() {
    if file_changed "$GALERA_CONFIG" && [ "$(echo 'SELECT @@log_bin' | galera_sql 2>/dev/null)" = 0 ]; then rm -f /var/lib/mysql/ha-cluster-log.*; fi
}

# enforcement_apply: sets enforce_storage_engine, also to NULL, for which an option file has no syntax.
#
# Applier threads keep the value that they started with, and would run an ALTER TABLE that the writer refuses. They are replaced by
# doubling their number and halving it again: each old thread exits after its next transaction.
enforcement_apply() {
    local wanted
    file_owned "$GALERA_SETTINGS" || return 0
    if grep -q '^enforce_storage_engine ' "$GALERA_SETTINGS"; then wanted="'InnoDB'"; else wanted=NULL; fi
    [ "$(echo "SELECT @@GLOBAL.enforce_storage_engine <=> $wanted" | galera_sql 2>/dev/null)" = 0 ] || return 0
    echo "SET GLOBAL enforce_storage_engine = $wanted; SET @threads = @@wsrep_slave_threads;
        SET GLOBAL wsrep_slave_threads = 2 * @threads; DO SLEEP(0.5); SET GLOBAL wsrep_slave_threads = @threads" | galera_sql ||
        fail "Cannot set enforce_storage_engine on $(uname -n). See journalctl -u mariadb, then run pulumi up again."
    log "mariadb: set enforce_storage_engine to $wanted without a restart"
}

# A line of the file is an assignment in SQL, and a comparison.
settings_apply() {
    local words
    if ! file_owned "$GALERA_SETTINGS" || settings_hold; then return 0; fi
    words=$(sed -n 's/.* = .*/SET GLOBAL &;/p' "$GALERA_SETTINGS" | galera_sql 2>&1) || fail "MariaDB does not take $GALERA_SETTINGS: $words"
    log "mariadb: has taken its settings, without a restart"
}

settings_hold() { [ "$(sed -n 's/.* = .*/SELECT @@GLOBAL.&;/p' "$GALERA_SETTINGS" | galera_sql 2>/dev/null | sort -u)" = 1 ]; }

status_apply() {
    running_unit_apply galera-status.socket
    file_owned $STATUS_SOCKET || return 0
    wait_for 20 status_answers || fail "the status service on port $STATUS_PORT does not say that this node is synced: $STATUS_SAID
$(recent_logs 'galera-status*')"
    log "galera-status: answers on port $STATUS_PORT"
}

# Runs at boots only; here MariaDB is already where it shall be.
boot_apply() {
    if file_owned $BOOT_SERVICE; then
        keep_running_at_boot galera-boot.service
    else
        systemctl -q disable --now galera-boot.service 2>/dev/null || :
    fi
}

# status_answers: what other nodes ask, and what load balancers do.
status_answers() {
    local question
    for question in / /synced; do
        STATUS_SAID=$("$HERE/ask.sh" http "$(setting "$GALERA" NODE)" "$STATUS_PORT" $question 3 2>&1) || return 1
    done
}

galera_unapplied_files() {
    file_owned "$GALERA_CONFIG" || return 0
    if ! is_running mariadb || ! galera_in_cluster || galera_stuck_as_donor || [ -e "$ASIDE" ]; then
        echo "$GALERA"
    elif changed_while_running "$(running_since "$(unit_property mariadb MainPID)")" "$GALERA_CONFIG"; then
        echo "$GALERA_CONFIG"
    fi
    [ -z "$(account_lacks)$(version_lacks)" ] && tls_holds || echo "$GALERA"
    ! file_owned "$GALERA_SETTINGS" || settings_hold || echo "$GALERA_SETTINGS"
    ! file_owned "$STATUS_SOCKET" || is_running galera-status.socket || echo "$STATUS_SOCKET"
    ! file_owned "$BOOT_SERVICE" || systemctl -q is-enabled galera-boot.service || echo "$BOOT_SERVICE"
}

galera_health_problem() { status_answers || echo "MariaDB is $(mariadb_state), and not synced: $STATUS_SAID"; }

galera_leave_service() {
    # Also where MariaDB is stopped: what this machine has may be the newest, and its disk may be about to go.
    galera_need_peers "this database is about to go"
    [ "$(mariadb_state)" = active ] || return 0
    galera_send_clients_away
    : >"$STOPPED"
    systemctl stop mariadb
}

# The mark: MariaDB was stopped by a farewell before this one.
galera_resume_service() {
    if [ -e "$STOPPED" ] || [ -e "$LEAVING_MARK" ]; then systemctl start --no-block mariadb || :; fi
}

galera_background_task() { ! sync_joining || sync_join_words; }
