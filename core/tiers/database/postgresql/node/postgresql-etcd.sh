#!/bin/sh
# postgresql-etcd.sh join|vote [FACTS]: before and after every start of etcd.service, as root. FACTS are those of a witness.
#
# A node that is no member becomes one by itself, as a learner first: one that counted before it runs would take the majority away
# from a cluster of one. It founds a cluster only with the leave of postgresql-founding.sh; etcd itself would whenever it has no data.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"

JOINING=/run/etcd-joining # the unit's EnvironmentFile

# find_cluster: sets MEMBER, another node that has a majority, and OWN, this node's "ID LEARNER" there.
find_cluster() {
    local members
    for MEMBER in $(pg_peers); do
        etcd_agrees "$MEMBER" || continue
        members=$(etcd_members "$MEMBER") || continue
        OWN=$(printf '%s\n' "$members" | awk -v node="$NODE" '$2 == node { print $1, $3 }')
        return
    done
    return 1
}

join() {
    : >$JOINING
    if find_cluster; then
        if [ -z "$OWN" ] || [ ! -d $ETCD_DATA/member/wal ]; then join_anew; fi
    elif [ ! -d $ETCD_DATA/member/wal ] && [ ! -e "$PG_MAY_FOUND" ]; then
        fail "this machine is no member of etcd, and no other database has a majority there to let it in (docs/postgresql.md, Two are lost)"
    elif [ "$NODE" = "$(pg_fact WITNESS)" ]; then
        is_missed || fail "this witness waits for a database that runs"
    fi
}

# is_missed: a database counts it among its members. One that is not heard may have begun anew; see etcd_may_begin.
# By the port of peers: after a start that of clients says nothing before there is a majority.
is_missed() {
    local peer
    for peer in $(pg_peers); do
        ! "$HERE/ask.sh" http "$peer" 2380 /members 2 2>/dev/null | grep -qF "//$NODE:" || return 0
    done
    return 1
}

join_anew() {
    local ours theirs added
    ours=$(pg_id) theirs=$(etcd_value "$MEMBER" initialize)
    [ -z "$ours" ] || [ "$ours" = "$theirs" ] ||
        fail "the data here ($ours) is of another cluster than that of $MEMBER (${theirs:-which does not say}); it stays as it is (docs/postgresql.md)"
    rm -rf $ETCD_DATA
    [ -z "$OWN" ] || etcd_do "$MEMBER" member remove "${OWN% *}"
    added=$(etcd_do "$MEMBER" member add "$(pg_fact NAME)" --learner --peer-urls "http://$NODE:2380")
    printf '%s\n' "$added" | grep '^ETCD_INITIAL_CLUSTER' >$JOINING
}

# votes: etcd refuses it to a learner that has not caught up.
votes() {
    if find_cluster; then
        [ "${OWN#* }" != true ] || etcd_do "$MEMBER" member promote "${OWN% *}" >/dev/null 2>&1
    else
        [ ! -s $JOINING ]
    fi
}

PG_FACTS=${2:-$PG_FACTS}
NODE=$(pg_fact NODE)
case ${1-} in
join) join ;;
vote) wait_for 60 votes || fail "etcd has not caught up with the others within 60 s" ;;
*) fail "usage: postgresql-etcd.sh join|vote" ;;
esac
