#!/bin/sh
# The PostgreSQL test writes of `ha-cluster drill`. Prepended to commands/drill/probes/writes.sh.
HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

PGPASSWORD=$(setting /etc/ha-cluster/secrets/database DATABASE_PASSWORD)
PGUSER=$(pg_login "$PGPASSWORD") PGDATABASE=$(pg_fact DATABASE)
export PGPASSWORD PGUSER PGDATABASE

run_drill_sql() { timeout "$TIMEOUT_SECONDS" psql -XwqAt -h "$VIP" -p "$VIP_PORT" -c "$1"; }

create_drill_table() { drop_drill_table && run_drill_sql 'CREATE TABLE ha_cluster_drill (number int PRIMARY KEY)'; }

write_drill_record() { run_drill_sql "INSERT INTO ha_cluster_drill VALUES ($1)"; }

list_drill_records() { run_drill_sql 'SELECT number FROM ha_cluster_drill'; }

drop_drill_table() { run_drill_sql 'DROP TABLE IF EXISTS ha_cluster_drill'; }
