#!/bin/sh
# passwords.sh USER: makes the MariaDB account USER accept exactly the passwords in $passwords, one per line. The caller
# prepends that variable and sends the script over SSH; it is never installed. The change is idempotent, replicates to
# all nodes, and leaves existing connections open. $group_accounts has a line "USER PASSWORD…" for each further account.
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

# Prints one authentication method per password. Only letters and digits are allowed, so no escaping is needed.
print_auth_methods() {
    local password separator
    printf '%s\n' "$passwords" | while read -r password; do
        case $password in '' | *[!A-Za-z0-9]*) fail "A database password must consist of letters and digits only." ;; esac
        printf "%smysql_native_password USING PASSWORD('%s')" "${separator:-}" "$password"
        separator=' OR '
    done
}

# Sets the passwords of $user to $passwords.
set_passwords() {
    local methods output code
    methods=$(print_auth_methods)
    output=$(printf '%s\n' "ALTER USER '$user'@'%' IDENTIFIED VIA $methods;" "SELECT 'done';" | sql 2>&1) || :
    if [ "$output" != 'done' ]; then
        # Report only the error code, because the message may quote the passwords.
        code=$(printf '%s\n' "$output" | sed -n 's/^ERROR \([0-9]*\).*/\1/p')
        fail "Cannot change the passwords of database user $user (error ${code:-unknown}). Check that MariaDB is synced on this node (systemctl status mariadb), then run pulumi up again."
    fi
    echo "$user: the databases accept $(printf '%s\n' "$passwords" | grep -c .) password(s)"
}

set_passwords
printf '%s\n' "${group_accounts-}" | while read -r user passwords; do
    # An account that this rollout adds gets its password from the push.
    grep -qs "^WRITES_$user=" /etc/ha-cluster/database-users || continue
    passwords=$(printf '%s' "$passwords" | tr ' ' '\n')
    set_passwords
done
