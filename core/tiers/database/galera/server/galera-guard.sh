#!/bin/sh
# Checks that MariaDB can start on this node without losing data. Exits with 0, or prints the reason and exits with 1.
#
#   galera-guard.sh start|ask [FACTS]
#
#   start   runs before every start of mariadb.service, with the unit's environment, and prepares that start
#   ask     only checks; a push and galera-boot.sh use it before they try to start MariaDB
#   FACTS   a file to read instead of /etc/ha-cluster/galera
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera-majority.sh"
GALERA_NODE_FILE=${2:-$GALERA_NODE_FILE}
SST_OPTIONS_FILE=/run/ha-cluster-donors # environment file of mariadb.service
SST_OPTIONS= # state transfer options for mariadbd, saved in SST_OPTIONS_FILE
PEER_RESPONSE_SECONDS=10
CATCH_UP_SECONDS=20 # time for the running nodes to apply the transactions that this node applied before it left

refuse_start() {
    fail "Refusing to start MariaDB, to prevent data loss: $1.
$(galera_describe_nodes)
See $DOCS_START_REFUSED."
}

# cluster_seqno: prints the highest seqno in the running cluster.
cluster_seqno() { printf '%s\n' "$PEER_STATES" | awk '$2 == "primary" { split($3, part, ":"); print part[2] }' | sort -n | tail -n 1; }

has_cluster_reached_seqno() {
    local highest_seqno
    PEER_STATES=$(galera_query_peers)
    highest_seqno=$(cluster_seqno)
    case $highest_seqno in '' | *[!0-9]*) return 0 ;; esac
    [ "$highest_seqno" -ge "$1" ]
}

# recover_own_seqno: fills in an unknown seqno in OWN_POSITION. MariaDB must be stopped.
recover_own_seqno() {
    local position
    case $OWN_POSITION in *:unknown) ;; *) return 0 ;; esac
    position=$(galera_recover_wsrep_position)
    case $position in "${OWN_POSITION%:*}":*) OWN_POSITION=$position ;; esac
}

check_and_prepare_bootstrap() {
    local primary_nodes peer
    primary_nodes=$(galera_filter_peers 'mode == "primary"')
    [ -z "$primary_nodes" ] || refuse_start "a cluster is already running on $primary_nodes. To join it, run systemctl start mariadb"
    recover_own_seqno
    if [ "$OWN_POSITION" = nothing ]; then
        history_choose_start_action nothing
        [ "$START_ACTION" = bootstrap ] || fail "$WAIT_REASON"
    fi
    # A stopped peer runs this script at its next start. A peer whose MariaDB is already waiting for a cluster would
    # join without any check of its data.
    for peer in $(galera_filter_peers "$PEER_HAS_OTHER_UUID || $PEER_HAS_NEWER_DATA" "${OWN_POSITION%:*}" "${OWN_POSITION#*:}"); do
        [ "$("$HERE/ask.sh" tcp "$peer" $GALERA_PORT 2)" = closed ] ||
            refuse_start "$peer is waiting for a cluster, and would lose its data by joining this one. Stop MariaDB on that node first"
    done
    [ "$OWN_POSITION" != nothing ] || return 0
    echo "${OWN_POSITION#*:}" >$BOOTSTRAP_SEQNO_FILE
    if galera_has_witness && ! galera_is_safe_to_bootstrap; then
        history_recover_position
        [ "${START_ACTION-}" = bootstrap ] || history_choose_start_action silent
        [ "$START_ACTION" != bootstrap ] || galera_mark_safe_to_bootstrap
    fi
}

# find_divergence_seqno SEQNO: prints the seqno after which this node and the running cluster have different
# transactions, if it is below SEQNO. Histories diverge when one side is bootstrapped without the other.
find_divergence_seqno() {
    local peer_value
    peer_value=$(history_list_peer_bootstraps 'mode == "primary"')
    [ -z "$peer_value" ] || { history_list_bootstraps && echo "$peer_value"; } | history_find_divergence "$1"
}

# A newly bootstrapped Galera cluster runs for a moment before galera-started.sh records the bootstrap.
is_bootstrap_recorded() {
    local peer
    for peer in $(galera_filter_peers 'mode == "primary"'); do ! galera_peer_status_has_line "$peer" "$STATUS_BOOTSTRAP_PENDING" || return 1; done
}

# list_upgraded_peers: prints the peers whose data was upgraded by a newer MariaDB version than this node's.
list_upgraded_peers() {
    local peer peer_value
    for peer in $(galera_filter_peers "!($PEER_IS_UNREACHABLE)"); do
        peer_value=$(galera_peer_status_value "$peer" "$STATUS_DATA_VERSION")
        [ -z "$peer_value" ] || ! galera_is_older_version "$(mariadb_server_version)" "$peer_value" || echo "$peer"
    done
}

# exclude_newer_donors start|ask: excludes peers with a newer MariaDB version from the donor list. With mariadb-backup,
# even an incremental transfer from such a peer fails, and the attempt destroys this node's data.
exclude_newer_donors() {
    local newer positions
    newer=$(list_upgraded_peers)
    [ -n "$newer" ] || return 0
    if ! galera_peers | grep -qvxF "$newer"; then
        # After a power failure, the newer nodes wait for this node, so it must be allowed to start.
        [ -n "$(galera_filter_peers 'mode == "primary"')" ] || return 0
        fail "Refusing to start MariaDB $(mariadb_server_version): all other nodes run a newer version, so this node cannot copy their data. $NEWER_IMAGE_HINT"
    fi
    [ "$1" = start ] || return 0
    # wsrep_sst_donor lists the peers in reverse order. Without a trailing comma, no unlisted node sends a full
    # transfer.
    positions=$(galera_peers | tac | grep -nvxF "$newer" | cut -d : -f 1 | paste -s -d ,)
    SST_OPTIONS="--wsrep-sst-donor=$(donor_names "$positions")"
}

# donor_names POSITION,…: prints the names at these positions of the configured donor list.
donor_names() { sed -n 's/^wsrep_sst_donor = "\(.*\)"/\1/p' $GALERA_DYNAMIC_CONFIG | cut -d , -f "$1"; }

# avoid_writer_as_donor: a donor fails its health check, which closes its sessions. For an incremental transfer Galera
# ignores the order of the donor list, so the writer is left out of it. The trailing comma still allows the writer as a
# last resort. galera-started.sh restores the list.
avoid_writer_as_donor() {
    local peer positions
    [ -z "$SST_OPTIONS" ] && [ "$(galera_peers | wc -l)" -gt 1 ] || return 0
    for peer in $(galera_filter_peers 'mode == "primary"'); do
        galera_is_writer "$peer" || continue
        positions=$(galera_peers | tac | grep -nvxF "$peer" | cut -d : -f 1 | paste -s -d ,)
        SST_OPTIONS="--wsrep-sst-donor=$(donor_names "$positions"),"
    done
}

check_safe_to_join() {
    local clusters own_uuid seqno diverged_at
    clusters=$(printf '%s\n' "$PEER_STATES" | awk '$2 == "primary" && $3 != "unknown" { sub(/:.*/, "", $3); print $3 }' | sort -u)
    [ "$(printf '%s\n' "$clusters" | wc -l)" -eq 1 ] || refuse_start "two clusters are running, with the UUIDs $(printf '%s\n' "$clusters" | paste -s -d ' ')"
    if [ "$OWN_POSITION" = nothing ] || [ -z "$clusters" ]; then return 0; fi
    own_uuid=${OWN_POSITION%:*}
    [ "$clusters" = "$own_uuid" ] || refuse_start "this node has data from cluster $own_uuid, which the running cluster $clusters would overwrite"
    # If MariaDB is running, this is a check before a restart, and its data already matches the cluster.
    [ "$(systemctl show -p MainPID --value mariadb)" = 0 ] || return 0
    recover_own_seqno
    seqno=${OWN_POSITION#*:}
    [ "$seqno" != unknown ] || return 0
    wait_for $CATCH_UP_SECONDS has_cluster_reached_seqno "$seqno" ||
        refuse_start "this node has transactions up to seqno $seqno, but the running cluster only up to $(cluster_seqno)"
    wait_for $CATCH_UP_SECONDS is_bootstrap_recorded || refuse_start "the running cluster has not recorded its bootstrap position"
    diverged_at=$(find_divergence_seqno "$seqno")
    [ -z "$diverged_at" ] ||
        refuse_start "this node has transactions up to seqno $seqno, but the running cluster has different transactions from $((diverged_at + 1)) on, because one side was bootstrapped without the other"
}

# have_enough_peers_responded: true if a cluster is running, or no peer timed out. Callers retry, because MariaDB searches
# for a cluster for longer than one query takes, and could join a peer that this guard has not checked.
have_enough_peers_responded() {
    PEER_STATES=$(galera_query_peers)
    [ -n "$(galera_filter_peers 'mode == "primary"')" ] || [ -z "$(galera_filter_peers 'mode == "silent"')" ]
}

# have_peers_newer_membership: whether the peers formed a later Galera membership view without this node before they
# lost power too. Galera restores that view only while no other node is present, so starting this node would block their
# recovery indefinitely.
have_peers_newer_membership() {
    { history_last_membership_view && history_peer_membership_views 'mode == "waiting"'; } | awk '
        NR == 1 { bootstrap_time = $1; number = $2; self = $3; next }
        { is_member = 0; for (i = 4; i <= NF; i++) if ($i == self) is_member = 1 }
        !is_member && ($1 > bootstrap_time || $1 == bootstrap_time && $2 > number) { excluded = 1 }
        END { exit !excluded }
    '
}

# can_rejoin_after_crash: whether a cluster is running, or Galera can restore its last membership view with this node.
# Restoring a view needs all of its members.
can_rejoin_after_crash() {
    local reachable_count
    PEER_STATES=$(galera_query_peers)
    # If this node were still marked as the last writer, it could later bootstrap a second cluster with a missing node.
    [ -z "$(galera_filter_peers "mode == \"primary\" || $PEER_IS_BOOTSTRAPPING")" ] || galera_clear_writer_marker
    [ -z "$(galera_filter_peers 'mode == "primary"')" ] || return 0
    [ -z "$(galera_filter_peers "$PEER_IS_BOOTSTRAPPING")" ] || return 1
    reachable_count=$(galera_filter_peers "!($PEER_IS_UNREACHABLE)" | wc -w)
    [ "$reachable_count" -ge $(($(history_last_membership_view | wc -w) - 4)) ] && ! have_peers_newer_membership
}

if [ "$1" = start ]; then
    rm -f $RECOVERED_POSITION_FILE $BOOTSTRAP_SEQNO_FILE $BOOTSTRAP_ENV_FILE $SST_OPTIONS_FILE
    ! history_has_zero_uuid || history_recover_position
fi
OWN_POSITION=$(history_position_on_disk)
if [ "$OWN_POSITION" = nothing ]; then PEER_STATES=$(galera_query_peers); else wait_for $PEER_RESPONSE_SECONDS have_enough_peers_responded || :; fi
if [ "$1" = start ] && [ -z "${_WSREP_NEW_CLUSTER-}" ] && [ "$OWN_POSITION" != nothing ] && galera_has_witness; then
    until galera_can_start_with_witness; do sleep 1; done
elif [ "$1" = start ] && [ -z "${_WSREP_NEW_CLUSTER-}" ] && [ -s $GVWSTATE ]; then
    WAIT_STARTED_AT=$(uptime_centiseconds)
    until can_rejoin_after_crash; do
        if try_bootstrap_with_majority; then _WSREP_NEW_CLUSTER=yes && break; fi
        sleep 1
    done
fi
if [ "$OWN_POSITION" != nothing ] && history_has_zero_uuid; then
    history_choose_start_action silent
    [ "$START_ACTION" = 'join' ] || fail "$WAIT_REASON"
fi
if [ "$1" = start ] && [ -n "${_WSREP_NEW_CLUSTER-}" ]; then
    check_and_prepare_bootstrap
else
    check_safe_to_join
    exclude_newer_donors "$1"
    [ "$1" != start ] || avoid_writer_as_donor
fi
if [ "$1" = start ]; then
    [ -z "$SST_OPTIONS" ] || echo "MYSQLD_OPTS=$SST_OPTIONS" >$SST_OPTIONS_FILE
    # From here on, a state transfer may overwrite the data. galera-started.sh marks it as complete again.
    rm -f $RECOVERED_POSITION_FILE "$DATA_COMPLETE_MARKER" "$DEFERRED_RESTART_FILE"
    galera_clear_writer_marker
    # A server that has held data must never bootstrap an empty cluster, even if it loses that data.
    [ "$OWN_POSITION" = nothing ] || rm -f "$GALERA_MAY_BOOTSTRAP_MARKER"
fi
