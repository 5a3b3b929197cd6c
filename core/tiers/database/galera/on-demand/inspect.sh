#!/bin/sh
# Prints this node's status for parseStatus in galera.ts. Prints nothing if MariaDB does not respond.
set -eu

status=$(echo "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state_comment', 'wsrep_ready', 'wsrep_cluster_status',
    'wsrep_cluster_size', 'wsrep_cluster_state_uuid', 'wsrep_incoming_addresses', 'wsrep_local_recv_queue')" |
    timeout 3 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 \
        --batch --skip-column-names 2>/dev/null) || exit 0
printf '%s\n' "$status" | tr '\t' ' '
[ ! -e /run/mysqld/aside ] || echo 'disk full: the node is out of rotation until you free some space'
[ -z "${STATUS_ONLY-}" ] || exit 0
echo "SELECT CONCAT('unreplicated ', GROUP_CONCAT(CONCAT_WS(':', engine, IFNULL(table_rows, 0), HEX(table_schema), HEX(table_name))))
    FROM information_schema.tables WHERE engine <> 'InnoDB' AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
    HAVING COUNT(*) > 0" |
    timeout 10 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 --batch --skip-column-names 2>/dev/null || :
if [ -e /opt/ha-cluster/galera-primary-keys.sh ]; then
    # shellcheck source=/dev/null
    (. /opt/ha-cluster/galera-primary-keys.sh && galera_missing_primary_keys_query "NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')") |
        timeout 5 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 --default-character-set=utf8mb4 --batch --skip-column-names 2>/dev/null |
        awk '{ print "no-primary-key-" NR, $0 }'
fi

# Detect drift with the server's installed scripts, as a push does. Other checks report outdated or damaged scripts.
# The *_lacks function names must stay the same across releases.
# shellcheck disable=SC2016 # expanded by the inner shell
drift_script='. "$HERE/common.sh"; . "$HERE/role-database.sh"; "$1_lacks" galera'
for topic in account tls users version; do
    echo "$topic $(HERE=/opt/ha-cluster timeout 5 sh -euc "$drift_script" sh $topic 2>/dev/null </dev/null)"
done
