#!/bin/sh
# Runs mariadb-upgrade on a node that has copied its data from an older MariaDB version. Sourced by engine-galera.sh.
set -eu

# version_lacks: prints a message if the versions of the data and the server differ. Keep this name:
# on-demand/inspect.sh also calls it on servers with older scripts.
version_lacks() (
    [ "$(galera_wsrep_status ready)" = ON ] || exit 0
    ! galera_is_older_version "$(mariadb_server_version)" "$OLDEST_MARIADB_VERSION" || exit 0
    [ "$(mariadb_data_version)" = "$(mariadb_server_version)" ] || echo "tables from MariaDB $(mariadb_data_version) on a server that runs $(mariadb_server_version)"
)

# Debian's automatic upgrade does not run, because it checks a version file that the package wrote and that a state
# transfer leaves unchanged. The upgrade is not replicated.
mariadb_upgrade_tables() (
    [ -n "$(version_lacks)" ] || exit 0
    from=$(mariadb_data_version) to=$(mariadb_server_version)
    galera_is_older_version "$from" "$to" || fail "This node has data from MariaDB $from, which MariaDB $to does not support. $NEWER_IMAGE_HINT"
    output=$(mariadb-upgrade --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --force --skip-write-binlog --silent 2>&1) ||
        fail "mariadb-upgrade failed, and the next push will retry it: $output"
    echo "SET wsrep_on = OFF, sql_log_bin = OFF, enforce_storage_engine = NULL; CREATE TABLE mysql.${VERSION_TABLE_PREFIX##*/}$(echo "$to" | tr . _) (i INT) ENGINE = Aria" | galera_sql
    log "mariadb: the tables are up to date for $to"
)
