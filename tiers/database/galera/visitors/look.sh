#!/bin/sh
# Prints what this node says of itself, for galera.ts; nothing when MariaDB does not answer.
set -eu

said=$(echo "SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state_comment', 'wsrep_ready', 'wsrep_cluster_status',
    'wsrep_cluster_size', 'wsrep_cluster_state_uuid')" |
    timeout 3 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=2 \
        --batch --skip-column-names 2>/dev/null) || exit 0
printf '%s\n' "$said" | tr '\t' ' '

# By its own scripts, as a push judges it; those of earlier versions don't.
HERE=/opt/ha-cluster
grep -qs '^account_lacks' "$HERE/galera-account.sh" || exit 0
. "$HERE/common.sh"
# shellcheck source=/dev/null
. "$HERE/role-database.sh"
echo "account $(account_lacks)"
