#!/bin/sh
# The user management hooks for MariaDB with Galera. Sourced by database-users.sh.
# The role ha_cluster_users has no privileges, and marks the users that the stack file manages.
set -eu

MANAGED_USERS_SQL="mysql.global_priv JOIN mysql.roles_mapping USING (User, Host) WHERE Host = '%' AND Role = 'ha_cluster_users'"
IS_LOCKED_SQL="Priv RLIKE 'account_locked.: *true'"

# galera_run_user_admin_sql STATEMENTS: runs the SQL once this node has applied all acknowledged writes. Uses standard input, to
# keep passwords off the command line.
galera_run_user_admin_sql() {
    printf '%s\n' "SET SESSION wsrep_sync_wait = 1, sql_mode = 'NO_BACKSLASH_ESCAPES'; $1" |
        timeout -k 2 30 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=3 --batch --skip-column-names
}

# galera_grant_target DB: prints `DB`.* with escaped underscores, which GRANT would treat as wildcards.
galera_grant_target() { printf '%s\n' "\`$1\`.*" | sed 's/_/\\_/g'; }

# Prints the existing databases, users and privileges. Ignores privileges on restored database copies (NAME_ID).
galera_users_actual_state() (
    write_privileges='CONCAT(Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Alter_priv, Index_priv, Execute_priv, Trigger_priv)'
    rights="User, REPLACE(Db, CHAR(92), '')) FROM mysql.db
        WHERE Host = '%' AND REPLACE(Db, CHAR(92, 95), '') RLIKE '^[a-z0-9]+\$' AND Db NOT RLIKE '_[0-9a-f]{8}\$'"
    galera_run_user_admin_sql "SELECT CONCAT('user ', User) FROM $MANAGED_USERS_SQL;
        SELECT CONCAT('login ', User) FROM $MANAGED_USERS_SQL AND NOT $IS_LOCKED_SQL;
        SELECT CONCAT('database ', schema_name) FROM information_schema.schemata;
        SELECT CONCAT('readable ', schema_name) FROM information_schema.schemata;
        SELECT CONCAT('private ', schema_name) FROM information_schema.schemata;
        SELECT CONCAT_WS(' ', IF($write_privileges RLIKE 'N', 'changes', 'writes'), $rights AND $write_privileges RLIKE 'Y';
        SELECT CONCAT_WS(' ', 'reads', $rights AND Select_priv = 'Y'"
)

galera_users_has_password() {
    [ "$(galera_run_user_admin_sql "SELECT COUNT(*) FROM mysql.global_priv WHERE User = '$1' AND Host = '%' AND INSTR(Priv, PASSWORD('$2'))" 2>/dev/null)" != 0 ]
}

# galera_create_user_sql USER: prints SQL that creates a locked user. Its password hash is invalid, because a new
# account would otherwise need no password.
galera_create_user_sql() {
    echo "CREATE USER IF NOT EXISTS '$1'@'%' IDENTIFIED VIA mysql_native_password USING 'invalid' ACCOUNT LOCK;" \
        "CREATE ROLE IF NOT EXISTS ha_cluster_users; GRANT ha_cluster_users TO '$1'@'%'"
}

galera_users_add() {
    case $1 in
    database) galera_run_user_admin_sql "CREATE DATABASE IF NOT EXISTS \`$2\` CHARACTER SET utf8mb4" ;;
    user) galera_run_user_admin_sql "$(galera_create_user_sql "$2")" ;;
    password) galera_run_user_admin_sql "ALTER USER '$2'@'%' IDENTIFIED BY '$(users_password "$2")'" ;;
    reads) galera_run_user_admin_sql "GRANT SELECT, SHOW VIEW ON $(galera_grant_target "$3") TO '$2'@'%'" ;;
    writes) galera_run_user_admin_sql "GRANT ALL PRIVILEGES ON $(galera_grant_target "$3") TO '$2'@'%'" ;;
    login) galera_run_user_admin_sql "ALTER USER '$2'@'%' ACCOUNT UNLOCK" ;;
    esac
}

# galera_definers_query DB [views]: selects the managed users that are definers of triggers, routines or events in DB,
# and optionally of views.
# shellcheck disable=SC2016 # the single quotes are part of the SQL
galera_definers_query() {
    echo "SELECT User FROM $MANAGED_USERS_SQL AND BINARY CONCAT(User, '@%') IN (SELECT BINARY definer FROM mysql.proc WHERE db = '$1'
        UNION SELECT BINARY definer FROM information_schema.triggers WHERE trigger_schema = '$1' UNION SELECT BINARY definer FROM mysql.event WHERE db = '$1'
        ${2:+UNION SELECT BINARY definer FROM information_schema.views WHERE table_schema = '$1'})"
}

galera_users_remove() {
    if [ "$1" != login ] && galera_run_user_admin_sql "$(galera_definers_query "$3" "$([ "$1" != reads ] || echo views)")" | grep -x "$2"; then
        fail "${USERS_REASON_PREFIX}this user is the definer of views, triggers, routines or events in that database, which would stop working. Recreate them as another user, or remove this user from the stack file"
    fi
    case $1 in
    login) galera_run_user_admin_sql "ALTER USER '$2'@'%' ACCOUNT LOCK" ;;
    reads) galera_run_user_admin_sql "REVOKE ALL PRIVILEGES ON $(galera_grant_target "$3") FROM '$2'@'%'" ;;
    # List the privileges instead of revoking all, so that a user who keeps read access never loses it.
    *) galera_run_user_admin_sql "REVOKE INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE,
        CREATE VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT, TRIGGER, DELETE HISTORY ON $(galera_grant_target "$3") FROM '$2'@'%'" ;;
    esac
}

# galera_lockout_query DB: selects 1 while a restore has locked applications out. For the application's database the
# sign is its locked account; for any other it is a marker role.
galera_lockout_query() {
    if [ "$1" = "$(setting /etc/ha-cluster/galera DATABASE)" ]; then
        echo "SELECT $IS_LOCKED_SQL FROM mysql.global_priv WHERE User = '$(setting /etc/ha-cluster/galera DATABASE_USER)' AND Host = '%'"
    else
        echo "SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'ha_cluster_shut_$1'"
    fi
}

galera_users_is_locked_out() { [ "$(galera_run_user_admin_sql "$(galera_lockout_query "$1")")" = 1 ]; }

galera_users_end_sessions() { wait_for 30 galera_kill_locked_sessions || fail "Cannot close the sessions of locked database users on $(uname -n) within 30 s."; }

# Kills the sessions of locked users, and succeeds if there were none. Callers retry: a committing session survives
# KILL.
galera_kill_locked_sessions() (
    connected_users=$(galera_run_user_admin_sql "SELECT User FROM $MANAGED_USERS_SQL AND $IS_LOCKED_SQL AND BINARY User IN (SELECT user FROM information_schema.processlist)") || exit 1
    for user in $connected_users; do galera_run_user_admin_sql "KILL USER '$user'" 2>/dev/null || :; done
    [ -z "$connected_users" ]
)
