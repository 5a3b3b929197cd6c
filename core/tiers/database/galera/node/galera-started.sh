#!/bin/sh
# After every start of mariadb.service, when all data is here. Where the cluster was founded anew by it, on data that there was, the data
# itself says so from now on: nodes that were away, and have other transactions under the same numbers, are refused by it (galera-guard.sh).
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera.sh"

note_founding() {
    galera_sql 2>/dev/null <<SQL
CREATE DATABASE IF NOT EXISTS ha_cluster;
CREATE TABLE IF NOT EXISTS ha_cluster.founded_$1 (i INT PRIMARY KEY);
SQL
}

# Nodes that have given one up wait this long before they go on, by default 1 s. Not in the configuration, for which all that run would restart.
shorten_wait() { echo "SET GLOBAL wsrep_provider_options = 'evs.join_retrans_period=PT0.1S'" | galera_sql || :; }

# galera-guard.sh may have changed the donor list for this start.
restore_donors() { sed -n 's/^wsrep_sst_donor = .*/SET GLOBAL &;/p' $GALERA_SETTINGS | galera_sql || :; }

trap 'shorten_wait; restore_donors' EXIT
rm -f $FOUNDS
: >"$WHOLE"
seqno=$(cat $FOUNDED_AT 2>/dev/null) || exit 0
case $seqno in *[!0-9]*) rm $FOUNDED_AT && exit ;; esac
wait_for 20 note_founding "${seqno}_$(date +%s)" ||
    fail "the database does not take note that the cluster was founded anew: who was away may come back with other rows (docs/recover-a-database.md)"
rm $FOUNDED_AT
