#!/bin/sh
# garbd: what role-witness.sh asks of an engine. Sourced by it, after engine-galera.sh.
# shellcheck disable=SC2034 # GALERA is for galera-history.sh
set -eu

galera_witness_packages() { echo galera-arbitrator-4; }

galera_witness_membership_problem() {
    local each
    GALERA=$1
    pgrep -x garbd >/dev/null || { echo "it waits for a database that runs" && return; }
    for each in $(galera_peers); do ! history_reports "$each" "$STATUS_WITNESS_VOTES" || return 0; done
    echo "no database that writes counts it"
}

galera_witness_check_removable() {
    GALERA=$1
    galera_need_peers "this witness is about to stop"
}

# garbd says goodbye when it is stopped.
galera_witness_leave_cluster() { :; }
