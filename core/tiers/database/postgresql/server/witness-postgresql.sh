#!/bin/sh
# The witness hooks for PostgreSQL, whose witness is a third etcd member.
# Sourced by role-witness.sh, after engine-postgresql.sh.
# shellcheck disable=SC2034 # postgresql-ask.sh uses PG_SETTINGS_FILE
set -eu

postgresql_witness_packages() { printf '%s\n' etcd-server etcd-client curl; }

postgresql_witness_membership_problem() {
    local state
    PG_SETTINGS_FILE=$1
    state=$(etcd_part "$(pg_fact NODE)")
    [ "$state" = votes ] || echo "etcd $state"
}

postgresql_witness_check_removable() {
    local peer
    PG_SETTINGS_FILE=$1
    for peer in $(pg_peers); do etcd_require_voter "$peer" "Cannot stop this witness"; done
}

# A stopped witness that stayed in etcd would count as a failed member, and neither database could then be stopped.
# The witness rejoins at its next start.
postgresql_witness_leave_cluster() {
    local peer
    PG_SETTINGS_FILE=$1
    # Stay a member if one database is down, because the other would be left without a quorum.
    for peer in $(pg_peers); do etcd_has_quorum "$peer" || return 0; done
    etcd_step_down 3
}
