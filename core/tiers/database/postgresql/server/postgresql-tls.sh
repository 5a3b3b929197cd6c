#!/bin/sh
# PostgreSQL's hooks for database-tls.sh. Source it after postgresql-ask.sh.
set -eu

. "$HERE/database-tls.sh"
. "$HERE/postgresql-config.sh"
. "$HERE/postgresql-leave.sh"

postgresql_tls_folder() { echo "$PG_TLS_FOLDER"; }

postgresql_tls_group() { if tls_is_witness; then echo root; else echo postgres; fi; }

# A witness restarts instead.
postgresql_tls_reload() {
    ! tls_is_witness || return 0
    pg_reload
    pg_config_is_current || pg_reload_config
    restart_etcd_for_new_authorities
}

# etcd reads its certificate authorities only when it starts. Patroni keeps the leader lock through the other members.
restart_etcd_for_new_authorities() {
    [ -e "$ETCD_TLS_FOLDER/ca.pem" ] && systemctl -q is-active etcd && ! cmp -s "$ETCD_TLS_FOLDER/ca.pem" "$PG_TLS_FOLDER/ca.pem" || return 0
    etcd_step_down 0
    { systemctl restart etcd && wait_for 60 etcd_is_voter "$(pg_fact NODE)"; } || fail "etcd did not return with the new certificates. Recent logs:
$(recent_logs etcd)"
    log "etcd: restarted with the new certificates"
}

postgresql_tls_accepts_plaintext() {
    [ "$(pg_value "$(pg_fact NODE)" "SELECT bool_or(type IN ('host', 'hostnossl') AND auth_method <> 'reject') FROM pg_hba_file_rules")" = t ]
}

postgresql_tls_peer_problem() { pg_config_is_current || echo "$PATRONI_CONFIG was edited or removed"; }
