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
    database=$(setting "$GALERA" DATABASE)
    user=$(setting "$GALERA" DATABASE_USER)
    password=$(setting "$DATABASE_SECRET" DATABASE_PASSWORD)
    if [ -z "$database" ] || [ -z "$user" ] || [ -z "$password" ]; then
        fail "want DATABASE and DATABASE_USER in $GALERA, and DATABASE_PASSWORD in $DATABASE_SECRET"
    fi
    account_sql | sql >"$INCOMING/sql-words" 2>&1 ||
        fail "cannot make the database's account: $(cat "$INCOMING/sql-words")"
    say "account: $user may use database $database"
}

# quoted TEXT: as a string literal.
quoted() { printf '%s' "$1" | sed "s/'/''/g; s/^/'/; s/\$/'/"; }

# account_accepts: whether it takes this password, maybe among others: while applications are told another one, it takes both
# (passwords.sh), and nobody may be locked out by the push of one node, or by its way back.
account_accepts() {
    [ "$(sql 2>/dev/null <<SQL
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
SELECT COUNT(*) FROM mysql.global_priv WHERE User = $(quoted "$user") AND Host = '%'
    AND INSTR(Priv, PASSWORD($(quoted "$password"))) > 0;
SQL
    )" = 1 ]
}

account_sql() {
    account="$(quoted "$user")@'%'"
    if account_accepts; then alter=; else alter="ALTER USER $account IDENTIFIED BY $(quoted "$password");"; fi
    password=$(quoted "$password")
    cat <<SQL
SET SESSION sql_mode = 'NO_BACKSLASH_ESCAPES';
CREATE DATABASE IF NOT EXISTS \`$database\` CHARACTER SET utf8mb4;
CREATE USER IF NOT EXISTS $account IDENTIFIED BY $password;
$alter
GRANT ALL PRIVILEGES ON \`$database\`.* TO $account;
SQL
}
