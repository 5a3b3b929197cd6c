#!/bin/sh
# The MariaDB test writes of `ha-cluster drill`. Prepended to commands/drill/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/galera && . /etc/ha-cluster/secrets/database

run_drill_sql() {
    MYSQL_PWD=$DATABASE_PASSWORD timeout "$TIMEOUT_SECONDS" mariadb --no-defaults --host="$VIP" --port="$VIP_PORT" --user="$DATABASE_USER" \
        --skip-ssl-verify-server-cert ${TLS:+--ssl-ca=/etc/mysql/ha-cluster-tls/ca.pem --ssl-verify-server-cert} --batch --skip-column-names --execute "$1" "$DATABASE"
}

create_drill_table() { run_drill_sql 'CREATE OR REPLACE TABLE ha_cluster_drill (number INT PRIMARY KEY) ENGINE = InnoDB'; }

write_drill_record() { run_drill_sql "INSERT INTO ha_cluster_drill VALUES ($1)"; }

list_drill_records() { run_drill_sql 'SELECT number FROM ha_cluster_drill'; }

drop_drill_table() { run_drill_sql 'DROP TABLE IF EXISTS ha_cluster_drill'; }
