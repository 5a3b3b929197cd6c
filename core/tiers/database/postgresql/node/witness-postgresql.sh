#!/bin/sh
# A third member of etcd: what role-witness.sh asks of an engine. Sourced by it, after engine-postgresql.sh.
# shellcheck disable=SC2034 # PG_FACTS is for postgresql-ask.sh
set -eu

postgresql_witness_packages() { printf '%s\n' etcd-server etcd-client; }

postgresql_witness_membership_problem() {
    local part
    part=$(etcd_part "$(setting "$1" NODE)")
    [ "$part" = votes ] || echo "etcd $part"
}

postgresql_witness_check_removable() {
    local peer
    for peer in $(setting "$1" NODES); do etcd_need "$peer" "this witness is about to stop"; done
}

# Else it would count as a member that is down, and neither database could stop. Its next start joins anew.
postgresql_witness_leave_cluster() {
    local peer
    PG_FACTS=$1
    # Not where one of them is away: the other would be left without a majority.
    for peer in $(pg_peers); do etcd_agrees "$peer" || return 0; done
    etcd_steps_back 3
}
