#!/bin/sh
# The application's account at the databases. Sourced by engine-galera.sh.
set -eu

# Runs on every node alike: the cluster replicates it, and each of them finds it done. The password goes from
# file to standard input, past every command line.
account_apply() {
    if [ ! -e "$DATABASE_SECRET" ]; then
        say "account: waits for the secrets bundle, which brings its password"
        return
    fi
    account_read
    if [ -z "$database" ] || [ -z "$user" ] || [ -z "$password" ]; then
        fail "want DATABASE and DATABASE_USER in $GALERA, and DATABASE_PASSWORD in $DATABASE_SECRET"
    fi
    accepts=$(account_accepts)
    [ -n "$accepts" ] || fail "cannot make the database's account: MariaDB does not say which passwords it has"
    account_sql | sql >"$INCOMING/sql-words" 2>&1 ||
        fail "cannot make the database's account: $(cat "$INCOMING/sql-words")"
    say "account: $user may use database $database"
}

account_read() {
    database=$(setting "$GALERA" DATABASE)
    user=$(setting "$GALERA" DATABASE_USER)
    password=$(setting "$DATABASE_SECRET" DATABASE_PASSWORD)
}

# account_lacks: what somebody has changed by hand; nothing where a node can't say. That it is locked is a restore's matter.
account_lacks() {
    [ -e "$DATABASE_SECRET" ] && [ "$(wsrep ready)" = ON ] || return 0
    account_read
    if ! grants=$(echo "SHOW GRANTS FOR $(quoted "$user")@'%'" | sql 2>&1); then
        case $grants in *'ERROR 1141'*) echo "there is no user $user" ;; esac
    elif ! printf '%s\n' "$grants" | grep -qF "GRANT ALL PRIVILEGES ON \`$database\`.* TO"; then
        echo "$user lacks privileges on $database"
    elif [ "$(account_accepts)" = 0 ]; then
        echo "$user has another password"
    fi
}

# quoted TEXT: as a string literal.
quoted() { printf '%s' "$1" | sed "s/'/''/g; s/^/'/; s/\$/'/"; }

# account_accepts: prints 1 if it takes this password, 0 if not, nothing if that can't be told. Maybe among others: while applications are
# told another one, it takes both (passwords.sh), and nobody may be locked out by the push of one node, or by its way back.
account_accepts() {
    sql 2>/dev/null <<SQL || :
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
SELECT COUNT(*) FROM mysql.global_priv WHERE User = $(quoted "$user") AND Host = '%'
    AND INSTR(Priv, PASSWORD($(quoted "$password"))) > 0;
SQL
}

account_sql() {
    account="$(quoted "$user")@'%'"
    alter=
    [ "$accepts" = 1 ] || alter="ALTER USER $account IDENTIFIED BY $(quoted "$password");"
    password=$(quoted "$password")
    cat <<SQL
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
CREATE DATABASE IF NOT EXISTS \`$database\` CHARACTER SET utf8mb4;
CREATE USER IF NOT EXISTS $account IDENTIFIED BY $password;
$alter
GRANT ALL PRIVILEGES ON \`$database\`.* TO $account;
SQL
}
