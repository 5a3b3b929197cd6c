#!/bin/sh
# The application's account. Sourced, after postgresql-ask.sh.
#
# A role of PostgreSQL has one password, and applications have two for as long as it is turned over. So the role that owns the data
# can't log in; each password has a login of its own, which acts as that role. postgresql.ts names them the same.
set -eu

pg_login() { echo "$(pg_fact DATABASE_USER)_$(printf '%s' "$1" | sha256sum | cut -c 1-8)"; }

# pg_account_lacks FILE: what somebody has done to the login of the password there; nothing where no writer says.
pg_account_lacks() {
    local password login owner primary found
    [ -e "$1" ] && primary=$(patroni_find primary) || return 0
    password=$(setting "$1" DATABASE_PASSWORD) owner=$(pg_fact DATABASE_USER)
    login=$(pg_login "$password")
    found=$(pg_value "$primary" "SELECT CASE WHEN NOT rolcanlogin OR rolconnlimit = 0 OR rolvaliduntil < now() THEN 'may not log in'
        WHEN pg_has_role(oid, to_regrole('$owner'), 'member') AND 'role=$owner' = ANY (rolconfig) THEN 'well' ELSE 'does not act as $owner' END
        FROM pg_roles WHERE rolname = '$login'") || return 0
    if [ "$found" != well ]; then
        echo "its login ${found:-is gone}"
    elif pg_refuses "$primary" "$login" "$password"; then
        echo 'its login has another password'
    fi
}

# pg_accept also|alone: the passwords on its standard input, one a line. They go past every command line and log.
pg_accept() {
    local owner database statements primary answer
    owner=$(pg_fact DATABASE_USER) database=$(pg_fact DATABASE)
    statements=$(pg_account_sql "$1")
    primary=$(wait_for 30 patroni_find primary) || fail "no database is the writer, which alone takes passwords"
    # No more of its words: they may quote the statement.
    answer=$(printf '%s\n' "$statements" | pg_sql "$primary" 30 2>&1) ||
        fail "$primary does not take the passwords of $owner ($(printf '%s\n' "$answer" | grep -o 'ERROR: *[0-9A-Z]*' || echo 'no answer'))"
}

pg_account_sql() {
    local logins password login
    cat <<SQL
\\set VERBOSITY sqlstate
SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1;
-- The founder has no standby yet that it could wait for.
SELECT set_config('synchronous_commit', 'local', false) WHERE NOT EXISTS (SELECT FROM pg_stat_replication);
SELECT 'CREATE ROLE $owner' WHERE to_regrole('$owner') IS NULL \\gexec
SELECT 'CREATE DATABASE $database OWNER $owner' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '$database') \\gexec
BEGIN;
SQL
    logins="''"
    while read -r password; do
        case $password in '' | *[!A-Za-z0-9]*) fail "a password has characters that it can't have" ;; esac
        login=$(pg_login "$password")
        logins="$logins, '$login'"
        cat <<SQL
SELECT 'CREATE ROLE $login' WHERE to_regrole('$login') IS NULL \\gexec
GRANT $owner TO $login;
ALTER ROLE $login LOGIN PASSWORD '$password' VALID UNTIL 'infinity';
SELECT 'ALTER ROLE $login CONNECTION LIMIT -1' FROM pg_roles WHERE rolname = '$login' AND rolconnlimit = 0 \\gexec
ALTER ROLE $login SET role = $owner;
SQL
    done
    # Not dropped: who is connected stays so.
    [ "$1" = also ] || cat <<SQL
SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles
    WHERE rolcanlogin AND rolname ~ '^${owner}_[0-9a-f]{8}\$' AND rolname NOT IN ($logins) \\gexec
SQL
    echo 'COMMIT;'
}
