#!/bin/sh
# Imports a dump into MariaDB with Galera. Sourced by import.sh.
set -eu

. "$HERE/galera-primary-keys.sh"
. "$HERE/import-galera-rollback.sh"

galera_count_schema_objects() {
    galera_admin_query "SET SESSION wsrep_sync_wait = @@wsrep_on;
        SELECT (SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = '$DATABASE' AND table_name NOT RLIKE '^$OWN_TABLE_PREFIX')
        + (SELECT COUNT(*) FROM mysql.proc WHERE db = '$DATABASE') + (SELECT COUNT(*) FROM mysql.event WHERE db = '$DATABASE')"
}

galera_list_import_findings() {
    galera_admin_query "$(galera_missing_primary_keys_query "= '$DATABASE'")" |
        sed 's/.*/NOTE: table & has no primary key, so a large DELETE or UPDATE on it stalls all writes. Add one: ALTER TABLE & '"$GALERA_ADD_PRIMARY_KEY_SQL/"
}

galera_import_log_kib() { if [ -e "$BACKUP_SETTINGS" ] && logs_are_archived; then echo "$1"; else echo 0; fi; }

galera_import_dry_run() { chmod 711 "$SCRATCH" && galera_load_imported_dump 'Scratch instance'; }

galera_import_over_database() {
    local error was_partial=''
    [ ! -e "$PARTIAL_RESTORE_MARKER" ] || was_partial=yes
    import_mark_point_of_no_return
    : >"$PARTIAL_RESTORE_MARKER"
    sync "$PARTIAL_RESTORE_MARKER"
    if ! galera_import_set_data_aside >/dev/null 2>"$WORK/errors"; then
        error="Cannot set the current data aside on $(uname -n): $(summarize_import_error)"
    elif ! galera_load_imported_dump "Database $DATABASE" >/dev/null 2>"$WORK/errors"; then
        error="The dump failed on $(uname -n): $(summarize_import_error)"
    else
        galera_import_drop_previous_data
        return
    fi
    log "The import failed. Putting the previous data back."
    galera_import_roll_back >/dev/null 2>"$WORK/errors" || fail "$error
Putting the previous data back also failed: $(summarize_import_error)
To try that again, run: ha-cluster import --reopen --database $DATABASE"
    DUMP_WARNINGS=$WORK/object-warnings backup_print_dump_warnings
    [ -n "$was_partial" ] || rm "$PARTIAL_RESTORE_MARKER"
    trap 'rm -f "$IMPORT_FILE"; remove_temporary_data; exit 3' EXIT
    fail "$error"
}

# galera_load_imported_dump LABEL: recreates the database from the stored SQL.
#
# The session runs as the account that becomes the definer of views, triggers and routines: the application's, or a
# dedicated one for an additional database. That account is unlocked only until the session is open, and the database
# does not exist during that time.
galera_load_imported_dump() (
    account=${OWNER:-ha_cluster_import_$DATABASE} password='' socket=$(galera_socket_path)
    if [ -z "$OWNER" ]; then
        password=$(import_random_token)
        printf '%s\n' "$(galera_create_user_sql "$account"); ALTER USER '$account'@'%' IDENTIFIED BY '$password';
            GRANT ALL PRIVILEGES ON $(galera_grant_target "$DATABASE") TO '$account'@'%'" | run_mariadb_client mariadb --skip-print-query-on-error || exit 1
    elif [ -z "$IN_SCRATCH" ]; then
        password=$(setting /etc/ha-cluster/secrets/database DATABASE_PASSWORD)
    fi
    rm -f "$WORK/sent"
    galera_drop_database "$DATABASE" && limit=$(galera_admin_query 'SELECT @@GLOBAL.max_allowed_packet') || exit 1
    galera_admin_query "SET GLOBAL max_allowed_packet = 1073741824; ALTER USER '$account'@'%' ACCOUNT UNLOCK" || exit 1
    {
        wait_for 20 galera_has_local_session "$account" || :
        galera_admin_query "ALTER USER '$account'@'%' ACCOUNT LOCK; SET GLOBAL max_allowed_packet = $limit" || exit 1
        for id in $(galera_list_account_sessions "$account" '<>'); do galera_admin_query "KILL $id" 2>/dev/null || :; done
        # No line break, so that error messages have the line numbers of the dump.
        galera_create_database "$DATABASE" && printf '%s' "USE \`$DATABASE\`; $(cat "$IMPORT_SETUP") " && import_read_dump "$1" && : >"$WORK/sent"
    } | MYSQL_PWD=$password setpriv --reuid nobody --regid nogroup --clear-groups --no-new-privs \
        mariadb --no-defaults --socket="$socket" --user="$account" --default-character-set=utf8mb4 --max-allowed-packet=1G \
        --binary-mode --local-infile=0 --comments --skip-reconnect --skip-print-query-on-error 3>&- 8>&- 9>&- && [ -e "$WORK/sent" ]
)

# galera_list_account_sessions ACCOUNT =|<>: prints the IDs of the account's local (=) or remote (<>) sessions.
galera_list_account_sessions() { galera_admin_query "SELECT id FROM information_schema.processlist WHERE user = '$1' AND host $2 'localhost'"; }

galera_has_local_session() { [ -n "$(galera_list_account_sessions "$1" =)" ]; }
