#!/bin/sh
# passwords.sh USER: has the databases accept these passwords of their account USER, and no others: "passwords", one a line, set
# in front of this text, which comes over SSH and is never installed. All nodes of the cluster do as the one that is told. Who is
# connected stays so. The same again changes nothing.
set -eu

user=$1
: "${passwords:?}"

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

sql() {
    timeout -k 2 30 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --connect-timeout=3 --batch --skip-column-names
}

# methods: each password is a way of its own to log in. Letters and digits only, which need no quoting.
methods() {
    local password or
    printf '%s\n' "$passwords" | while read -r password; do
        case $password in '' | *[!A-Za-z0-9]*) fail "a password has characters that it can't have" ;; esac
        printf "%smysql_native_password USING PASSWORD('%s')" "${or:-}" "$password"
        or=' OR '
    done
}

methods=$(methods)
answer=$(printf '%s\n' "ALTER USER '$user'@'%' IDENTIFIED VIA $methods;" "SELECT 'done';" | sql 2>&1) || :
if [ "$answer" != 'done' ]; then
    # No more of its words: they may quote the statement.
    code=$(printf '%s\n' "$answer" | sed -n 's/^ERROR \([0-9]*\).*/\1/p')
    fail "the databases don't take other passwords of $user (error ${code:-unknown}): is MariaDB synced here (systemctl status mariadb)? Mend that, then run up again."
fi
echo "$user: the databases accept $(printf '%s\n' "$passwords" | grep -c .) password(s)"
