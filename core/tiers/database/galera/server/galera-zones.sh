#!/bin/sh
# Loads MariaDB's time zone tables from the tzdata package. Sourced by engine-galera.sh.
#
# Galera does not replicate these tables, but a full state transfer copies them. The loaded version is therefore
# recorded with the data, as a table comment.
set -eu

are_time_zones_current() {
    [ "$(echo "SELECT table_comment FROM information_schema.tables WHERE table_schema = 'mysql' AND table_name = 'time_zone'" |
        galera_sql 2>/dev/null)" = "tzdata $(package_version tzdata)" ]
}

# Only the INSERT statements of mariadb-tzinfo-to-sql are used. Its own script empties the tables before it locks them,
# so a concurrent CONVERT_TZ could return NULL.
load_time_zones() {
    ! are_time_zones_current || return 0
    # The lowercase folders, posix and right, hold variants of every zone, and would triple the time to load.
    mkdir -p "$INCOMING/zones"
    cp -rL /usr/share/zoneinfo/[A-Z]* "$INCOMING/zones"
    mariadb-tzinfo-to-sql --skip-write-binlog "$INCOMING/zones" >"$INCOMING/zones.sql"
    GALERA_SQL_SECONDS=120 galera_sql <<SQL || fail "Cannot load the time zone tables on $(uname -n). See journalctl -u mariadb, then run pulumi up again."
SET wsrep_on = OFF, sql_log_bin = OFF, enforce_storage_engine = NULL;
USE mysql;
LOCK TABLES time_zone WRITE, time_zone_name WRITE, time_zone_transition WRITE, time_zone_transition_type WRITE;
DELETE FROM time_zone; DELETE FROM time_zone_name; DELETE FROM time_zone_transition; DELETE FROM time_zone_transition_type;
$(sed -n '/^INSERT /,/^UNLOCK TABLES/p' "$INCOMING/zones.sql")
ALTER TABLE time_zone COMMENT = 'tzdata $(package_version tzdata)';
FLUSH LOCAL TABLES time_zone, time_zone_name, time_zone_transition, time_zone_transition_type;
SQL
    log "mariadb: loaded the time zone tables"
}
