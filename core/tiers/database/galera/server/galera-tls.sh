#!/bin/sh
# MariaDB's hooks for database-tls.sh. Sourced after galera.sh.
set -eu

. "$HERE/database-tls.sh"

galera_tls_folder() { echo /etc/mysql/ha-cluster-tls; }

galera_tls_group() { echo mysql; }

galera_tls_reload() {
    local output
    # A MariaDB that is still starting has loaded the old certificates, and cannot reload them yet.
    wait_for "$MARIADB_WAIT_SECONDS" mariadb_is_active_or_stopped || return 1
    ! mariadb_is_stopped || return 0
    mariadb_require_responsive
    if [ "$(echo "SHOW VARIABLES LIKE 'ssl_key'" | galera_sql | cut -f 2)" = "$(galera_tls_folder)/node.pem" ]; then
        output=$(echo "SET wsrep_on = OFF; FLUSH LOCAL SSL" | galera_sql 2>&1) || fail "MariaDB failed to reload its certificates: $output"
    fi
    galera_runs_with_tls || return 0
    output=$(galera_set_provider_option socket.ssl_reload 1 2>&1) || fail "Galera failed to reload its certificates: $output"
    log "mariadb: loaded the new certificates without a restart"
}

galera_runs_with_tls() { [ "$(echo "SELECT @@wsrep_provider_options LIKE '%socket.ssl_cert = /%'" | galera_sql)" = 1 ]; }

galera_tls_peer_problem() {
    [ "$(peer_tls_stage galera "$GALERA_NODE_FILE")" = none ] || galera_runs_with_tls ||
        echo "replication is unencrypted, because another file in /etc/mysql sets wsrep_provider_options: remove it, and restart MariaDB"
}

galera_tls_accepts_plaintext() { [ "$(echo 'SELECT @@require_secure_transport' | galera_sql)" = 0 ]; }
