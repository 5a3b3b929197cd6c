#!/bin/sh
# Generates Patroni's configuration file from the pushed template. Source it after postgresql-ask.sh.
set -eu

# pg_print_config: adds the password of Patroni's API, which is derived from the nodes' key and so rotates with it.
pg_print_config() {
    local stage password
    stage=$(pg_tls_stage)
    password=$({ echo 'patroni api' && sed '/END PRIVATE KEY/q' "$PG_TLS_FOLDER/node.pem"; } | sha256sum | cut -c 1-64)
    echo "# Generated from $PATRONI_TEMPLATE. Changes are overwritten."
    printf '  authentication: { username: patroni, password: "%s" }\n' "$password" | sed '/^restapi:$/r /dev/stdin' "$PATRONI_TEMPLATE" |
        if pg_requires_peer_certificates; then cat; else sed 's/sslmode: verify-ca/sslmode: prefer/; s/hostssl \(.* trust\) clientcert=verify-ca/host \1/'; fi |
        sed "s/^  protocol: https\$/  protocol: $(etcd_own_scheme)/"
    [ "$stage" = used ] || echo "tags: { $PG_TLS_STAGE_TAG: $stage }"
}

# The files of an earlier release include the configuration itself, and no template.
pg_config_is_current() { [ ! -e "$PATRONI_TEMPLATE" ] || pg_print_config | cmp -s - "$PATRONI_CONFIG"; }

pg_write_config() {
    ! pg_config_is_current || return 0
    pg_print_config | install -m 0640 -g postgres /dev/stdin "$PATRONI_CONFIG.new"
    sync "$PATRONI_CONFIG.new"
    mv "$PATRONI_CONFIG.new" "$PATRONI_CONFIG"
}

# pg_reload_config: Patroni applies every part of its file that can change without a restart.
pg_reload_config() {
    local pid
    pg_write_config
    pid=$(unit_property patroni MainPID)
    [ "$pid" = 0 ] || kill -HUP "$pid"
}

pg_has_loaded_config() {
    [ "$(grep -v '^#' "$PG_DATA/pg_hba.conf" | grep .)" = "$(sed -n 's/^    - //p' "$PATRONI_CONFIG")" ] &&
        { [ ! -e "$PATRONI_TEMPLATE" ] || [ "$(pg_value "$(pg_fact NODE)" 'SHOW ssl')" = on ]; }
}

pg_wait_for_config() {
    wait_for 30 pg_has_loaded_config || fail "Patroni did not load $PATRONI_CONFIG. Recent logs:
$(recent_logs patroni)"
    # Standbys that connected before this node offered TLS reconnect with it at once.
    pg_value "$(pg_fact NODE)" "SELECT pg_terminate_backend(pid) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)
        WHERE NOT ssl AND state = 'streaming' AND current_setting('ssl')::bool" >/dev/null || :
}
