#!/bin/sh
# postgresql-etcd.sh join|vote [FACTS]: etcd.service runs "join" before and "vote" after every start, as root.
# A witness passes the path of its own settings file as FACTS.
#
# A node that is not an etcd member adds itself, first as a learner. A voting member that is not running yet would cost
# a single-member cluster its quorum. A node bootstraps a new cluster only if postgresql-founding.sh has permitted it.
# Without this check, etcd would bootstrap whenever it has no data.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-tls.sh"

JOIN_ENV_FILE=/run/etcd-joining # the EnvironmentFile of etcd.service

# find_etcd_quorum_peer: sets QUORUM_PEER to a peer that has a quorum, and OWN_MEMBERSHIP to this node's "ID IS_LEARNER".
find_etcd_quorum_peer() {
    local members
    for QUORUM_PEER in $(pg_peers); do
        etcd_has_quorum "$QUORUM_PEER" || continue
        members=$(etcd_members "$QUORUM_PEER") || continue
        OWN_MEMBERSHIP=$(printf '%s\n' "$members" | awk -v node="$NODE" '$2 == node { print $1, $3 }')
        return
    done
    return 1
}

install_etcd_certificates() {
    has_peer_tls_files "$PG_SETTINGS_FILE" || return 0
    # On a database server, the push has installed them.
    ! tls_is_witness || tls_install_certificates postgresql
    install -d -m 0750 -g etcd "$ETCD_TLS_FOLDER"
    install -m 0640 -g etcd "$PG_TLS_FOLDER/ca.pem" "$PG_TLS_FOLDER/node.pem" "$ETCD_TLS_FOLDER"
}

# The URL changes once, when the cluster moves to TLS.
update_peer_url() {
    [ ! -e "$PEER_TLS_STAGE_FILE" ] || run_etcdctl "$QUORUM_PEER" member list | grep -F ", $PEER_URL," >/dev/null ||
        run_etcdctl "$QUORUM_PEER" member update "${OWN_MEMBERSHIP% *}" --peer-urls "$PEER_URL"
}

join_cluster() {
    install_etcd_certificates
    rm -f "$DEFERRED_RESTART_FILE"
    echo "URL_SCHEME=$(etcd_own_scheme)" >$JOIN_ENV_FILE
    if find_etcd_quorum_peer; then
        if [ -z "$OWN_MEMBERSHIP" ] || [ ! -d $ETCD_DATA/member/wal ]; then join_as_learner; else update_peer_url; fi
        etcd_stop_accepting_plain_members
    elif [ ! -d $ETCD_DATA/member/wal ] && [ ! -e "$PG_BOOTSTRAP_PERMIT" ]; then
        fail "Cannot join etcd: this server is not a member, and no other database server has a quorum to add it. Start the other servers, or see \"Continue without the lost nodes\" in docs/recover-a-database.md."
    elif [ "$NODE" = "$(pg_fact WITNESS)" ]; then
        is_listed_by_peer || fail "Cannot start etcd on this witness until a running database server lists it as a member."
    fi
}

# is_listed_by_peer: succeeds if a database server lists this node as an etcd member. An unreachable server may have
# bootstrapped a new cluster; see etcd_require_stopped_witness.
# It queries the peer port, because after a start the client port does not answer until there is a quorum.
is_listed_by_peer() {
    local peer
    for peer in $(pg_peers); do
        ! etcd_get "$peer" 2380 /members 2 | grep -qF "//$NODE:" || return 0
    done
    return 1
}

join_as_learner() {
    local local_id cluster_id added
    local_id=$(pg_id) cluster_id=$(etcd_read_key "$QUORUM_PEER" initialize)
    [ -z "$local_id" ] || [ "$local_id" = "$cluster_id" ] ||
        fail "Cannot join: the local data ($local_id) belongs to a different PostgreSQL cluster than $QUORUM_PEER (${cluster_id:-unknown identifier}). The data was not changed. See \"PostgreSQL is down\" in docs/recover-a-database.md."
    rm -rf $ETCD_DATA
    [ -z "$OWN_MEMBERSHIP" ] || run_etcdctl "$QUORUM_PEER" member remove "${OWN_MEMBERSHIP% *}"
    added=$(run_etcdctl "$QUORUM_PEER" member add "$(pg_fact NAME)" --learner --peer-urls "$PEER_URL")
    printf '%s\n' "$added" | grep '^ETCD_INITIAL_CLUSTER' >>$JOIN_ENV_FILE
}

# promote_learner: makes this node a voting member. etcd refuses until the learner has caught up.
promote_learner() {
    if find_etcd_quorum_peer; then
        [ "${OWN_MEMBERSHIP#* }" != true ] || run_etcdctl "$QUORUM_PEER" member promote "${OWN_MEMBERSHIP% *}" >/dev/null 2>&1
    else
        [ -z "$(setting $JOIN_ENV_FILE ETCD_INITIAL_CLUSTER)" ]
    fi
}

PG_SETTINGS_FILE=${2:-$PG_SETTINGS_FILE}
NODE=$(pg_fact NODE)
PEER_URL=$(etcd_own_scheme)://$NODE:2380
case ${1-} in
join) join_cluster ;;
vote) wait_for 60 promote_learner || fail "This etcd learner did not catch up with the cluster within 60 s. Check journalctl -u etcd." ;;
*) fail "usage: postgresql-etcd.sh join|vote" ;;
esac
