#!/bin/sh
# Stops a PostgreSQL node without disrupting the cluster. Sourced by engine-postgresql.sh.
set -eu

# pg_require_healthy_peers ERROR_PREFIX: fails unless all peers are healthy, including a voting witness.
pg_require_healthy_peers() {
    local peer witness
    if pg_is_stopped_for_upgrade; then
        pg_require_primary_and_voters "$1"
        return
    fi
    ! pg_has_mixed_releases || fail "$1 during an upgrade, because the servers of the other Debian release do not have its data.
Finish the upgrade or roll it back first. See \"Move from Debian 12 to 13\" in docs/upgrade.md."
    for peer in $(pg_peers); do
        wait_for 15 pg_is_healthy "$peer" || fail "$1 while a peer is unhealthy: on $peer, $PG_PROBLEMS.
Repair $peer first (run systemctl status patroni etcd there), then try again."
    done
    witness=$(pg_fact WITNESS)
    if [ -n "$witness" ] && etcd_members "$peer" | grep -qF " $witness false"; then etcd_require_voter "$witness" "$1"; fi
}

# etcd_require_voter ADDRESS ERROR_PREFIX: fails unless ADDRESS is a healthy voting member.
etcd_require_voter() {
    wait_for 15 etcd_is_voter "$1" || fail "$2, because the remaining members would have no quorum: on $1, etcd $(etcd_part "$1").
Repair $1 first (run systemctl status etcd there), then try again."
}

etcd_is_voter() { [ "$(etcd_part "$1")" = votes ]; }

# pg_is_healthy ADDRESS: succeeds if the node is healthy. Otherwise PG_PROBLEMS holds the reasons.
pg_is_healthy() {
    PG_PROBLEMS=$(pg_node_problems "$1" | paste -s -d ';' | sed 's/;/, and /')
    [ -z "$PG_PROBLEMS" ]
}

# pg_switch_over [SECONDS]: if this node is the primary, switches over to a synchronous standby.
# SECONDS limits the checkpoint that precedes the switchover.
pg_switch_over() {
    local node output
    node=$(pg_fact NODE)
    patroni_is "$node" primary || return 0
    # A checkpoint now shortens the shutdown checkpoint, during which clients cannot write.
    echo CHECKPOINT | pg_sql "$node" "${1:-120}" >/dev/null 2>&1 || :
    wait_for 20 patroni_find_node sync >/dev/null || fail "Cannot switch over: this database is the primary and has no synchronous standby. Cluster members:
$(run_patronictl list 2>&1)"
    # patronictl exits with 0 even if the switchover fails. With a named candidate, the other standby would follow it
    # only after 2 s, and commits would wait that long.
    output=$(run_patronictl switchover --force "$(pg_fact CLUSTER)" 2>&1) || :
    wait_for 30 pg_peer_is_primary || fail "The PostgreSQL switchover failed:
$output"
    log "postgresql: $(patroni_find_node primary) is the writer now"
}

pg_peer_is_primary() {
    local leader
    leader=$(patroni_find_node primary) && [ "$leader" != "$node" ]
}

# pg_stop: stops Patroni and etcd. In a two-member etcd cluster the node leaves first, because the other member would
# otherwise lose its quorum. The node rejoins at its next start.
pg_stop() {
    local node
    node=$(pg_fact NODE)
    # In Patroni 3.0.2, a primary waits forever if its last standby stops while it is being made synchronous.
    if [ -n "$(pg_id)" ] && systemctl -q is-active patroni && pg_peer_is_primary; then wait_for 20 patroni_find_node sync >/dev/null || :; fi
    systemctl stop patroni
    etcd_step_down 2
    systemctl stop etcd
}

# etcd_step_down VOTERS: transfers the etcd leadership to another member.
# If the cluster has exactly VOTERS voting members, this member also leaves it.
etcd_step_down() {
    local node members own_id other_voter
    node=$(pg_fact NODE)
    members=$(etcd_members "$node") || members=
    own_id=$(printf '%s\n' "$members" | awk -v node="$node" '$2 == node { print $1 }')
    other_voter=$(printf '%s\n' "$members" | awk -v node="$node" '$2 != node && $3 == "false" { print $1, $2; exit }')
    if [ -n "$own_id" ] && [ -n "$other_voter" ]; then
        # Moving the etcd leadership avoids a one-second election. Fails harmlessly if this member is not the leader.
        run_etcdctl "$node" move-leader "${other_voter% *}" >/dev/null 2>&1 || :
        if [ "$(printf '%s\n' "$members" | grep -c ' false$')" = "$1" ]; then
            wait_for 20 etcd_remove_member "${other_voter#* }" "$own_id" || fail "Cannot remove this member from etcd through ${other_voter#* }. Check journalctl -u etcd there, then try again."
        fi
    fi
}

# etcd_remove_member ADDRESS ID: callers must retry, because etcd refuses for a few seconds after any member starts.
etcd_remove_member() {
    local remaining
    run_etcdctl "$1" member remove "$2" >/dev/null 2>&1 || :
    remaining=$(etcd_members "$1") || return 1
    ! printf '%s\n' "$remaining" | grep -q "^$2 "
}
