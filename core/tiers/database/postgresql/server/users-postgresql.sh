#!/bin/sh
# The user management hooks for PostgreSQL. Sourced by database-users.sh.
#
# Users own no objects, so they can be added and removed freely. A user with write access acts as the database's owner
# role, and a user with read access is a member of DB_reader. A group's account is the owner role itself, which logs in
# through the roles of postgresql-account.sh.
set -eu

. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

PG_ROLE_MEMBERS_SQL='pg_auth_members JOIN pg_roles u ON u.oid = member JOIN pg_roles r ON r.oid = roleid'

pg_owner_role_name() { if [ "$1" = "$(pg_fact DATABASE)" ]; then pg_fact DATABASE_USER; else echo "$1_owner"; fi; }

pg_create_role_sql() { printf '%s\n' "SELECT 'CREATE ROLE \"$1\"' WHERE to_regrole('\"$1\"') IS NULL \\gexec"; }

# pg_run_user_admin_sql STATEMENTS [DB]: runs the SQL on the primary, and keeps it out of command lines and logs. Commits locally
# if there is no standby to wait for, as during bootstrap.
pg_run_user_admin_sql() (
    primary=$(wait_for 5 patroni_find_node primary) || exit 1
    export PGOPTIONS="$PG_SAFE_SEARCH_PATH"
    pg_sql "$primary" 30 <<SQL
${2:+\\connect $2}
\\set VERBOSITY sqlstate
SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1;
SELECT 'SET synchronous_commit = local' WHERE NOT EXISTS (SELECT FROM pg_stat_replication) \\gexec
$1
SQL
)

postgresql_users_actual_state() (
    app_database=$(pg_fact DATABASE)
    name="CASE r.rolname WHEN '$(pg_owner_role_name "$app_database")' THEN '$app_database' ELSE substring(r.rolname FROM '^(\\w+)_owner\$') END"
    actual=$(pg_run_user_admin_sql "SELECT 'database', datname FROM pg_database JOIN pg_roles r ON r.oid = datdba WHERE datname = $name AND datconnlimit <> -2;
        SELECT 'user', u.rolname FROM $PG_ROLE_MEMBERS_SQL WHERE r.rolname = 'ha_cluster_users';
        SELECT 'login', u.rolname FROM $PG_ROLE_MEMBERS_SQL WHERE r.rolname = 'ha_cluster_users' AND u.rolcanlogin;
        SELECT DISTINCT 'login', r.rolname FROM $PG_ROLE_MEMBERS_SQL WHERE u.rolcanlogin AND u.rolname ~ '_owner_[0-9a-f]{8}\$' AND r.rolname = left(u.rolname, -9);
        SELECT 'writes', rolname, $name FROM pg_roles r WHERE rolname ~ '_owner\$';
        SELECT 'private', datname FROM pg_database WHERE NOT has_database_privilege('public', oid, 'CONNECT');
        SELECT CASE WHEN EXISTS (SELECT FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase
                WHERE setrole = u.oid AND datname = $name AND 'role=' || r.rolname = ANY (setconfig)) THEN 'writes' ELSE 'changes' END,
            u.rolname, $name FROM $PG_ROLE_MEMBERS_SQL WHERE $name IS NOT NULL;
        SELECT 'reads', u.rolname, left(r.rolname, -7) FROM $PG_ROLE_MEMBERS_SQL WHERE r.rolname ~ '^\\w+_reader\$';") || exit 1
    printf '%s\n' "$actual"
    # shellcheck disable=SC2016 # $$ is SQL dollar quoting
    pg_run_user_admin_sql "$(printf '%s\n' "$actual" | sed -n 's/^database \(.*\)/\\connect \1\
SELECT DISTINCT $$readable \1$$ FROM pg_default_acl, aclexplode(defaclacl) WHERE grantee = to_regrole($$\1_reader$$);/p')"
)

postgresql_users_has_password() {
    case $1 in *_owner) set -- "$(pg_login "$2" "$1")" "$2" ;; esac
    ! pg_rejects_password "$(patroni_find_node primary)" "$1" "$2"
}

postgresql_users_add() {
    case "$1 $2" in
    "writes "*_owner) return 0 ;;
    "password "*_owner | "login "*_owner)
        users_password "$2" | pg_accept also "$2"
        return
        ;;
    esac
    case $1 in
    database) pg_run_user_admin_sql "$(pg_create_role_sql "$2_owner")
        CREATE DATABASE \"$2\" OWNER $2_owner TEMPLATE template0;" ;;
    readable) pg_run_user_admin_sql "$(pg_grant_read_sql "$(pg_owner_role_name "$2")" "$2_reader")" "$2" ;;
    private) pg_run_user_admin_sql "$(pg_restrict_connections_sql "$2" "$2_reader")" ;;
    user) pg_run_user_admin_sql "$(pg_create_role_sql ha_cluster_users && pg_create_role_sql "$2")
        GRANT ha_cluster_users TO \"$2\";" ;;
    password) pg_run_user_admin_sql "ALTER ROLE \"$2\" PASSWORD '$(users_password "$2")';" ;;
    reads) pg_run_user_admin_sql "GRANT $3_reader TO \"$2\";" ;;
    writes)
        [ -z "$(pg_run_user_admin_sql "SELECT 1 FROM pg_class WHERE relowner = '\"$2\"'::regrole LIMIT 1;" "$3")" ] ||
            fail "${USERS_REASON_PREFIX}this user would act as $(pg_owner_role_name "$3") and lose access to its own tables. In that database, run: REASSIGN OWNED BY $2 TO $(pg_owner_role_name "$3")"
        pg_run_user_admin_sql "BEGIN; GRANT $(pg_owner_role_name "$3") TO \"$2\"; ALTER ROLE \"$2\" IN DATABASE \"$3\" SET role = $(pg_owner_role_name "$3"); COMMIT;"
        ;;
    login) pg_run_user_admin_sql "ALTER ROLE \"$2\" LOGIN;" ;;
    esac
}

# pg_grant_read_sql OWNER READER: prints SQL that lets READER read OWNER's objects. Avoids pg_read_all_data, which would
# expose all databases and the password hashes.
pg_grant_read_sql() {
    pg_create_role_sql "$2"
    cat <<SQL
BEGIN;
ALTER DEFAULT PRIVILEGES FOR ROLE $1 GRANT USAGE ON SCHEMAS TO $2;
ALTER DEFAULT PRIVILEGES FOR ROLE $1 GRANT SELECT ON TABLES TO $2;
ALTER DEFAULT PRIVILEGES FOR ROLE $1 GRANT SELECT ON SEQUENCES TO $2;
SELECT format('GRANT USAGE ON SCHEMA %I TO $2', nspname) FROM pg_namespace WHERE nspowner IN ('$1'::regrole, 'pg_database_owner'::regrole) \\gexec
SELECT format('GRANT CONNECT ON DATABASE %I TO $2', current_database()) WHERE NOT has_database_privilege('$2', current_database(), 'CONNECT') \\gexec
SELECT format('GRANT SELECT ON %s TO $2', oid::regclass) FROM pg_class
    WHERE relowner = '$1'::regrole AND relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relpersistence <> 't' \\gexec
COMMIT;
SQL
}

# pg_restrict_connections_sql DB READER: prints SQL that keeps out the accounts of other databases, which could otherwise
# read DB's catalog and call its functions. Roles that were created manually keep their access.
pg_restrict_connections_sql() {
    cat <<SQL
BEGIN;
SELECT format('GRANT CONNECT, TEMPORARY ON DATABASE "$1" TO %I', rolname) FROM pg_roles role WHERE rolname = '$2'
    OR (rolcanlogin AND NOT rolsuper AND rolname !~ '^(replicator|ha_cluster.*|($(pg_fact DATABASE_USER)|.*_owner)_[0-9a-f]{8})\$'
        AND NOT EXISTS (SELECT FROM $PG_ROLE_MEMBERS_SQL WHERE member = role.oid AND r.rolname = 'ha_cluster_users')) \\gexec
REVOKE ALL ON DATABASE "$1" FROM PUBLIC;
COMMIT;
SQL
}

postgresql_users_remove() {
    case $1 in
    login) if [ "${2%_owner}" = "$2" ]; then pg_run_user_admin_sql "ALTER ROLE \"$2\" NOLOGIN;"; else pg_accept alone "$2" </dev/null; fi ;;
    reads) pg_run_user_admin_sql "REVOKE \"$3_reader\" FROM \"$2\";" ;;
    *) pg_run_user_admin_sql "SELECT 'ALTER ROLE \"$2\" IN DATABASE \"$3\" RESET role' FROM pg_database WHERE datname = '$3' \\gexec
        REVOKE \"$(pg_owner_role_name "$3")\" FROM \"$2\";" ;;
    esac
}

# A restore blocks applications with the database's connection limit, so no PostgreSQL user has to be locked.
postgresql_users_is_locked_out() { false; }

# Queries the writer for the locked users, because the change may not have replicated to this node yet.
postgresql_users_end_sessions() (
    ! pg_is_stopped_for_upgrade || exit 0
    locked=$(pg_run_user_admin_sql "SELECT quote_literal(coalesce(array_agg(u.oid), '{}')) FROM $PG_ROLE_MEMBERS_SQL WHERE r.rolname = 'ha_cluster_users' AND NOT u.rolcanlogin;")
    echo "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usesysid = ANY ($locked)" | pg_sql "$(pg_fact NODE)" >/dev/null
)
