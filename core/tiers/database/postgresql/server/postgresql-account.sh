#!/bin/sh
# Manages the applications' PostgreSQL accounts. Source it after postgresql-ask.sh.
#
# A PostgreSQL role has one password, but two must work during a password rotation. The role that owns the data
# therefore cannot log in. Instead, each password has its own login role, which acts as the owner.
#
# Do not rename pg_login, pg_account_lacks or pg_accept: on-demand scripts also call them on servers of older releases.
set -eu

# pg_login PASSWORD [OWNER]: prints the name of the login role for PASSWORD. postgresql.ts derives the same name.
pg_login() { echo "${2:-$(pg_fact DATABASE_USER)}_$(printf '%s' "$1" | sha256sum | cut -c 1-8)"; }

# pg_account_lacks FILE: prints what is wrong with the login role for the password in FILE.
# Prints nothing if the role is correct, or if no primary answers.
pg_account_lacks() {
    local password login owner primary login_state
    [ -e "$1" ] && primary=$(patroni_find_node primary) || return 0
    password=$(setting "$1" DATABASE_PASSWORD) owner=$(pg_fact DATABASE_USER)
    login=$(pg_login "$password")
    login_state=$(pg_value "$primary" "SELECT CASE WHEN NOT rolcanlogin OR rolconnlimit = 0 OR rolvaliduntil < now() THEN 'may not log in'
        WHEN pg_has_role(oid, to_regrole('$owner'), 'member') AND 'role=$owner' = ANY (rolconfig) THEN 'ok' ELSE 'does not act as $owner' END
        FROM pg_roles WHERE rolname = '$login'") || return 0
    if [ "$login_state" != ok ]; then
        echo "the login role ${login_state:-does not exist}"
    elif pg_rejects_password "$primary" "$login" "$password"; then
        echo 'the login role has a different password'
    fi
}

# pg_accept also|alone [OWNER]: enables the passwords on standard input, one per line. "alone" disables all other passwords.
# The passwords never appear on a command line or in a log.
pg_accept() {
    local owner database statements primary answer
    owner=${2:-$(pg_fact DATABASE_USER)} database=$(pg_fact DATABASE)
    statements=$(pg_account_sql "$1")
    primary=$(wait_for 30 patroni_find_node primary) || fail "Cannot set the database passwords: PostgreSQL has no primary. Run: ha-cluster verify"
    # Report only the SQLSTATE, because the full error may quote a statement that contains a password.
    answer=$(printf '%s\n' "$statements" | pg_sql "$primary" 30 2>&1) ||
        fail "Cannot set the passwords of $owner on $primary ($(printf '%s\n' "$answer" | grep -o 'ERROR: *[0-9A-Z]*' || echo 'no answer')). Check journalctl -u patroni there."
}

pg_account_sql() {
    local logins password login
    cat <<SQL
\\set VERBOSITY sqlstate
SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1;
-- A newly bootstrapped primary has no standby to wait for.
SELECT set_config('synchronous_commit', 'local', false) WHERE NOT EXISTS (SELECT FROM pg_stat_replication);
SELECT 'CREATE ROLE $owner' WHERE to_regrole('$owner') IS NULL \\gexec
SELECT 'CREATE DATABASE $database OWNER $(pg_fact DATABASE_USER)' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '$database') \\gexec
BEGIN;
SQL
    logins="''"
    while read -r password; do
        case $password in '' | *[!A-Za-z0-9]*) fail "Invalid database password: it must consist of letters and digits." ;; esac
        login=$(pg_login "$password" "$owner")
        logins="$logins, '$login'"
        cat <<SQL
SELECT 'CREATE ROLE $login' WHERE to_regrole('$login') IS NULL \\gexec
GRANT $owner TO $login;
ALTER ROLE $login LOGIN PASSWORD '$password' VALID UNTIL 'infinity';
SELECT 'ALTER ROLE $login CONNECTION LIMIT -1' FROM pg_roles WHERE rolname = '$login' AND rolconnlimit = 0 \\gexec
ALTER ROLE $login SET role = $owner;
SQL
    done
    # Old login roles are disabled instead of dropped, so that their open connections keep working.
    [ "$1" = also ] || cat <<SQL
SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles
    WHERE rolcanlogin AND rolname ~ '^${owner}_[0-9a-f]{8}\$' AND rolname NOT IN ($logins) \\gexec
SQL
    echo 'COMMIT;'
}
