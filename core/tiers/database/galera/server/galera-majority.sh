#!/bin/sh
# Restarts the cluster after a power failure when a node does not return. Galera itself would wait indefinitely for all
# nodes. Sourced by galera-guard.sh.
#
# A transaction is acknowledged when the writer has it on disk and the other nodes have it in memory. A majority of the
# last view therefore continues automatically only if it includes the writer, so no acknowledged transaction is lost.
set -eu

MISSING_NODE_WAIT_SECONDS=60 # allows for a slow boot, because a node that returns after the bootstrap may be refused
CLEAR_WRITER_WAIT_SECONDS=30

# list_peers_in_same_view: prints each waiting peer that lost power in the same Galera membership view as this node.
list_peers_in_same_view() {
    local view peer
    view=$(history_last_membership_view | cut -d ' ' -f 1,2)
    for peer in $(galera_filter_peers 'mode == "waiting"'); do
        [ "$(galera_peer_status_value "$peer" "$STATUS_VIEW" | cut -d ' ' -f 1,2)" != "$view" ] || echo "$peer"
    done
}

has_writer_returned() {
    local peer
    [ ! -e "$WRITER_MARKER" ] || return 0
    for peer in $RETURNED_PEERS; do ! galera_peer_status_has_line "$peer" "$STATUS_LAST_WRITER" || return 0; done
    return 1
}

# find_newest_node: prints the address with the highest seqno among this node and RETURNED_PEERS. Prints nothing if any
# of them has an unknown seqno or a different UUID.
find_newest_node() {
    { printf '%s here %s\n' "$(setting "$GALERA_NODE_FILE" NODE)" "$OWN_POSITION" && printf '%s\n' "$PEER_STATES"; } | sort |
        awk -v "returned=$(echo "$RETURNED_PEERS" | paste -s -d ' ')" -v "own_uuid=${OWN_POSITION%:*}" '
        $2 != "here" && index(" " returned " ", " " $1 " ") == 0 { next }
        { split($3, part, ":"); if (part[1] != own_uuid || part[2] !~ /^[0-9]+$/) incomparable = 1 }
        best == "" || part[2] + 0 > max_seqno { best = $1; max_seqno = part[2] + 0 }
        END { if (!incomparable) print best }
    '
}

# find_bootstrap_blocker: prints why this node must not bootstrap, given PEER_STATES, or nothing if it should.
find_bootstrap_blocker() {
    local members newest_node
    RETURNED_PEERS=$(list_peers_in_same_view)
    members=$(($(history_last_membership_view | wc -w) - 3))
    if [ $((2 * ($(echo "$RETURNED_PEERS" | wc -w) + 1))) -le $members ]; then
        echo "no more than half of the $members previous members are back"
    elif history_has_zero_uuid; then
        echo "this node's data may be inconsistent (grastate.dat has a zero UUID)"
    elif ! has_writer_returned; then
        echo "none of the returned nodes is known to have been the writer, and only the writer is certain to have every acknowledged" \
            "transaction. Start the missing node, or accept the possible loss and run ha-cluster recover database"
    else
        newest_node=$(find_newest_node)
        [ "$newest_node" = "$(setting "$GALERA_NODE_FILE" NODE)" ] || echo "${newest_node:-the node with the newest data} must bootstrap the cluster"
    fi
}

# have_peers_cleared_writer_flag: whether no peer in RETURNED_PEERS still reports being the last writer. Such a peer
# could bootstrap a second cluster together with the missing node.
have_peers_cleared_writer_flag() {
    local peer
    for peer in $RETURNED_PEERS; do
        # Read the writer flag and the position in one request: a node that does not respond may still be the writer.
        case $("$HERE/ask.sh" http "$peer" "$STATUS_PORT" / 5 2>&1) in *"$STATUS_LAST_WRITER"*) return 1 ;; *"$STATUS_VIEW"*) ;; *) return 1 ;; esac
    done
    [ -n "$RETURNED_PEERS" ]
}

# try_bootstrap_with_majority: prepares MariaDB to bootstrap Galera at this start, although some nodes are still down.
# Returns 1 if that is not safe yet.
try_bootstrap_with_majority() {
    local reason missing_peers writer_cleared
    [ $(($(uptime_centiseconds) - WAIT_STARTED_AT)) -ge $((MISSING_NODE_WAIT_SECONDS * 100)) ] || return 1
    history_recover_position
    OWN_POSITION=$(history_position_on_disk)
    reason=$(find_bootstrap_blocker)
    if [ -n "$reason" ]; then
        [ "$reason" = "${LAST_LOGGED_REASON-}" ] || echo "MariaDB is waiting for its cluster: $reason. See $DOCS_GALERA_DOWN."
        LAST_LOGGED_REASON=$reason
        return 1
    fi
    # A node that returns right now would join without any check of its data. To prevent this race, announce the
    # bootstrap with this file, which makes a returning node wait, and only then query the peers again.
    missing_peers=$(galera_filter_peers "$PEER_IS_UNREACHABLE")
    (umask 022 && echo _WSREP_NEW_CLUSTER=--wsrep-new-cluster >"$BOOTSTRAP_ENV_FILE")
    RETURNED_PEERS=$(list_peers_in_same_view)
    writer_cleared=yes
    wait_for $CLEAR_WRITER_WAIT_SECONDS have_peers_cleared_writer_flag || writer_cleared=
    PEER_STATES=$(galera_query_peers)
    if [ -z "$writer_cleared" ] || [ "$(galera_filter_peers "$PEER_IS_UNREACHABLE")" != "$missing_peers" ] || [ -n "$(galera_filter_peers "mode == \"primary\" || $PEER_IS_BOOTSTRAPPING")" ]; then
        rm "$BOOTSTRAP_ENV_FILE"
        return 1
    fi
    echo "Bootstrapping without $missing_peers: this node has the newest data of the returned nodes."
    galera_mark_safe_to_bootstrap
}

# can_restore_last_membership: whether the witness (garbd) is running, or was not in Galera's last membership view. Otherwise
# MariaDB would wait indefinitely, and could not report its replication position meanwhile.
can_restore_last_membership() {
    [ "$(grep -c ^member: "$GVWSTATE")" -lt 3 ] || [ "$("$HERE/ask.sh" tcp "$(setting "$GALERA_NODE_FILE" WITNESS)" "$GALERA_PORT" 2)" = open ]
}

# galera_can_start_with_witness: whether MariaDB may start now in a cluster with a witness. Sets START_ACTION.
# Galera would treat a witness that kept running as the most advanced member, although it has no data to send. Galera
# may therefore restore the last view only if the other database is still running in that same view.
galera_can_start_with_witness() {
    history_recover_position
    history_choose_start_action silent
    if [ -s "$GVWSTATE" ] && [ "$(history_peer_membership_views 'mode == "outvoted"' | cut -d ' ' -f 1,2)" = "$(history_last_membership_view | cut -d ' ' -f 1,2)" ] && can_restore_last_membership; then
        START_ACTION='join'
    fi
    [ -z "$(galera_filter_peers "$PEER_IS_BOOTSTRAPPING")" ] || return 1
    case $START_ACTION in
    bootstrap) (umask 022 && echo _WSREP_NEW_CLUSTER=--wsrep-new-cluster >"$BOOTSTRAP_ENV_FILE") && _WSREP_NEW_CLUSTER=yes ;;
    wait)
        [ "$WAIT_REASON" = "${LAST_LOGGED_REASON-}" ] || echo "$WAIT_REASON If this persists, run: ha-cluster recover database"
        LAST_LOGGED_REASON=$WAIT_REASON
        return 1
        ;;
    esac
}
