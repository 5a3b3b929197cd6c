#!/bin/sh
# Exports a MariaDB database. Sourced by export.sh.
set -eu

# Unlike a backup, this is a single run of mariadb-dump, so its only closing comment is at the very end.
galera_export_dump() {
    local name
    galera_prepare_dump "$DATABASE" || return 1
    if [ $# -gt 0 ]; then
        set -- -- "$DATABASE" "$@"
    else
        set -- --routines --events "$DATABASE"
        galera_admin_query "SELECT table_name FROM information_schema.tables WHERE table_schema = '$DATABASE' AND table_name RLIKE '^$OWN_TABLE_PREFIX'
            UNION ($(invalid_views_query "$DATABASE"))" >"$WORK/ignored" || return 1
        while IFS= read -r name; do set -- --ignore-table="$DATABASE.$name" "$@"; done <"$WORK/ignored"
        galera_dump_database_collation "$DATABASE" >"$WORK/collation" && "$HERE/galera-portable.pl" "$DATABASE" <"$WORK/collation" || return 1
    fi
    { galera_dump_exactly --single-transaction --skip-add-locks --skip-disable-keys --no-autocommit=0 "$@" 2>"$WORK/mariadb-dump" && : >"$WORK/complete"; } |
        galera_apply_event_states "$DATABASE" | "$HERE/galera-portable.pl" "$DATABASE" && [ -e "$WORK/complete" ] && return
    galera_report_dump_failure
}
