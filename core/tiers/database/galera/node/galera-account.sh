#!/bin/sh
# The application's account at the databases. Sourced by engine-galera.sh.
set -eu

# Runs on every node alike: the cluster replicates it, and each of them finds it done. The password goes from
# file to standard input, past every command line.
account_apply() {
    local accepts
    if [ ! -e "$DATABASE_SECRET" ]; then
        log "account: waits for the secrets bundle, which brings its password"
        return
    fi
    account_read
    if [ -z "$ACCOUNT_DATABASE" ] || [ -z "$ACCOUNT_USER" ] || [ -z "$ACCOUNT_PASSWORD" ]; then
        fail "want DATABASE and DATABASE_USER in $GALERA, and DATABASE_PASSWORD in $DATABASE_SECRET"
    fi
    accepts=$(account_accepts)
    [ -n "$accepts" ] || fail "cannot make the database's account: MariaDB does not say which passwords it has"
    account_sql | galera_sql >"$INCOMING/sql-words" 2>&1 ||
        fail "cannot make the database's account: $(cat "$INCOMING/sql-words")"
    log "account: $ACCOUNT_USER may use database $ACCOUNT_DATABASE"
}

account_read() {
    ACCOUNT_DATABASE=$(setting "$GALERA" DATABASE)
    ACCOUNT_USER=$(setting "$GALERA" DATABASE_USER)
    ACCOUNT_PASSWORD=$(setting "$DATABASE_SECRET" DATABASE_PASSWORD)
}

# account_lacks: what somebody has changed by hand; nothing where a node can't say. That it is locked is a restore's matter.
account_lacks() {
    local grants
    [ -e "$DATABASE_SECRET" ] && [ "$(galera_wsrep ready)" = ON ] || return 0
    account_read
    if ! grants=$(echo "SHOW GRANTS FOR $(quoted "$ACCOUNT_USER")@'%'" | galera_sql 2>&1); then
        case $grants in *'ERROR 1141'*) echo "there is no user $ACCOUNT_USER" ;; esac
    elif ! printf '%s\n' "$grants" | grep -qF "GRANT ALL PRIVILEGES ON \`$ACCOUNT_DATABASE\`.* TO"; then
        echo "$ACCOUNT_USER lacks privileges on $ACCOUNT_DATABASE"
    elif [ "$(account_accepts)" = 0 ]; then
        echo "$ACCOUNT_USER has another password"
    fi
}

# quoted TEXT: as a string literal.
quoted() { printf '%s' "$1" | sed "s/'/''/g; s/^/'/; s/\$/'/"; }

# account_accepts: prints 1 if it takes this password, 0 if not, nothing if that can't be told. Maybe among others: while applications are
# told another one, it takes both (passwords.sh), and nobody may be locked out by the push of one node, or by its way back.
account_accepts() {
    galera_sql 2>/dev/null <<SQL || :
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
SELECT COUNT(*) FROM mysql.global_priv WHERE User = $(quoted "$ACCOUNT_USER") AND Host = '%'
    AND INSTR(Priv, PASSWORD($(quoted "$ACCOUNT_PASSWORD"))) > 0;
SQL
}

account_sql() {
    local account alter password
    account="$(quoted "$ACCOUNT_USER")@'%'"
    alter=
    [ "$accepts" = 1 ] || alter="ALTER USER $account IDENTIFIED BY $(quoted "$ACCOUNT_PASSWORD");"
    password=$(quoted "$ACCOUNT_PASSWORD")
    cat <<SQL
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
CREATE DATABASE IF NOT EXISTS \`$ACCOUNT_DATABASE\` CHARACTER SET utf8mb4;
CREATE USER IF NOT EXISTS $account IDENTIFIED BY $password;
$alter
GRANT ALL PRIVILEGES ON \`$ACCOUNT_DATABASE\`.* TO $account;
SQL
}
