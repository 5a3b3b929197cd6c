#!/bin/sh
# Imports a dump into PostgreSQL. Sourced by import.sh.
set -eu

. "$HERE/postgresql-extensions.sh"

PG_IMPORT_DATABASE=ha_cluster_import # the temporary role, and the database that it loads
PG_REPLACED_DATABASE=ha_cluster_replaced

postgresql_count_schema_objects() {
    postgresql_has_database "$DATABASE" || { echo 0 && return; }
    postgresql_query_untrusted_db "$DATABASE" <<SQL
SELECT count(*) FROM (SELECT tableoid AS catalog_id, oid AS object_id, relnamespace FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relname !~ '^$OWN_TABLE_PREFIX'
    UNION ALL SELECT tableoid, oid, pronamespace FROM pg_proc) objects JOIN pg_namespace ON oid = relnamespace WHERE nspname !~ '^(pg_|information_schema\$)'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = catalog_id AND objid = object_id AND deptype = 'e')
SQL
}

postgresql_list_import_findings() {
    sed -n 's/^psql:<stdin>:\([0-9]*\): WARNING: */WARNING: line \1: /p' "$WORK/errors"
    postgresql_query_untrusted_db "$DATABASE" <<'SQL'
SELECT format('WARNING: the application owns table %s, so it bypasses its row security. To apply the policies, run: ALTER TABLE %1$s FORCE ROW LEVEL SECURITY', oid::regclass)
    FROM pg_class WHERE relrowsecurity AND NOT relforcerowsecurity;
SELECT format('WARNING: even read-only users can run %s with its owner''s rights. To prevent that, run: REVOKE ALL ON ROUTINE %1$s FROM PUBLIC', oid::regprocedure)
    FROM pg_proc WHERE prosecdef AND proowner <> 'postgres'::regrole AND prorettype NOT IN ('trigger'::regtype, 'event_trigger'::regtype)
    AND has_function_privilege('public', oid, 'EXECUTE')
SQL
}

# WAL is recycled beyond max_slot_wal_keep_size, which is 2 GiB by default, or shrinks with the free disk space.
postgresql_import_log_kib() { echo $(($1 < 2097152 ? $1 : 2097152)); }

# Prints SQL that creates `database.extensions`, each in the schema where the dump expects it.
postgresql_import_extensions_sql() {
    local pair name
    for pair in $(setting "$IMPORT_SETUP" EXTENSIONS); do
        case " $(pg_fact EXTENSIONS) " in *" ${pair%:*} "*) ;; *) continue ;; esac
        printf '%s\n' "SELECT 'CREATE SCHEMA \"${pair#*:}\" AUTHORIZATION $OWNER' WHERE to_regnamespace('\"${pair#*:}\"') IS NULL \\gexec"
        pg_create_extension_sql "${pair%:*}" "${pair#*:}"
    done
    for name in $(pg_fact EXTENSIONS); do pg_create_extension_sql "$name"; done
}

postgresql_import_dry_run() {
    postgresql_load_imported_dump 'Scratch instance' || { postgresql_explain_search_path_error >"$WORK/advice" && return 1; }
    postgresql_admin_query "ALTER DATABASE $PG_IMPORT_DATABASE RENAME TO \"$DATABASE\""
}

# pg_dump empties the search path, so a function that runs during the load finds only schema-qualified names. The first
# function in the error's context is the innermost.
postgresql_explain_search_path_error() {
    local name
    grep -aqE 'ERROR: .* does not exist' "$WORK/errors" || return 0
    name=$(sed -nE 's/^(CONTEXT: +)?(SQL function ("[^"]+")|PL\/pgSQL function ([^(]+\([^)]*\))).*/\3\4/p' "$WORK/errors" | head -n 1)
    [ -z "$name" ] || printf '%s\n' "Function $name seems to use a name without its schema, but a dump is loaded with an empty search_path." \
        "On the old server, run this with the schemas that the function needs, and dump again: ALTER FUNCTION $name SET search_path = public"
}

# The dump is loaded into a new database, which replaces the current one in a single transaction.
postgresql_import_over_database() {
    if ! { postgresql_load_imported_dump "Database $DATABASE" && echo ANALYZE | postgresql_query_untrusted_db $PG_IMPORT_DATABASE; } >/dev/null 2>"$WORK/errors"; then
        postgresql_drop_import_leftovers || :
        fail "The dump failed on $(uname -n): $(summarize_import_error)"
    fi
    postgresql_admin_query "ALTER DATABASE $PG_IMPORT_DATABASE CONNECTION LIMIT 0;
        SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname IN ('$DATABASE', '$PG_IMPORT_DATABASE')" >/dev/null
    import_mark_point_of_no_return
    postgresql_admin_query "BEGIN; ALTER DATABASE \"$DATABASE\" RENAME TO $PG_REPLACED_DATABASE; ALTER DATABASE $PG_IMPORT_DATABASE RENAME TO \"$DATABASE\"; COMMIT"
    postgresql_drop_import_leftovers
}

# The previous data stays in place until the new database replaces it, so there is nothing to put back.
postgresql_import_roll_back() { postgresql_drop_import_leftovers; }

postgresql_drop_import_leftovers() {
    postgresql_admin_query "SET client_min_messages = error; DROP DATABASE IF EXISTS $PG_IMPORT_DATABASE WITH (FORCE);
        DROP DATABASE IF EXISTS $PG_REPLACED_DATABASE WITH (FORCE); DROP ROLE IF EXISTS $PG_IMPORT_DATABASE"
}

# postgresql_load_imported_dump LABEL: loads the stored SQL into the new database PG_IMPORT_DATABASE.
#
# The session logs in as an unprivileged role, because a superuser's SET ROLE can be undone. \restrict disables psql's
# meta-commands.
postgresql_load_imported_dump() (
    password=$(import_random_token) host=$NODE
    [ -z "$IN_SCRATCH" ] || host=$SCRATCH
    rm -f "$WORK/sent"
    postgresql_drop_import_leftovers && postgresql_create_database $PG_IMPORT_DATABASE "$(sed -n 's/^LOCALE=//p' "$IMPORT_SETUP")" &&
        postgresql_admin_query "SET log_statement = none; SET log_min_error_statement = panic;
        CREATE ROLE $PG_IMPORT_DATABASE LOGIN PASSWORD '$password' IN ROLE $OWNER; ALTER ROLE $PG_IMPORT_DATABASE SET role = $OWNER" || exit 1
    postgresql_import_extensions_sql | postgresql_query_untrusted_db $PG_IMPORT_DATABASE || exit 1
    # \\ ends the meta-command without a line break, so that error messages have the line numbers of the dump.
    { printf '\\restrict %s \\\\ ' "$(import_random_token)" && import_read_dump "$1" && : >"$WORK/sent"; } |
        PGPASSWORD=$password PGOPTIONS='-c client_min_messages=warning' setpriv --reuid postgres --regid postgres --clear-groups --no-new-privs \
            "$(pg_bin_dir)/psql" --no-psqlrc --no-password --quiet --set ON_ERROR_STOP=1 --file - \
            --host "$host" --username $PG_IMPORT_DATABASE $PG_IMPORT_DATABASE 3>&- 8>&- 9>&- &&
        [ -e "$WORK/sent" ] && postgresql_admin_query "DROP ROLE $PG_IMPORT_DATABASE"
)
