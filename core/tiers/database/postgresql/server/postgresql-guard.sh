#!/bin/sh
# Runs as root before every start of patroni.service. It links the PostgreSQL binaries that match the data's version,
# sizes PostgreSQL, and generates Patroni's configuration.
# It also stops a server without data from bootstrapping an empty cluster, which Patroni does whenever etcd lists none.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-config.sh"

! pg_is_stopped_for_upgrade || fail "Cannot start Patroni: this server is stopped for an upgrade. See \"Move from Debian 12 to 13\" in docs/upgrade.md."
pg_write_config
"$HERE/postgresql-defaults.sh" start || :
ln -sfn "$(pg_bin_dir)" /run/postgresql-programs
[ -n "$(pg_id)" ] || [ -e "$PG_BOOTSTRAP_PERMIT" ] || [ -n "$(etcd_read_key "$(pg_fact NODE)" initialize)" ] ||
    fail "Cannot start Patroni: this server has no data, and etcd lists no cluster to copy it from. See \"PostgreSQL is down\" in docs/recover-a-database.md."
