#!/bin/sh
# Exports a PostgreSQL database. Sourced by export.sh.
set -eu

# Defines `named`, the relations in :'tables', and `selected`, which adds their partitions. pg_dump --table would take
# the names for patterns, and leave the partitions out.
PG_SELECTED_TABLES_SQL="WITH RECURSIVE named AS (
        SELECT name, c.oid FROM string_to_table(:'tables', E'\n') name LEFT JOIN (pg_class c JOIN pg_namespace n ON n.oid = relnamespace)
        ON name IN (relname, nspname || '.' || relname) AND relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND nspname !~ '^(pg_|information_schema\$)'
    ), selected AS (SELECT oid FROM named WHERE oid IS NOT NULL UNION SELECT inhrelid FROM pg_inherits JOIN selected ON inhparent = oid)"

postgresql_export_dump() (
    export PGOPTIONS="$PG_ROW_FORMAT_OPTIONS"
    [ -n "$IN_SCRATCH" ] || postgresql_wait_for_replication || exit 1
    : >"$DUMP_WARNINGS"
    print_export_preamble >"$WORK/preamble" || exit 1
    if [ $# -eq 0 ]; then
        set -- --exclude-table="*.$OWN_TABLE_PREFIX*"
        print_database_settings >>"$WORK/preamble" || exit 1
    else
        select_exported_tables "$@" || exit 1
        set --
        while IFS= read -r name; do set -- "$@" --table="$name"; done <"$WORK/tables"
    fi
    { run_postgres_client pg_dump --no-owner --no-privileges --strict-names "$@" "$DATABASE" </dev/null 2>"$WORK/pg_dump" && : >"$WORK/complete"; } |
        LC_ALL=C sed -e "0,/^SELECT pg_catalog.set_config('search_path', '', false);\$/ { // { r $WORK/preamble" -e 'd } }' && [ -e "$WORK/complete" ] && exit
    ! grep -q 'conflict with recovery' "$WORK/pg_dump" ||
        echo "the standby canceled the dump because the writer locked or changed a table. Run the export again, or add --writer." >&2
    cat "$WORK/pg_dump" >&2
    exit 1
)

# Prints what replaces pg_dump's empty search_path, with which functions in indexes could not use unqualified names. Also
# states the locale, for `ha-cluster import`.
print_export_preamble() {
    postgresql_query_untrusted_db "$DATABASE" <<SQL
SELECT '$PG_LOCALE_HEADER' || locale FROM ($PG_PORTABLE_LOCALE_SQL) own;
SELECT format('SELECT pg_catalog.set_config(''search_path'', %L, false);', coalesce(min(substr(setting, length('search_path=') + 1)), 'public'))
    FROM pg_db_role_setting JOIN pg_database ON setdatabase = oid, unnest(setconfig) setting
    WHERE datname = current_database() AND setrole = 0 AND starts_with(setting, 'search_path=')
SQL
}

# Prints SQL that applies the database's settings to whichever database the dump is loaded into. pg_dump includes them
# only with --create, which fixes the name.
print_database_settings() {
    postgresql_query_untrusted_db "$DATABASE" <<'SQL'
SELECT format('DO %L;', format($$BEGIN PERFORM set_config(%1$L, %2$L, true); EXECUTE format('ALTER DATABASE %%I SET %%I FROM CURRENT', current_database(), %1$L); $$
        || $$EXCEPTION WHEN OTHERS THEN RAISE WARNING 'skipped a setting of the database: %%', SQLERRM; END$$, name, substr(setting, length(name) + 2)))
    FROM pg_db_role_setting JOIN pg_database ON setdatabase = oid, unnest(setconfig) setting, split_part(setting, '=', 1) name
    WHERE datname = current_database() AND setrole = 0 AND name NOT IN ('role', 'default_transaction_read_only')
SQL
}

# select_exported_tables TABLE…: writes their patterns for pg_dump to WORK/tables, and adds their schemas to the preamble.
select_exported_tables() {
    export EXPORTED_TABLES
    EXPORTED_TABLES=$(printf '%s\n' "$@")
    query_selected_tables "SELECT format('table %s does not exist. Check the value of --table, which is case-sensitive.', name) FROM named WHERE oid IS NULL" >"$WORK/missing" &&
        ! grep . "$WORK/missing" >&2 &&
        query_selected_tables 'SELECT oid::regclass FROM selected' >"$WORK/tables" &&
        query_selected_tables "SELECT DISTINCT format('CREATE SCHEMA IF NOT EXISTS %s;', relnamespace::regnamespace) FROM selected JOIN pg_class USING (oid)
            WHERE relnamespace::regnamespace::text <> 'public'" >>"$WORK/preamble" &&
        query_selected_tables ", dumped AS (SELECT 'pg_class'::regclass::oid AS class, oid FROM selected
                UNION SELECT classid, objid FROM pg_depend JOIN dumped ON (refclassid, refobjid) = (class, oid) AND deptype IN ('a', 'i'))
            SELECT 'the dump loads only into a database that already has ' || string_agg(DISTINCT pg_describe_object(refclassid, refobjid, 0), ', ')
            FROM pg_depend JOIN dumped ON (classid, objid) = (class, oid) AND deptype = 'n' AND refclassid <> 'pg_namespace'::regclass
            WHERE (refclassid, refobjid) NOT IN (TABLE dumped UNION SELECT 'pg_class'::regclass, indexrelid FROM pg_index) HAVING count(*) > 0" >"$DUMP_WARNINGS"
}

query_selected_tables() { printf '%s\n' '\getenv tables EXPORTED_TABLES' "$PG_SELECTED_TABLES_SQL $1" | postgresql_query_untrusted_db "$DATABASE"; }
