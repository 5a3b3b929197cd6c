#!/bin/sh
# Starts the MariaDB client for `ha-cluster sql`. Sourced by sql.sh.
set -eu

# The Unix socket counts as a secure transport, so this works with any `database.tls`.
galera_sql_client() {
    local user="${1:-root}"
    export MYSQL_PWD="$2" MYSQL_HISTFILE=/dev/null
    shift 2
    [ "$INPUT" = terminal ] || set -- --binary-mode --skip-reconnect --comments "$@"
    exec mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user="$user" --database="$DATABASE" \
        --default-character-set=utf8mb4 --max-allowed-packet=1G "$@"
}
