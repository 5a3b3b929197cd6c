#!/bin/sh
# The certificates that MariaDB reads. They are copies, as secrets come to a machine before its user does. Sourced, after galera.sh.
set -eu

TLS_FOLDER=/etc/mysql/ha-cluster-tls
TLS_MEANWHILE=$STATE/galera-certificates # in the place of what was pushed; see galera-certificates.sh
TLS_TAKEN=$TLS_FOLDER/taken              # what MariaDB has read, or will when it starts

tls_pushed() { [ ! -e "$GALERA" ] || setting "$GALERA" CERTIFICATES; }

tls_source() { if [ -e "$TLS_MEANWHILE" ]; then echo "$TLS_MEANWHILE"; else tls_pushed; fi; }

# tls_part NAME: see CERTIFICATES_FILE in tiers/database/tls.ts. Key and chain stay one file: a state transfer may read them at any moment.
tls_part() {
    case $1 in
    ca.pem) sed '/BEGIN PRIVATE KEY/,$d' "$(tls_source)" ;;
    node.pem) sed -n '/BEGIN PRIVATE KEY/,$p' "$(tls_source)" ;;
    esac
}

tls_holds() {
    local part
    [ -n "$(tls_pushed)" ] || return 0
    for part in ca.pem node.pem; do tls_part $part | cmp -s - $TLS_FOLDER/$part || return 1; done
    cmp -s "$(tls_source)" $TLS_TAKEN
}

tls_step() { case $(setting "$1" TLS) in offered) echo 1 ;; used) echo 2 ;; required) echo 3 ;; *) echo 0 ;; esac }

# As change/checks/tls.ts does, which goes by a state that may be older than this machine.
tls_refuses_leap() {
    local stands
    [ -e "$INCOMING/files$GALERA" ] && [ -e "$GALERA" ] && synced || return 0
    case $(($(tls_step "$INCOMING/files$GALERA") - $(tls_step "$GALERA"))) in -1 | 0 | 1) return ;; esac
    stands=$(setting "$GALERA" TLS)
    fail "this database is at \`database.tls: ${stands:-none}\`, and takes one step in each run: see docs/database-tls.md"
}

tls_apply() {
    local part
    ! tls_holds || return 0
    [ -s "$(tls_source)" ] || fail "want the database's certificates in $(tls_source): they come with the secrets"
    install -d -m 0750 -g mysql $TLS_FOLDER
    rm -f $TLS_TAKEN
    for part in ca.pem node.pem; do
        tls_part $part | install -m 0640 -g mysql /dev/stdin $TLS_FOLDER/new
        sync $TLS_FOLDER/new
        mv $TLS_FOLDER/new $TLS_FOLDER/$part
    done
    sync $TLS_FOLDER
    # One that is starting has read the old ones, and can't be told yet.
    wait_for "$SETTLE_SECONDS" mariadb_settled || return 0
    mariadb_stopped || tls_reload
    install -m 0600 "$(tls_source)" $TLS_TAKEN
}

tls_reload() {
    local words
    galera_ask_membership
    [ "$(echo "SHOW VARIABLES LIKE 'ssl_key'" | galera_sql | cut -f 2)" = $TLS_FOLDER/node.pem ] || return 0
    words=$(echo "SET wsrep_on = OFF; FLUSH LOCAL SSL; SET GLOBAL wsrep_provider_options = 'socket.ssl_reload=1'" | galera_sql 2>&1) ||
        fail "MariaDB does not take its certificates: $words"
    log "mariadb: has taken other certificates, without a restart"
}

# When MariaDB runs without.
tls_forget() { [ -n "$(tls_pushed)" ] || rm -rf $TLS_FOLDER "$TLS_MEANWHILE"; }

# tls_lacks: what somebody has changed by hand.
tls_lacks() {
    if ! tls_holds; then
        echo "MariaDB has other certificates in $TLS_FOLDER"
    elif [ "$(setting "$GALERA" TLS)" = required ] && [ "$(echo 'SELECT @@require_secure_transport' | galera_sql)" = 0 ]; then
        echo "clients are let in without"
    fi
}
