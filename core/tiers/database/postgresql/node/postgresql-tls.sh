#!/bin/sh
# PostgreSQL's hooks for database-tls.sh. Source it after postgresql-ask.sh.
set -eu

. "$HERE/database-tls.sh"

postgresql_tls_folder() { echo "$PG_TLS_FOLDER"; }

postgresql_tls_group() { echo postgres; }

postgresql_tls_reload() { pg_reload; }

postgresql_tls_accepts_plaintext() {
    [ "$(pg_value "$(pg_fact NODE)" "SELECT bool_or(type IN ('host', 'hostnossl') AND auth_method <> 'reject') FROM pg_hba_file_rules")" = t ]
}
