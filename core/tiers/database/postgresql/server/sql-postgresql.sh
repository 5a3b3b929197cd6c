#!/bin/sh
# Starts psql for `ha-cluster sql`. Sourced by sql.sh.
set -eu

postgresql_sql_client() {
    local login="${1:-postgres}"
    case $1 in "$APP_USER" | *_owner) login=$(pg_login "$2" "$1") ;; esac
    export PGPASSWORD="$2" PSQL_HISTORY=/dev/null PGCLIENTENCODING=UTF8
    shift 2
    [ "$INPUT" = terminal ] || set -- --set ON_ERROR_STOP=1 "$@"
    exec "$(pg_bin_dir)/psql" --no-psqlrc --no-password --host "$(pg_fact NODE)" --username "$login" --dbname "$DATABASE" "$@"
}
