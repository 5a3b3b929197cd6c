#!/bin/sh
# Exports PostgreSQL's connections, replication lag and size as metrics. Sourced by write-metrics.sh.
set -eu

. "$HERE/postgresql-ask.sh"

# The superuser has reserved connections. The lag is in bytes, like the limit in the read port's health check.
print_postgresql_health_metrics() {
    local name value
    [ -e "$PG_SETTINGS_FILE" ] || return 0
    pg_value "$(pg_fact NODE)" "SELECT 'connections', count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename <> 'postgres';
        SELECT 'connection_limit', current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int;
        SELECT 'lag_bytes', max(pg_current_wal_lsn() - replay_lsn) FROM pg_stat_replication WHERE replay_lsn IS NOT NULL HAVING count(*) > 0" |
        while read -r name value; do print_metric "database_$name" "$value"; done
}

print_postgresql_slow_metrics() {
    [ -e "$PG_SETTINGS_FILE" ] || return 0
    print_metric database_size_bytes "$(du -sB 1 "$PG_DATA/base" 2>/dev/null | cut -f 1)"
}
