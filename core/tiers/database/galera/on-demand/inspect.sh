#!/bin/sh
# Prints what this node says of itself, for galera.ts; nothing when MariaDB does not answer.
set -eu

said=$(echo "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state_comment', 'wsrep_ready', 'wsrep_cluster_status',
    'wsrep_cluster_size', 'wsrep_cluster_state_uuid', 'wsrep_incoming_addresses', 'wsrep_local_recv_queue')" |
    timeout 3 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 \
        --batch --skip-column-names 2>/dev/null) || exit 0
printf '%s\n' "$said" | tr '\t' ' '
[ ! -e /run/mysqld/aside ] || echo 'disk full: it takes no clients until you make room'
echo "SELECT CONCAT('unreplicated ', GROUP_CONCAT(CONCAT_WS(':', engine, IFNULL(table_rows, 0), HEX(table_schema), HEX(table_name))))
    FROM information_schema.tables WHERE engine <> 'InnoDB' AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
    HAVING COUNT(*) > 0" |
    timeout 10 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 --batch --skip-column-names 2>/dev/null || :

# By its own scripts, as a push judges it. Where they are older, or damaged, others tell of that.
# shellcheck disable=SC2016 # for that shell
judge='. "$HERE/common.sh"; . "$HERE/role-database.sh"; "$1_lacks" galera'
for what in account tls users version; do
    echo "$what $(HERE=/opt/ha-cluster timeout 5 sh -euc "$judge" sh $what 2>/dev/null </dev/null)"
done
