#!/bin/sh
# Before every start of patroni.service, as root: names the programs that suit the data, and keeps a machine without data from
# founding an empty cluster, which Patroni would whenever etcd knows of none.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"

ln -sfn "$(pg_programs)" /run/postgresql-programs
[ -n "$(pg_id)" ] || [ -e "$PG_MAY_FOUND" ] || [ -n "$(etcd_value "$(pg_fact NODE)" initialize)" ] ||
    fail "this machine has no data, and etcd here knows of no cluster to take them from"
