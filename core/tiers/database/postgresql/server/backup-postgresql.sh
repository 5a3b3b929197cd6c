#!/bin/sh
# The backup hooks for PostgreSQL with Patroni. Sourced by backup.sh.
# shellcheck disable=SC2030,SC2031 # PGOPTIONS is deliberately changed only in subshells
set -eu

. "$HERE/backup-sql.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/upgrade-postgresql.sh"

# Touched when a standby cancels a dump. Dumps then read from the writer for a week.
DUMP_FROM_WRITER_MARKER=$STATE/backup/from-writer
DUMP_HOST=$NODE
# Overrides the settings of a database or server that would abort a dump or a restore.
PG_ADMIN_OPTIONS='-c statement_timeout=0 -c lock_timeout=0 -c idle_in_transaction_session_timeout=0 -c idle_session_timeout=0 -c default_transaction_read_only=off'
# Makes the text of each row, and therefore its checksum, independent of the settings of the database and server.
PG_ROW_FORMAT_OPTIONS='-c timezone=UTC -c bytea_output=hex -c client_encoding=UTF8'
# The first line of a dump that was written with PG_ROW_FORMAT_OPTIONS. Part of the backup format, so it must not change.
PG_ROW_FORMAT_HEADER='-- ha-cluster: rows in UTC and UTF-8'
# Exists if the last loaded dump lacks PG_ROW_FORMAT_HEADER. Its rows are then compared using the database's own settings.
PG_LEGACY_DUMP_MARKER=$WORK/legacy-dump
# Starts the second line of a dump whose database has its own locale. Part of the backup format, so it must not change.
PG_LOCALE_HEADER='@PG_LOCALE_HEADER@'
# Selects the database's locale for postgresql_create_database, if it is one that every server has. PostgreSQL 17 renamed
# the column daticulocale.
PG_PORTABLE_LOCALE_SQL="SELECT locale FROM pg_database d, concat_ws(' ', datcollate, datctype, to_jsonb(d) ->> 'daticulocale', to_jsonb(d) ->> 'datlocale') locale
    WHERE datname = current_database() AND encoding = pg_char_to_encoding('UTF8') AND datlocprovider IN ('c', 'i') AND to_jsonb(d) ->> 'daticurules' IS NULL
    AND locale ~ '^C([.]UTF-8)? C([.]UTF-8)?( [A-Za-z0-9_@=;.-]+)?\$'"
# The extensions whose owner a restore keeps: the trusted ones that the database's owner has created.
PG_OWNED_EXTENSIONS_SQL="SELECT extname FROM pg_extension JOIN pg_database ON datname = current_database() AND datdba = extowner
    WHERE extname IN (SELECT name FROM pg_available_extension_versions WHERE installed AND trusted)"

# run_postgres_client PROGRAM ARGUMENT…: runs a client as the superuser, on the live database or on the temporary
# instance that tests a restore.
run_postgres_client() {
    local program host options
    program=$1 host=$DUMP_HOST options=$PG_ADMIN_OPTIONS
    shift
    # Keeps dumps out of the slow query log. Only a superuser may set this, and pg_basebackup logs in as replicator.
    [ "$program" = pg_basebackup ] || options="$options -c log_min_duration_statement=-1"
    [ -z "$IN_SCRATCH" ] || host=$SCRATCH
    PGOPTIONS="$options ${PGOPTIONS-}" PGCONNECT_TIMEOUT=5 "$(pg_bin_dir)/$program" --no-password --host "$host" --username postgres "$@"
}

# postgresql_run_sql DB: runs the SQL on standard input.
postgresql_run_sql() { run_postgres_client psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --set VERBOSITY=terse "$1"; }

postgresql_query_untrusted_db() (export PGOPTIONS="$PG_SAFE_SEARCH_PATH ${PGOPTIONS-}" && postgresql_run_sql "$1")

postgresql_admin_query() { printf '%s\n' "$1" | postgresql_run_sql postgres; }

postgresql_is_healthy() { case $(pg_part "$1") in primary | standby) ;; *) return 1 ;; esac }

postgresql_find_writer() { patroni_find_node primary; }

# A physical restore replaces the system identifier with the backup's, so it stores the previous dataset ID in a setting.
postgresql_dataset_id() {
    pg_value "$NODE" "SELECT coalesce(current_setting('ha_cluster.dataset_id', true), system_identifier::text) FROM pg_control_system()" || :
}

postgresql_dump() (
    if [ -z "$IN_SCRATCH" ]; then
        [ -z "$(find "$DUMP_FROM_WRITER_MARKER" -mtime -7 2>/dev/null)" ] || DUMP_HOST=$(postgresql_find_writer) || exit 1
        postgresql_wait_for_replication || exit 1
    fi
    if [ ! -e "$PG_LEGACY_DUMP_MARKER" ]; then
        PGOPTIONS=$PG_ROW_FORMAT_OPTIONS
        echo "$PG_ROW_FORMAT_HEADER"
        echo "SELECT '$PG_LOCALE_HEADER' || locale FROM ($PG_PORTABLE_LOCALE_SQL) own WHERE locale <> 'C.UTF-8 C.UTF-8'" | postgresql_query_untrusted_db "$1" || exit 1
    fi
    postgresql_list_dump_warnings "$1" >"$DUMP_WARNINGS" && postgresql_dump_roles "$1" && postgresql_dump_load_parameters "$1" || exit 1
    if ! run_postgres_client pg_dump --exclude-table=ha_cluster_drill "$1" </dev/null 2>"$WORK/pg_dump"; then
        if grep -q 'conflict with recovery' "$WORK/pg_dump"; then
            touch "$DUMP_FROM_WRITER_MARKER" "$DUMP_RETRY_MARKER"
            echo "the standby canceled the dump because a table definition changed; the next attempts read from the writer" >&2
        fi
        cat "$WORK/pg_dump" >&2
        exit 1
    fi
    postgresql_dump_database_properties "$1"
)

# postgresql_dump_database_properties DB: prints SQL that applies DB's privileges, comment and settings to whichever
# database the dump is loaded into. A list value is first set in the session, which is the only way to get it quoted
# correctly. A user's `role` setting is left to sql_sync_users.
postgresql_dump_database_properties() {
    printf '%s\n' "SET search_path = '';" 'SELECT current_database() AS database \gset'
    postgresql_query_untrusted_db "$1" <<'SQL'
SELECT 'REVOKE ALL ON DATABASE :"database" FROM PUBLIC;' FROM pg_database WHERE datname = current_database() AND datacl IS NOT NULL;
SELECT format('GRANT %s ON DATABASE :"database" TO %s%s;', privilege_type,
        CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END)
    FROM pg_database, aclexplode(datacl) WHERE datname = current_database();
SELECT format('COMMENT ON DATABASE :"database" IS %L;', shobj_description(oid, 'pg_database')) FROM pg_database WHERE datname = current_database();
SELECT CASE WHEN name ~ '^(search_path|temp_tablespaces|\w+_preload_libraries)$'
        THEN format('BEGIN; SELECT set_config(%L, %L, true); %s FROM CURRENT; COMMIT;', name, value, command)
        ELSE format('%s = %L;', command, value) END
    FROM pg_db_role_setting JOIN pg_database ON setdatabase = oid, unnest(setconfig) setting, split_part(setting, '=', 1) name,
        substr(setting, length(name) + 2) value,
        format('ALTER %sDATABASE :"database" SET %I', 'ROLE ' || nullif(setrole, 0)::regrole || ' IN ', name) command
    WHERE datname = current_database() AND (setrole = 0 OR name <> 'role')
SQL
}

# postgresql_dump_load_parameters DB: prints SQL that sets the session variables for postgresql_adapt_dump.
postgresql_dump_load_parameters() {
    postgresql_query_untrusted_db "$1" <<SQL
SELECT format('SET ha_cluster.owned_extensions = %L;', ARRAY($PG_OWNED_EXTENSIONS_SQL));
SELECT format('SET ha_cluster.search_path = %L;', substr(setting, length('search_path=') + 1))
    FROM pg_db_role_setting JOIN pg_database ON setdatabase = oid, unnest(setconfig) setting
    WHERE datname = current_database() AND setrole = 0 AND starts_with(setting, 'search_path=')
SQL
}

# postgresql_list_dump_warnings DB: prints the lines for DUMP_WARNINGS.
postgresql_list_dump_warnings() {
    postgresql_query_untrusted_db "$1" <<SQL
SELECT format('restoring a dump changes the encoding and locale from %s %s to %s %s => set backup.method to physical',
        pg_encoding_to_char(d.encoding), CASE d.datlocprovider WHEN 'i' THEN 'ICU' ELSE d.datcollate END, pg_encoding_to_char(t.encoding), t.datcollate)
    FROM pg_database d, pg_database t WHERE d.datname = current_database() AND t.datname = 'template0' AND NOT EXISTS ($PG_PORTABLE_LOCALE_SQL)
    AND (d.encoding, d.datcollate, d.datctype, d.datlocprovider) <> (t.encoding, t.datcollate, t.datctype, t.datlocprovider);
SELECT format('restoring a dump removes the connection limit => after a restore, run: ALTER DATABASE %I CONNECTION LIMIT %s', datname, datconnlimit)
    FROM pg_database WHERE datname = current_database() AND datconnlimit > 0;
SELECT format('restoring a dump makes postgres the owner of these extensions: %s => set backup.method to physical', string_agg(extname, ', '))
    FROM pg_extension WHERE extowner <> 'postgres'::regrole AND extname NOT IN ($PG_OWNED_EXTENSIONS_SQL) HAVING count(*) > 0
SQL
}

postgresql_list_dump_omissions() {
    echo "SELECT oid::regclass FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r'" | postgresql_query_untrusted_db "$DATABASE" 2>/dev/null | sed 's/^public\.//'
}

# postgresql_dump_roles DB: prints SQL that creates the roles that the dump refers to, without the right to log in.
postgresql_dump_roles() {
    postgresql_query_untrusted_db "$1" <<'SQL'
SELECT DISTINCT format('SELECT %L WHERE to_regrole(%L) IS NULL \gexec', format('CREATE ROLE %I', rolname), quote_ident(rolname))
    FROM pg_roles r, pg_database d WHERE datname = current_database() AND r.oid IN (
        SELECT refobjid FROM pg_shdepend WHERE dbid = d.oid OR (classid = 'pg_database'::regclass AND objid = d.oid)
        UNION SELECT setrole FROM pg_db_role_setting, unnest(setconfig) setting WHERE setdatabase = d.oid AND NOT starts_with(setting, 'role='))
SQL
}

# postgresql_wait_for_replication: waits until this node has replayed every write that the writer has acknowledged.
postgresql_wait_for_replication() {
    local written
    written=$(pg_value "$(postgresql_find_writer || echo "$NODE")" 'SELECT pg_current_wal_flush_lsn()') && wait_for 60 postgresql_has_replayed_lsn "$written" && return
    echo "this PostgreSQL node has not caught up with the writer" >&2
    return 1
}

postgresql_has_replayed_lsn() { [ "$(pg_value "$NODE" "SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '$1'")" = t ]; }

# Runs ANALYZE, because the planner has no statistics for newly loaded tables.
postgresql_load_dump() {
    local header second_line
    IFS= read -r header || :
    IFS= read -r second_line || :
    # A locale can only be chosen when a database is created. This one is still empty.
    case $second_line in "$PG_LOCALE_HEADER"*)
        postgresql_drop_database "$1" && postgresql_create_database "$1" "${second_line#"$PG_LOCALE_HEADER"}" || return 1
        ;;
    esac
    if [ "$header" = "$PG_ROW_FORMAT_HEADER" ]; then rm -f "$PG_LEGACY_DUMP_MARKER"; else : >"$PG_LEGACY_DUMP_MARKER"; fi
    { printf '%s\n' "$header" "$second_line" && postgresql_adapt_dump; } | postgresql_run_sql "$1" && echo ANALYZE | postgresql_run_sql "$1"
}

# Filter that edits pg_dump's statements up to the first function or table, so it never touches rows:
# - The database's search_path replaces the empty one, because functions in indexes may use unqualified names.
# - The database's owner creates its own extensions, because PostgreSQL cannot change the owner of an extension.
postgresql_adapt_dump() {
    LC_ALL=C sed -E "1,/^CREATE (FUNCTION|PROCEDURE|(UNLOGGED )?TABLE) / {
        /^SELECT pg_catalog.set_config\('search_path', '', false\);\$/ s/''/coalesce(current_setting('ha_cluster.search_path', true), 'public')/
        s/^CREATE EXTENSION IF NOT EXISTS \"?([a-z0-9_-]+)\"? .*;\$/SELECT set_config('role', '$OWNER', false) WHERE '\1' = ANY (current_setting('ha_cluster.owned_extensions', true)::text[]); & RESET ROLE;/
    }"
}

postgresql_checksum_tables() { "$HERE/table-sums.pl" "$DUMP_TRAILER" '^COPY (.+?) (?:\((.*)\))? ?FROM stdin;$' '^(.*)$' '^\\\.$'; }

postgresql_has_database() { [ -n "$(postgresql_admin_query "SELECT 1 FROM pg_database WHERE datname = '$1'")" ]; }

postgresql_drop_database() { postgresql_admin_query "DROP DATABASE IF EXISTS \"$1\" WITH (FORCE)"; }

postgresql_database_owner() { pg_owner_role_name "$1"; }

# postgresql_create_database DB ["LC_COLLATE LC_CTYPE [ICU_LOCALE]"]
# The database being restored is created with a connection limit of 0, which locks out everyone except superusers.
# The previous lockout was dropped together with the old database.
postgresql_create_database() {
    local limit collate ctype icu options=''
    read -r collate ctype icu <<END
$(printf %s "${2-}" | tr -cd 'A-Za-z0-9_@=;. -')
END
    [ -z "$collate" ] || options="LC_COLLATE '$collate' LC_CTYPE '$ctype'"
    [ -z "$icu" ] || options="$options LOCALE_PROVIDER icu ICU_LOCALE '$icu'"
    limit=-1
    [ "$1" != "$DATABASE" ] || limit=0
    postgresql_admin_query "CREATE DATABASE \"$1\" OWNER $OWNER TEMPLATE template0 $options CONNECTION LIMIT $limit" || return 1
    [ -n "$IN_SCRATCH" ] || ! users_include_group_account || postgresql_admin_query "$(pg_restrict_connections_sql "$1" "${DATABASE}_reader")"
}

postgresql_start_scratch_instance() {
    chown postgres "$SCRATCH" &&
        runuser -u postgres -- "$(pg_bin_dir)/initdb" --no-sync --auth trust --encoding UTF8 --locale C.UTF-8 "$SCRATCH/data" >/dev/null &&
        postgresql_launch_scratch_instance &&
        wait_for 60 postgresql_is_scratch_instance_ready && postgresql_admin_query "CREATE ROLE $OWNER"
}

# postgresql_launch_scratch_instance OPTION…: starts the temporary PostgreSQL instance with additional server options.
# It gets database.settings, which a schema may need, except those that take the live server's memory or run jobs.
# shellcheck disable=SC2120 # logs-postgresql.sh passes options
postgresql_launch_scratch_instance() {
    {
        echo "include 'data/postgresql.conf'"
        # With max_locks_per_transaction, this limits the number of tables that a dump can lock.
        sed -n 's/^ *max_connections: /max_connections = /p' /etc/patroni/config.yml
        cat /etc/ha-cluster/postgresql-settings.conf 2>/dev/null || :
    } >"$SCRATCH/settings.conf" && chown postgres "$SCRATCH/settings.conf" || return 1
    restore_launch_scratch_instance postgres "$(pg_bin_dir)/postgres" -D "$SCRATCH/data" -k "$SCRATCH" -c "config_file=$SCRATCH/settings.conf" \
        -c listen_addresses= -c ssl=off -c fsync=off -c archive_mode=off -c max_worker_processes=0 -c max_wal_size=128MB \
        -c shared_buffers=32MB -c wal_buffers=-1 -c huge_pages=off -c dynamic_shared_memory_type=mmap "$@"
}

# Returns 1 on any failure, because psql's exit code 2 would make wait_for give up.
postgresql_is_scratch_instance_ready() { postgresql_admin_query 'SELECT' >/dev/null 2>&1 || return 1; }

postgresql_connection_limit() (
    host=$NODE
    [ -z "$IN_SCRATCH" ] || host=$SCRATCH
    pg_value "$host" "SELECT datconnlimit FROM pg_database WHERE datname = '$DATABASE'" || :
)

# A connection limit of -2 means that DROP DATABASE was interrupted. Such a database can only be dropped.
postgresql_lock_out_clients() {
    [ "$(postgresql_connection_limit)" != -2 ] || postgresql_drop_database "$DATABASE"
    postgresql_has_database "$DATABASE" || postgresql_create_database "$DATABASE"
    postgresql_admin_query "ALTER DATABASE \"$DATABASE\" CONNECTION LIMIT 0"
}

postgresql_client_lockout_state() { case $(postgresql_connection_limit) in 0 | -2) echo shut ;; ?*) echo open ;; esac }

# Sessions on standbys end when the database is dropped.
postgresql_disconnect_clients() {
    ! patroni_is "$NODE" primary || postgresql_admin_query "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
        WHERE datname = '$DATABASE' AND usename <> 'postgres'" >/dev/null
}

postgresql_end_client_lockout() {
    sql_sync_users_or_warn
    postgresql_admin_query "ALTER DATABASE \"$DATABASE\" CONNECTION LIMIT -1"
}
