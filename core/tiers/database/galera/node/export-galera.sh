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
        galera_apply_event_states "$DATABASE" | remove_cluster_names && [ -e "$WORK/complete" ] && return
    galera_report_dump_failure
}

# Filter that removes the names that another server may lack: the definers, whose place the loading account takes, and
# the database's name where mariadb-dump adds it.
remove_cluster_names() {
    # shellcheck disable=SC2016 # the backticks quote MariaDB identifiers
    perl -spe 's{^(CREATE|/\*!50013|/\*!\d+ CREATE\*/ /\*!\d+) DEFINER=(?:`[^`]*`)+(?:@(?:`[^`]*`)+)?}{$1};
        s{^ALTER DATABASE \K`$database` (?=CHARACTER SET )}{};
        s{^  `.* DEFAULT \(?nextval\(\K`$database`\.}{}' -- -database="$DATABASE"
}
