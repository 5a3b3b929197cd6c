#!/bin/sh
# MariaDB with Galera: what database-users.sh asks of an engine. Sourced by it. Users of the stack file are known by an empty role.
set -eu

OUR_USERS="mysql.global_priv JOIN mysql.roles_mapping USING (User, Host) WHERE Host = '%' AND Role = 'ha_cluster_users'"
IS_LOCKED="Priv RLIKE 'account_locked.: *true'"

# galera_users_sql STATEMENTS: past every command line, and after all that other nodes have acknowledged.
galera_users_sql() {
    printf '%s\n' "SET SESSION wsrep_sync_wait = 1, sql_mode = 'NO_BACKSLASH_ESCAPES'; $1" |
        timeout -k 2 30 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=3 --batch --skip-column-names
}

# galera_all_of DB: for GRANT, to which an underscore is any letter.
galera_all_of() { printf '%s\n' "\`$1\`.*" | sed 's/_/\\_/g'; }

# Rights to what was restored beside are none of the stack file's business.
galera_users_have() (
    writing='CONCAT(Insert_priv, Update_priv, Delete_priv, Create_priv, Drop_priv, Alter_priv, Index_priv, Execute_priv, Trigger_priv)'
    rights="User, REPLACE(Db, CHAR(92), '')) FROM mysql.db
        WHERE Host = '%' AND REPLACE(Db, CHAR(92, 95), '') RLIKE '^[a-z0-9]+\$' AND Db NOT RLIKE '_[0-9a-f]{8}\$'"
    galera_users_sql "SELECT CONCAT('user ', User) FROM $OUR_USERS;
        SELECT CONCAT('login ', User) FROM $OUR_USERS AND NOT $IS_LOCKED;
        SELECT CONCAT('database ', schema_name) FROM information_schema.schemata;
        SELECT CONCAT('readable ', schema_name) FROM information_schema.schemata;
        SELECT CONCAT_WS(' ', IF($writing RLIKE 'N', 'changes', 'writes'), $rights AND $writing RLIKE 'Y';
        SELECT CONCAT_WS(' ', 'reads', $rights AND Select_priv = 'Y'"
)

galera_users_knows() {
    [ "$(galera_users_sql "SELECT COUNT(*) FROM mysql.global_priv WHERE User = '$1' AND Host = '%' AND INSTR(Priv, PASSWORD('$2'))" 2>/dev/null)" != 0 ]
}

# galera_user_sql USER: unless told so, a new one needs no password.
galera_user_sql() {
    echo "CREATE USER IF NOT EXISTS '$1'@'%' IDENTIFIED VIA mysql_native_password USING 'invalid' ACCOUNT LOCK;" \
        "CREATE ROLE IF NOT EXISTS ha_cluster_users; GRANT ha_cluster_users TO '$1'@'%'"
}

galera_users_add() {
    case $1 in
    database) galera_users_sql "CREATE DATABASE IF NOT EXISTS \`$2\` CHARACTER SET utf8mb4" ;;
    user) galera_users_sql "$(galera_user_sql "$2")" ;;
    password) galera_users_sql "ALTER USER '$2'@'%' IDENTIFIED BY '$(users_password "$2")'" ;;
    reads) galera_users_sql "GRANT SELECT, SHOW VIEW ON $(galera_all_of "$3") TO '$2'@'%'" ;;
    writes) galera_users_sql "GRANT ALL PRIVILEGES ON $(galera_all_of "$3") TO '$2'@'%'" ;;
    login) galera_users_sql "ALTER USER '$2'@'%' ACCOUNT UNLOCK" ;;
    esac
}

# galera_definers_query DB [views]: users as whom its triggers, routines and events run, and maybe its views.
# shellcheck disable=SC2016 # quotes of SQL
galera_definers_query() {
    echo "SELECT User FROM $OUR_USERS AND BINARY CONCAT(User, '@%') IN (SELECT BINARY definer FROM mysql.proc WHERE db = '$1'
        UNION SELECT BINARY definer FROM information_schema.triggers WHERE trigger_schema = '$1' UNION SELECT BINARY definer FROM mysql.event WHERE db = '$1'
        ${2:+UNION SELECT BINARY definer FROM information_schema.views WHERE table_schema = '$1'})"
}

galera_users_remove() {
    if [ "$1" != login ] && galera_users_sql "$(galera_definers_query "$3" "$([ "$1" != reads ] || echo views)")" | grep -x "$2"; then
        fail "${USERS_REASON_PREFIX}views, triggers, routines or events there run by its rights, and would fail for everybody. Have another user make them anew, or remove this one as a whole"
    fi
    case $1 in
    login) galera_users_sql "ALTER USER '$2'@'%' ACCOUNT LOCK" ;;
    reads) galera_users_sql "REVOKE ALL PRIVILEGES ON $(galera_all_of "$3") FROM '$2'@'%'" ;;
    # One by one: who goes on reading is never without.
    *) galera_users_sql "REVOKE INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, CREATE TEMPORARY TABLES, LOCK TABLES, EXECUTE,
        CREATE VIEW, CREATE ROUTINE, ALTER ROUTINE, EVENT, TRIGGER, DELETE HISTORY ON $(galera_all_of "$3") FROM '$2'@'%'" ;;
    esac
}

# galera_shut_query DB: counts 1 while a restore has it shut. The application's is known by its account, another by a role for that alone.
galera_shut_query() {
    if [ "$1" = "$(setting /etc/ha-cluster/galera DATABASE)" ]; then
        echo "SELECT $IS_LOCKED FROM mysql.global_priv WHERE User = '$(setting /etc/ha-cluster/galera DATABASE_USER)' AND Host = '%'"
    else
        echo "SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'ha_cluster_shut_$1'"
    fi
}

galera_users_keeps_out() { [ "$(galera_users_sql "$(galera_shut_query "$1")")" = 1 ]; }

galera_users_end_sessions() { wait_for 30 galera_users_have_left || fail "sessions of users that are locked do not end on $(uname -n)"; }

# One that is committing can't be killed.
galera_users_have_left() (
    left=$(galera_users_sql "SELECT User FROM $OUR_USERS AND $IS_LOCKED AND BINARY User IN (SELECT user FROM information_schema.processlist)") || exit 1
    for user in $left; do galera_users_sql "KILL USER '$user'" 2>/dev/null || :; done
    [ -z "$left" ]
)
