#!/bin/sh
# Runs after every start of mariadb.service, when the data is complete. If this start bootstrapped the cluster from
# existing data, it records that in the database. galera-guard.sh uses the record to refuse a returning node that has
# different transactions under the same seqnos.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera.sh"

record_bootstrap() {
    galera_sql 2>/dev/null <<SQL
CREATE DATABASE IF NOT EXISTS ha_cluster;
CREATE TABLE IF NOT EXISTS ha_cluster.founded_$1 (i INT PRIMARY KEY);
SQL
}

# After evicting a node, the others wait for this period (1 s by default) before they continue. It is set at run time,
# because changing the configuration file would restart every running node.
shorten_eviction_delay() { galera_set_provider_option evs.join_retrans_period PT0.1S 0.1 || :; }

# galera-guard.sh may have changed the list of state transfer donors for this start of MariaDB.
restore_sst_donor_list() { sed -n 's/^wsrep_sst_donor = .*/SET GLOBAL &;/p' $GALERA_DYNAMIC_CONFIG | galera_sql || :; }

trap 'shorten_eviction_delay; restore_sst_donor_list' EXIT
rm -f $BOOTSTRAP_ENV_FILE
: >"$DATA_COMPLETE_MARKER"
seqno=$(cat $BOOTSTRAP_SEQNO_FILE 2>/dev/null) || exit 0
case $seqno in *[!0-9]*) rm $BOOTSTRAP_SEQNO_FILE && exit ;; esac
wait_for 20 record_bootstrap "${seqno}_$(date +%s)" ||
    fail "Cannot record the bootstrap in the database ha_cluster, so a returning node with diverged data may go undetected. Run $0 again. See docs/recover-a-database.md."
rm $BOOTSTRAP_SEQNO_FILE
