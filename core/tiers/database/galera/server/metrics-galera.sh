#!/bin/sh
# Exports MariaDB's connections, replication lag and size as metrics. Sourced by write-metrics.sh.
set -eu

# A stall that has ended is reported for ten minutes, because it may be shorter than the interval between two checks.
describe_recent_stall() {
    case $(find /run/galera-monitor -type f \( -name behind -o -mmin -10 \) -printf '%f ' 2>/dev/null) in
    *disk-hung*) echo 'its disk hung, so MariaDB was killed. It rejoins when the disk works' ;;
    *behind*) echo 'it was stuck applying writes, as behind a table lock, and left flow control. It rejoins when it has caught up' ;;
    esac
}

# Counts only connections over the network, because the local ones are ha-cluster's and Galera's own.
print_galera_health_metrics() {
    local name value
    [ -e /etc/ha-cluster/galera ] || return 0
    print_problem stuck database "$(describe_recent_stall)"
    echo "SELECT 'connections', COUNT(*) FROM information_schema.processlist WHERE host LIKE '%:%';
        SELECT 'connection_limit', @@max_connections;
        SELECT 'lag_transactions', variable_value FROM information_schema.global_status WHERE variable_name = 'wsrep_local_recv_queue'" |
        timeout -k 1 5 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --batch --skip-column-names 2>/dev/null |
        while read -r name value; do print_metric "database_$name" "$value"; done
}

# Each database is a folder. The files beside them are logs and caches.
print_galera_slow_metrics() {
    [ -e /etc/ha-cluster/galera ] || return 0
    print_metric database_size_bytes "$(du -scB 1 /var/lib/mysql/*/ 2>/dev/null | tail -n 1 | cut -f 1)"
}
