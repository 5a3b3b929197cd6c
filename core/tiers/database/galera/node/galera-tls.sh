#!/bin/sh
# Installs MariaDB's TLS certificates. They are copied from the pushed secret files, which arrive before the mysql user
# exists. Sourced after galera.sh.
set -eu

TLS_FOLDER=/etc/mysql/ha-cluster-tls
TLS_OVERRIDE_FILE=$STATE/galera-certificates # overrides the pushed certificates; see galera-certificates.sh
TLS_LOADED_FILE=$TLS_FOLDER/taken # the certificates that MariaDB has loaded, or will load at its next start

tls_deployed_certs_path() { [ ! -e "$GALERA_NODE_FILE" ] || setting "$GALERA_NODE_FILE" CERTIFICATES; }

tls_effective_certs_path() { if [ -e "$TLS_OVERRIDE_FILE" ]; then echo "$TLS_OVERRIDE_FILE"; else tls_deployed_certs_path; fi; }

# tls_extract_pem ca.pem|node.pem: prints that part of the certificates file (tiers/database/tls.ts). The key and its chain
# share one file so that they change atomically, because a state transfer may read them at any time.
tls_extract_pem() {
    case $1 in
    ca.pem) sed '/BEGIN PRIVATE KEY/,$d' "$(tls_effective_certs_path)" ;;
    node.pem) sed -n '/BEGIN PRIVATE KEY/,$p' "$(tls_effective_certs_path)" ;;
    esac
}

tls_is_up_to_date() {
    local part
    [ -n "$(tls_deployed_certs_path)" ] || return 0
    for part in ca.pem node.pem; do tls_extract_pem $part | cmp -s - $TLS_FOLDER/$part || return 1; done
    cmp -s "$(tls_effective_certs_path)" $TLS_LOADED_FILE
}

tls_rollout_step_number() { case $(setting "$1" TLS) in offered) echo 1 ;; used) echo 2 ;; required) echo 3 ;; *) echo 0 ;; esac }

# Refuses to skip a step of the TLS rollout (off, offered, used, required). Repeats the check in
# core/diff/checks/tls.ts, because the Pulumi state may be older than this server's files.
tls_refuse_skipped_rollout_step() {
    local current_step
    [ -e "$INCOMING/files$GALERA_NODE_FILE" ] && [ -e "$GALERA_NODE_FILE" ] && mariadb_is_synced || return 0
    case $(($(tls_rollout_step_number "$INCOMING/files$GALERA_NODE_FILE") - $(tls_rollout_step_number "$GALERA_NODE_FILE"))) in -1 | 0 | 1) return ;; esac
    current_step=$(setting "$GALERA_NODE_FILE" TLS)
    fail "This database is at \`database.tls: ${current_step:-none}\`, which can change by only one step per run. See docs/database-tls.md."
}

tls_install_certificates() {
    local part
    ! tls_is_up_to_date || return 0
    [ -s "$(tls_effective_certs_path)" ] || fail "The database certificates are missing from $(tls_effective_certs_path). The secrets bundle must be pushed first."
    install -d -m 0750 -g mysql $TLS_FOLDER
    rm -f $TLS_LOADED_FILE
    for part in ca.pem node.pem; do
        tls_extract_pem $part | install -m 0640 -g mysql /dev/stdin $TLS_FOLDER/new
        sync $TLS_FOLDER/new
        mv $TLS_FOLDER/new $TLS_FOLDER/$part
    done
    sync $TLS_FOLDER
    # A MariaDB that is still starting has loaded the old certificates, and cannot reload them yet.
    wait_for "$MARIADB_WAIT_SECONDS" mariadb_is_active_or_stopped || return 0
    mariadb_is_stopped || tls_reload_certificates
    install -m 0600 "$(tls_effective_certs_path)" $TLS_LOADED_FILE
}

tls_reload_certificates() {
    local output
    mariadb_require_responsive
    [ "$(echo "SHOW VARIABLES LIKE 'ssl_key'" | galera_sql | cut -f 2)" = $TLS_FOLDER/node.pem ] || return 0
    output=$(echo "SET wsrep_on = OFF; FLUSH LOCAL SSL" | galera_sql 2>&1 && galera_set_provider_option socket.ssl_reload 1 2>&1) ||
        fail "MariaDB failed to reload its certificates: $output"
    log "mariadb: loaded the new certificates without a restart"
}

# Deletes the certificates if TLS is off. Call it only after MariaDB has restarted without them.
tls_remove_if_disabled() { [ -n "$(tls_deployed_certs_path)" ] || rm -rf $TLS_FOLDER "$TLS_OVERRIDE_FILE"; }

# tls_lacks: prints how the TLS setup differs from the deployed one. Keep this name: on-demand/inspect.sh also calls it
# on servers with older scripts.
tls_lacks() {
    if ! tls_is_up_to_date; then
        echo "the certificates in $TLS_FOLDER differ from the pushed ones"
    elif [ "$(setting "$GALERA_NODE_FILE" TLS)" = required ] && [ "$(echo 'SELECT @@require_secure_transport' | galera_sql)" = 0 ]; then
        echo "clients can connect without TLS"
    fi
}
