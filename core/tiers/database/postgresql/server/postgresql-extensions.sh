#!/bin/sh
# Creates the extensions in database.extensions. Source it after database-users.sh.
set -eu

pg_validate_extensions() {
    local name version
    validate_has_staged_file "$PG_SETTINGS_FILE" || return 0
    for name in $(setting "$VIEW$PG_SETTINGS_FILE" EXTENSIONS); do
        version=$(pg_bin_dir | tr -cd 0-9)
        [ -e "/usr/share/postgresql/$version/extension/$name.control" ] ||
            fail "database.extensions: PostgreSQL $version has no extension $name. Correct the name, or add its Debian package to database.extensionPackages."
    done
}

# pg_missing_extensions: prints "DATABASE EXTENSION" for each extension to create. Fails if the primary does not answer.
pg_missing_extensions() {
    local db_name
    [ -n "$(pg_fact EXTENSIONS)" ] || return 0
    for db_name in $(pg_fact DATABASE) $(users_setting DATABASES); do
        pg_run_user_admin_sql "SELECT '$db_name', name FROM string_to_table('$(pg_fact EXTENSIONS)', ' ') name
            WHERE name NOT IN (SELECT extname FROM pg_extension);" "$db_name" || return 1
    done
}

# is_extension_on_all_nodes NAME: false until the rollout has installed the extension's package on the last node.
is_extension_on_all_nodes() {
    local member
    for member in $(pg_joined_nodes); do
        [ "$(pg_value "$member" "SELECT count(*) FROM pg_available_extensions WHERE name = '$1'")" != 0 ] || return 1
    done
}

# pg_create_extension_sql NAME [SCHEMA]
pg_create_extension_sql() { echo "SET client_min_messages = error; CREATE EXTENSION IF NOT EXISTS \"$1\" SCHEMA \"${2:-public}\" CASCADE;"; }

pg_create_extensions() {
    local db_name name
    pg_missing_extensions >"$INCOMING/extensions" || fail "Cannot query PostgreSQL for its extensions. To find the cause, run: ha-cluster verify"
    while read -r db_name name; do
        is_extension_on_all_nodes "$name" </dev/null || continue
        pg_run_user_admin_sql "\\set VERBOSITY default
            $(pg_create_extension_sql "$name")" "$db_name" ||
            fail "database.extensions: cannot create $name in the database $db_name. Fix the error above, or remove the extension from the list."
        log "postgresql: created the extension $name in $db_name"
    done <"$INCOMING/extensions"
}
