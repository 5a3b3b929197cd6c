#!/bin/sh
# How a node stops without hurting its cluster. Sourced by engine-postgresql.sh.
set -eu

# pg_need_peers WHY
pg_need_peers() {
    local peer witness
    for peer in $(pg_peers); do
        wait_for 15 pg_serves "$peer" || fail "$1, and the others can't do without it: on $peer $PG_LACKS.
Heal $peer first (systemctl status patroni etcd there), then try again."
    done
    witness=$(pg_fact WITNESS)
    if [ -n "$witness" ] && etcd_members "$peer" | grep -qF " $witness false"; then etcd_need "$witness" "$1"; fi
}

# etcd_need ADDRESS WHY
etcd_need() {
    wait_for 15 etcd_votes "$1" || fail "$2, and the others would have no majority: on $1 etcd $(etcd_part "$1").
Heal $1 first (systemctl status etcd there), then try again."
}

etcd_votes() { [ "$(etcd_part "$1")" = votes ]; }

# pg_serves ADDRESS: PG_LACKS says why not.
pg_serves() {
    PG_LACKS=$(pg_lacks "$1" | paste -s -d ';' | sed 's/;/, and /')
    [ -z "$PG_LACKS" ]
}

# pg_hand_over [SECONDS]: that its checkpoint may take before.
pg_hand_over() {
    local node next name words
    node=$(pg_fact NODE)
    patroni_is "$node" primary || return 0
    # What is written now is not while nobody can write.
    echo CHECKPOINT | pg_sql "$node" "${1:-120}" >/dev/null 2>&1 || :
    next=$(wait_for 20 patroni_find sync) || fail "this database is the writer, and has no synchronous standby to hand over to:
$(patroni_do list 2>&1)"
    name=$(pg_value "$node" "SELECT application_name FROM pg_stat_replication WHERE client_addr = '$next' LIMIT 1")
    # It ends with 0 whatever became of it.
    words=$(patroni_do switchover --force --candidate "$name" "$(pg_fact CLUSTER)" 2>&1) || :
    wait_for 30 pg_another_leads || fail "this database could not hand over to $name:
$words"
    log "postgresql: $(patroni_find primary) is the writer now"
}

pg_another_leads() {
    local leader
    leader=$(patroni_find primary) && [ "$leader" != "$node" ]
}

# pg_stop: of two members one alone is no majority, so this one leaves; its next start joins anew.
pg_stop() {
    local node
    node=$(pg_fact NODE)
    # A writer whose last standby goes while it is being made the synchronous one waits for it for ever (Patroni 3.0.2).
    if [ -n "$(pg_id)" ] && systemctl -q is-active patroni && pg_another_leads; then wait_for 20 patroni_find sync >/dev/null || :; fi
    systemctl stop patroni
    etcd_steps_back 2
    systemctl stop etcd
}

# etcd_steps_back VOTERS: this member leads no more; where they are that many, it leaves.
etcd_steps_back() {
    local node members own other
    node=$(pg_fact NODE)
    members=$(etcd_members "$node") || members=
    own=$(printf '%s\n' "$members" | awk -v node="$node" '$2 == node { print $1 }')
    other=$(printf '%s\n' "$members" | awk -v node="$node" '$2 != node && $3 == "false" { print $1, $2; exit }')
    if [ -n "$own" ] && [ -n "$other" ]; then
        # Refused where another one leads etcd. Else they would miss this one for a second, and elect.
        etcd_do "$node" move-leader "${other% *}" >/dev/null 2>&1 || :
        if [ "$(printf '%s\n' "$members" | grep -c ' false$')" = "$1" ]; then
            wait_for 20 etcd_forgets "${other#* }" "$own" || fail "etcd on ${other#* } does not let this member go"
        fi
    fi
}

# etcd_forgets ADDRESS ID: etcd refuses it within seconds of another member's start.
etcd_forgets() {
    local left
    etcd_do "$1" member remove "$2" >/dev/null 2>&1 || :
    left=$(etcd_members "$1") || return 1
    ! printf '%s\n' "$left" | grep -q "^$2 "
}
