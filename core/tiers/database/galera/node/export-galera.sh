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
        galera_admin_query "SELECT 'ha_cluster_drill' UNION ($(invalid_views_query "$DATABASE"))" >"$WORK/ignored" || return 1
        while IFS= read -r name; do set -- --ignore-table="$DATABASE.$name" "$@"; done <"$WORK/ignored"
        galera_dump_database_collation "$DATABASE" || return 1
    fi
    { galera_dump_with_long_timeout --single-transaction --hex-blob --skip-add-locks --skip-disable-keys --no-autocommit=0 "$@" 2>"$WORK/mariadb-dump" && : >"$WORK/complete"; } |
        galera_apply_event_states "$DATABASE" | remove_definers && [ -e "$WORK/complete" ] && return
    galera_report_dump_failure
}

# Filter that makes the account that loads the dump the definer. A view or trigger fails if its definer does not exist.
remove_definers() {
    # shellcheck disable=SC2016 # the backticks quote MariaDB identifiers
    perl -pe 's{^(CREATE|/\*!50013|/\*!\d+ CREATE\*/ /\*!\d+) DEFINER=(?:`[^`]*`)+(?:@(?:`[^`]*`)+)?}{$1}'
}
