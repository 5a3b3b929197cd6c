#!/bin/sh
# The witness hooks for garbd, the Galera arbitrator. Sourced by role-witness.sh, after engine-galera.sh.
# shellcheck disable=SC2034 # galera-history.sh reads GALERA_NODE_FILE
set -eu

galera_witness_packages() { echo galera-arbitrator-4; }

galera_witness_membership_problem() {
    local peer
    GALERA_NODE_FILE=$1
    pgrep -x garbd >/dev/null || { echo "the witness is waiting for a running database" && return; }
    for peer in $(galera_peers); do ! galera_peer_status_has_line "$peer" "$STATUS_WITNESS_VOTES" || return 0; done
    echo "no database with quorum lists the witness as a member"
}

galera_witness_check_removable() {
    GALERA_NODE_FILE=$1
    galera_require_synced_peers "Cannot stop this witness"
}

# Nothing to do: garbd leaves the cluster cleanly when it is stopped.
galera_witness_leave_cluster() { :; }
