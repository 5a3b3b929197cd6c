#!/bin/sh
# Makes PostgreSQL accept exactly the given passwords for the application's account. Open connections keep working.
# The caller prepends the variable "passwords" (one per line) and sends this script over SSH to any node.
# The variable "group_accounts" has a line "OWNER PASSWORD…" for each further account.
set -eu

: "${passwords:?}"
HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

printf '%s\n' "$passwords" | pg_accept alone
echo "$1: the databases accept $(printf '%s\n' "$passwords" | grep -c .) password(s)"
printf '%s\n' "${group_accounts-}" | while read -r OWNER PASSWORDS; do
    # An account that this rollout adds gets its password from the push.
    grep -qs "^WRITES_$OWNER=" /etc/ha-cluster/database-users || continue
    printf '%s\n' "$PASSWORDS" | tr ' ' '\n' | pg_accept alone "$OWNER"
done
