#!/bin/sh
# A node that has taken the data of an older MariaDB brings its own tables up to date. Sourced by engine-galera.sh.
set -eu

version_lacks() (
    [ "$(galera_wsrep ready)" = ON ] || exit 0
    ! history_is_older "$(history_server_version)" "$FIRST_VERSION" || exit 0
    [ "$(history_data_version)" = "$(history_server_version)" ] || echo "of MariaDB $(history_data_version), and $(history_server_version) runs"
)

# Debian would do it, but goes by a file that the installation has written and a state transfer leaves. Nothing of it is replicated.
version_apply() (
    [ -n "$(version_lacks)" ] || exit 0
    from=$(history_data_version) to=$(history_server_version)
    history_is_older "$from" "$to" || fail "this node has taken data of MariaDB $from, which $to is not made for. $ONE_WAY"
    words=$(mariadb-upgrade --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --force --skip-write-binlog --silent 2>&1) ||
        fail "mariadb-upgrade fails, and the next push tries it again: $words"
    echo "SET wsrep_on = OFF, sql_log_bin = OFF, enforce_storage_engine = NULL; CREATE TABLE mysql.${UPGRADED##*/}$(echo "$to" | tr . _) (i INT) ENGINE = Aria" | galera_sql
    log "mariadb: has upgraded its tables from $from to $to"
)
