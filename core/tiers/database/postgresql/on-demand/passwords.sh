#!/bin/sh
# Has the databases accept these passwords of the application's account, and no others: "passwords", one a line, set in front of
# this text, which comes over SSH and is never installed. Any node may be told. Who is connected stays so.
set -eu

: "${passwords:?}"
HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

printf '%s\n' "$passwords" | pg_accept alone
echo "$1: the databases accept $(printf '%s\n' "$passwords" | grep -c .) password(s)"
