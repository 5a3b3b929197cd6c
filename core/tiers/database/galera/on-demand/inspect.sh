#!/bin/sh
# Prints this node's status for parseStatus in galera.ts. Prints nothing if MariaDB does not respond.
set -eu

status=$(echo "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state_comment', 'wsrep_ready', 'wsrep_cluster_status',
    'wsrep_cluster_size', 'wsrep_cluster_state_uuid', 'wsrep_incoming_addresses', 'wsrep_local_recv_queue')" |
    timeout 3 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 \
        --batch --skip-column-names 2>/dev/null) || exit 0
printf '%s\n' "$status" | tr '\t' ' '
[ -z "${STATUS_ONLY-}" ] || exit 0
echo "restart $(/opt/ha-cluster/galera-sizes.sh pending 2>/dev/null </dev/null)"
echo "SELECT CONCAT('unreplicated ', GROUP_CONCAT(CONCAT_WS(':', engine, IFNULL(table_rows, 0), HEX(table_schema), HEX(table_name))))
    FROM information_schema.tables WHERE engine <> 'InnoDB' AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
    HAVING COUNT(*) > 0" |
    timeout 10 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 --batch --skip-column-names 2>/dev/null || :
# shellcheck source=/dev/null
(. /opt/ha-cluster/galera-primary-keys.sh && galera_missing_primary_keys_query "NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')") |
    timeout 5 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 --default-character-set=utf8mb4 --batch --skip-column-names 2>/dev/null |
    awk '{ print "no-primary-key-" NR, $0 }'

# A checksum of each replicated table's columns, indexes and constraints, as DATABASE:TABLE:CHECKSUM with the names in
# hexadecimal. It is one line, so that a query that times out prints no partial list.
in_databases="table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"
table="CONCAT(HEX(table_schema), ':', HEX(table_name))"
echo "SET group_concat_max_len = 16000000;
    SELECT CONCAT('schema ', IFNULL(GROUP_CONCAT(name, ':', total), '')) FROM (SELECT name, SUM(part) AS total FROM (
        SELECT $table AS name, 1 AS is_replicated, 0 AS part FROM information_schema.tables WHERE $in_databases AND engine = 'InnoDB'
        UNION ALL SELECT $table, 0, CRC32(CONCAT_WS(' ', ordinal_position, column_name, column_type, is_nullable, collation_name))
            FROM information_schema.columns WHERE $in_databases
        UNION ALL SELECT $table, 0, CRC32(CONCAT_WS(' ', index_name, non_unique, seq_in_index, column_name, sub_part))
            FROM information_schema.statistics WHERE $in_databases
        UNION ALL SELECT $table, 0, CRC32(CONCAT_WS(' ', constraint_type, constraint_name))
            FROM information_schema.table_constraints WHERE $in_databases
    ) AS parts WHERE name NOT LIKE CONCAT('%', HEX('_unreplicated')) GROUP BY name HAVING MAX(is_replicated)) AS totals" |
    timeout 10 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 --default-character-set=utf8mb4 --batch --skip-column-names 2>/dev/null || :

# Detect drift with the server's installed scripts, as a push does. Other checks report outdated or damaged scripts.
# The *_lacks function names must stay the same across releases.
# shellcheck disable=SC2016 # expanded by the inner shell
drift_script='. "$HERE/common.sh"; . "$HERE/role-database.sh"; "$1_lacks" galera'
for topic in account tls users version; do
    echo "$topic $(HERE=/opt/ha-cluster timeout 5 sh -euc "$drift_script" sh $topic 2>/dev/null </dev/null)"
done
