#!/bin/sh
# Manages the application's MariaDB account. Sourced by engine-galera.sh.
set -eu

# Creates or updates the application's MariaDB account. Every node runs the statements, which are replicated and
# idempotent. The password is passed on standard input, so it never appears on a command line.
create_or_update_app_account() {
    local password_matches
    if [ ! -e "$DATABASE_SECRET" ]; then
        log "account: skipped until the secrets bundle provides the database password"
        return
    fi
    account_read_settings
    if [ -z "$ACCOUNT_DATABASE" ] || [ -z "$ACCOUNT_USER" ] || [ -z "$ACCOUNT_PASSWORD" ]; then
        fail "Cannot create the database account: $GALERA_NODE_FILE must set DATABASE and DATABASE_USER, and $DATABASE_SECRET must set DATABASE_PASSWORD."
    fi
    password_matches=$(account_check_password)
    [ -n "$password_matches" ] || fail "Cannot create the database account: the query for its current passwords failed. See journalctl -u mariadb."
    print_app_account_sql | galera_sql >"$INCOMING/sql-words" 2>&1 ||
        fail "Cannot create the database account: $(cat "$INCOMING/sql-words")"
    log "account: granted $ACCOUNT_USER access to database $ACCOUNT_DATABASE"
}

account_read_settings() {
    ACCOUNT_DATABASE=$(setting "$GALERA_NODE_FILE" DATABASE)
    ACCOUNT_USER=$(setting "$GALERA_NODE_FILE" DATABASE_USER)
    ACCOUNT_PASSWORD=$(setting "$DATABASE_SECRET" DATABASE_PASSWORD)
}

# account_lacks: prints how the account differs from what was pushed, or nothing if the node cannot be queried. A lock
# is ignored, because restores lock the account. Keep this name: on-demand/inspect.sh also calls it on servers with
# older scripts.
account_lacks() {
    local grants
    [ -e "$DATABASE_SECRET" ] && [ "$(galera_wsrep_status ready)" = ON ] || return 0
    account_read_settings
    if ! grants=$(echo "SHOW GRANTS FOR $(mariadb_quote "$ACCOUNT_USER")@'%'" | galera_sql 2>&1); then
        case $grants in *'ERROR 1141'*) echo "there is no user $ACCOUNT_USER" ;; esac
    elif ! printf '%s\n' "$grants" | grep -qF "GRANT ALL PRIVILEGES ON \`$ACCOUNT_DATABASE\`.* TO"; then
        echo "$ACCOUNT_USER lacks privileges on $ACCOUNT_DATABASE"
    elif [ "$(account_check_password)" = 0 ]; then
        echo "$ACCOUNT_USER has a different password"
    fi
}

# mariadb_quote TEXT: prints TEXT as an SQL string literal.
mariadb_quote() { printf '%s' "$1" | sed "s/'/''/g; s/^/'/; s/\$/'/"; }

# account_check_password: prints 1 if the account accepts ACCOUNT_PASSWORD, 0 if not, and nothing if the query fails.
# During a rotation the account has two passwords (see passwords.sh). A push or rollback on one node must keep both, or
# it would lock out some application servers.
account_check_password() {
    galera_sql 2>/dev/null <<SQL || :
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
SELECT COUNT(*) FROM mysql.global_priv WHERE User = $(mariadb_quote "$ACCOUNT_USER") AND Host = '%'
    AND INSTR(Priv, PASSWORD($(mariadb_quote "$ACCOUNT_PASSWORD"))) > 0;
SQL
}

print_app_account_sql() {
    local account alter password
    account="$(mariadb_quote "$ACCOUNT_USER")@'%'"
    alter=
    [ "$password_matches" = 1 ] || alter="ALTER USER $account IDENTIFIED BY $(mariadb_quote "$ACCOUNT_PASSWORD");"
    password=$(mariadb_quote "$ACCOUNT_PASSWORD")
    cat <<SQL
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
CREATE DATABASE IF NOT EXISTS \`$ACCOUNT_DATABASE\` CHARACTER SET utf8mb4;
CREATE USER IF NOT EXISTS $account IDENTIFIED BY $password;
$alter
GRANT ALL PRIVILEGES ON \`$ACCOUNT_DATABASE\`.* TO $account;
SQL
}
