#!/bin/sh
# The PostgreSQL test writes of `ha-cluster drill`. Prepended to operations/measure/probes/writes.sh.
HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

PGPASSWORD=$(setting /etc/ha-cluster/secrets/database DATABASE_PASSWORD)
PGUSER=$(pg_login "$PGPASSWORD") PGDATABASE=$(pg_fact DATABASE)
export PGPASSWORD PGUSER PGDATABASE

writes_sql() { timeout "$TIMEOUT_SECONDS" psql -XwqAt -h "$VIP" -p "$VIP_PORT" -c "$1"; }

writes_create_table() { writes_drop_table && writes_sql 'CREATE TABLE ha_cluster_drill (number int PRIMARY KEY)'; }

writes_one() { writes_sql "INSERT INTO ha_cluster_drill VALUES ($1)"; }

writes_read_back() { writes_sql 'SELECT number FROM ha_cluster_drill'; }

writes_drop_table() { writes_sql 'DROP TABLE IF EXISTS ha_cluster_drill'; }
