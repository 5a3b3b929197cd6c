#!/bin/sh
# Makes PostgreSQL accept exactly the given passwords for the application's account. Open connections keep working.
# The caller prepends the variable "passwords" (one per line) and sends this script over SSH to any node.
set -eu

: "${passwords:?}"
HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

printf '%s\n' "$passwords" | pg_accept alone
echo "$1: the databases accept $(printf '%s\n' "$passwords" | grep -c .) password(s)"
