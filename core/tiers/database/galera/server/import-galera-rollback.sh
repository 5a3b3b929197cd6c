#!/bin/sh
# Keeps a MariaDB database's contents during an import, and puts them back if it fails. Sourced by import-galera.sh.
#
# MariaDB cannot rename a database, and a dump would lack the history of system-versioned tables. The tables therefore
# move to another database. Views, routines, triggers and events cannot move, so their SQL is stored there in a table.
# That table is renamed in the same atomic statement as the others, so after a crash its name tells any node what to do.
set -eu

TABLES_IN_PLACE=ha_cluster_tables_in_place
TABLES_SET_ASIDE=ha_cluster_tables_set_aside

previous_database() { echo "ha_cluster_previous_$DATABASE"; }

# is_import_in_state NAME: exits if the server cannot tell.
is_import_in_state() {
    local found
    found=$(galera_admin_query "SELECT 1 FROM information_schema.tables WHERE table_schema = '$(previous_database)' AND table_name = '$1'") || exit 1
    [ -n "$found" ]
}

# run_generated_sql QUERY: runs the statements that the query selects.
run_generated_sql() {
    run_mariadb_client mariadb --batch --raw --skip-column-names --execute "SET group_concat_max_len = 1073741824; $1" </dev/null >"$WORK/generated" &&
        run_mariadb_client mariadb --binary-mode <"$WORK/generated"
}

# quoted_name_sql COLUMN: prints SQL for the column's value as a quoted identifier.
quoted_name_sql() { echo "CONCAT('\`', REPLACE($1, '\`', '\`\`'), '\`')"; }

# move_tables FROM_DB TO_DB FROM_STATE TO_STATE
move_tables() {
    run_generated_sql "SELECT CONCAT_WS(', ', 'RENAME TABLE $(previous_database).$3 TO $(previous_database).$4',
            GROUP_CONCAT('\`$1\`.', $(quoted_name_sql table_name), ' TO \`$2\`.', $(quoted_name_sql table_name)))
        FROM information_schema.tables WHERE table_schema = '$1' AND table_type <> 'VIEW' AND table_name <> '$3'"
}

# dump_definitions FILE PREFIX ARGUMENT…: runs mariadb-dump without rows, with a further argument for each line.
dump_definitions() {
    local file="$1" prefix="$2" name
    shift 2
    while IFS= read -r name; do set -- "$@" "$prefix$name"; done <"$file"
    run_mariadb_client mariadb-dump --skip-lock-tables --no-data "$@" </dev/null
}

# Prints SQL that recreates everything but the tables, whether or not it still exists.
dump_stored_objects() {
    galera_read_event_states && galera_list_object_warnings "$DATABASE" >"$WORK/object-warnings" &&
        galera_admin_query "$(invalid_views_query "$DATABASE")" >"$WORK/invalid-views" &&
        galera_admin_query "SELECT table_name FROM information_schema.views WHERE table_schema = '$DATABASE' EXCEPT ($(invalid_views_query "$DATABASE"))" >"$WORK/views" &&
        galera_dump_database_collation "$DATABASE" &&
        dump_definitions "$WORK/invalid-views" "--ignore-table=$DATABASE." --no-create-info --routines --events --add-drop-trigger "$DATABASE" >"$WORK/programs" &&
        galera_apply_event_states "$DATABASE" <"$WORK/programs" &&
        { [ ! -s "$WORK/views" ] || dump_definitions "$WORK/views" '' -- "$DATABASE"; }
}

# A foreign key would follow its parent table to the other database, and be left without one.
require_no_foreign_references() {
    galera_admin_query "SELECT CONCAT('table ', constraint_schema, '.', table_name, ' refers to this database. Drop its foreign key ', constraint_name, ', and add it again after the import.')
        FROM information_schema.referential_constraints
        WHERE unique_constraint_schema = '$DATABASE' AND constraint_schema <> '$DATABASE'" >"$WORK/references" && ! grep . "$WORK/references" >&2
}

# After an interrupted import, this keeps the data that it had set aside.
galera_import_set_data_aside() (
    ! is_import_in_state $TABLES_SET_ASIDE || exit 0
    galera_import_roll_back && require_no_foreign_references && dump_stored_objects >"$WORK/stored-objects" && galera_import_drop_previous_data || exit 1
    {
        echo "CREATE DATABASE $(previous_database); USE $(previous_database); CREATE TABLE incomplete (id SERIAL PRIMARY KEY, base64 TEXT);"
        base64 --wrap=60000 "$WORK/stored-objects" | sed "s/.*/INSERT INTO incomplete (base64) VALUES ('&');/"
        echo "RENAME TABLE incomplete TO $TABLES_IN_PLACE;"
    } | run_mariadb_client mariadb --skip-print-query-on-error &&
        run_generated_sql "SELECT CONCAT('DROP TRIGGER \`$DATABASE\`.', $(quoted_name_sql trigger_name), ';') FROM information_schema.triggers WHERE trigger_schema = '$DATABASE'" &&
        move_tables "$DATABASE" "$(previous_database)" $TABLES_IN_PLACE $TABLES_SET_ASIDE
)

# Can be repeated after an interruption, and does nothing if no data was set aside.
galera_import_roll_back() (
    if is_import_in_state $TABLES_SET_ASIDE; then
        galera_drop_database "$DATABASE" && galera_create_database "$DATABASE" &&
            move_tables "$(previous_database)" "$DATABASE" $TABLES_SET_ASIDE $TABLES_IN_PLACE || exit 1
    fi
    is_import_in_state $TABLES_IN_PLACE || exit 0
    galera_admin_query "SELECT base64 FROM $(previous_database).$TABLES_IN_PLACE ORDER BY id" >"$WORK/encoded" &&
        base64 --decode "$WORK/encoded" | run_mariadb_client mariadb --binary-mode --comments --skip-print-query-on-error "$DATABASE" &&
        galera_import_drop_previous_data
)

# Once applications may write again, no later import may roll back to tables that an interrupted one has left.
galera_import_forget_rollback() {
    ! galera_has_database "$(previous_database)" || galera_admin_query "DROP TABLE IF EXISTS $(previous_database).$TABLES_IN_PLACE, $(previous_database).$TABLES_SET_ASIDE"
}

galera_import_drop_previous_data() { galera_import_forget_rollback && galera_drop_database "$(previous_database)"; }
