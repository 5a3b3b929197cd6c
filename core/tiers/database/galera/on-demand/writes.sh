#!/bin/sh
# The MariaDB test writes of `ha-cluster drill`. Prepended to operations/measure/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/galera && . /etc/ha-cluster/secrets/database

writes_sql() {
    MYSQL_PWD=$DATABASE_PASSWORD timeout "$TIMEOUT_SECONDS" mariadb --no-defaults --host="$VIP" --port="$VIP_PORT" --user="$DATABASE_USER" \
        ${TLS:+--ssl-ca=/etc/mysql/ha-cluster-tls/ca.pem --ssl-verify-server-cert} --batch --skip-column-names --execute "$1" "$DATABASE"
}

writes_create_table() { writes_sql 'CREATE OR REPLACE TABLE ha_cluster_drill (number INT PRIMARY KEY) ENGINE = InnoDB'; }

writes_one() { writes_sql "INSERT INTO ha_cluster_drill VALUES ($1)"; }

writes_read_back() { writes_sql 'SET wsrep_sync_wait = 1; SELECT number FROM ha_cluster_drill'; }

writes_drop_table() { writes_sql 'DROP TABLE IF EXISTS ha_cluster_drill'; }
