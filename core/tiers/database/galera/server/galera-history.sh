#!/bin/sh
# Compares this node's replication history with its peers', and decides whether it may bootstrap the cluster.
# Sourced after common.sh, by push.sh and by the Galera scripts.
#
# shellcheck disable=SC2034 # used by the scripts that source this file
set -eu

. "$HERE/database-peer-tls.sh"

GALERA_NODE_FILE=/etc/ha-cluster/galera # keys: NODES, NODE, DATABASE, DATABASE_USER, CERTIFICATES, [WITNESS, TLS]
GALERA_DYNAMIC_CONFIG=/etc/mysql/mariadb.conf.d/61-ha-cluster-at-once.cnf # settings that apply without a restart
GRASTATE=/var/lib/mysql/grastate.dat
GALERA_JOINED_MARKER=$STATE/galera-joined # this node has been synced before, so a cluster already exists
GALERA_MAY_BOOTSTRAP_MARKER=$STATE/may-found # one-time permission to bootstrap an empty cluster; see galera-founding.sh
DATA_COMPLETE_MARKER=$STATE/galera-whole # MariaDB has run on the local data, and no state transfer has started since
RECOVERED_POSITION_FILE=/run/ha-cluster-position # UUID:SEQNO of a stopped MariaDB, if grastate.dat lacks it
BOOTSTRAP_RECORDS_DIR=/var/lib/mysql/ha_cluster # holds one empty table per bootstrap; see history_list_bootstraps
BOOTSTRAP_SEQNO_FILE=/run/ha-cluster-founded-at # seqno of a bootstrap that is not yet recorded in the database
GVWSTATE=/var/lib/mysql/gvwstate.dat # Galera's last membership view; survives a power failure, but not a clean stop
BOOTSTRAP_ENV_FILE=/run/ha-cluster-founds # makes this start of mariadb.service a bootstrap; see galera-majority.sh
WRITER_MARKER=/var/lib/galera-status/writes # exists while clients write only to this node; see galera-watch.pl
BEHIND_MARKER=/run/galera-monitor/behind # exists while this node is out of flow control; see galera-catch-up.sh
WAS_BEHIND_MARKER=/run/galera-monitor/was-behind # its time is when the node last caught up
GALERA_AWAIT_QUEUE_SQL='SET wsrep_sync_wait = 1, slow_query_log = 0; SELECT 1' # returns once all earlier writes are applied
VERSION_TABLE_PREFIX=/var/lib/mysql/mysql/ha_cluster_version_ # empty tables that record each mariadb-upgrade
OLDEST_MARIADB_VERSION=10.11
EVENT_ID_SQL="MD5(CONCAT(db, '.', name))" # identifies a row of mysql.event. Part of the physical backup format
GALERA_PORT=4567
STATUS_PORT=9200
DOCS_GALERA_DOWN='docs/recover-a-database.md of ha-cluster, "Galera is down"'
DOCS_START_REFUSED='docs/recover-a-database.md of ha-cluster, "A database refuses to start"'
NEWER_IMAGE_HINT='Recreate this server with the image of the newer nodes. See docs/upgrade.md of ha-cluster, "Move from Debian 12 to 13".'

# Protocol tokens: the first words of the lines that galera-status.sh sends to other nodes. Old and new scripts read
# each other's lines during an upgrade, so these values must never change.
STATUS_POSITION='has' # followed by the node's replication position and state: "UUID:SEQNO, MODE"
STATUS_BOOTSTRAPS='founded at' # followed by the cluster's past bootstraps; see history_list_bootstraps
STATUS_BOOTSTRAP_PENDING='founding not noted yet'
STATUS_DATA_VERSION='upgraded to' # followed by the MariaDB version that last upgraded the data
STATUS_STREAMING='streams with' # read only by 0.3.0
STATUS_PEER_TLS='peer tls' # followed by the node's stage; see database-peer-tls.sh
STATUS_WITNESS_VOTES='witness votes'
STATUS_FIRST_MEMBER='@STATUS_FIRST_MEMBER@'
STATUS_VIEW='view' # followed by the last Galera membership view; see history_last_membership_view
STATUS_LAST_WRITER='wrote last'
STATUS_ROLE='role' # followed by "writer" on the node that receives the clients
STATUS_EVENTS='events' # followed by "EVENT_ID=STATUS,…" for the scheduled events that were last changed on the node
MODE_BOOTSTRAPPING='founding' # the state of a node that is about to bootstrap; galera_query_peer lists all states

# The wsrep local_state_comment, ready and cluster_status of a synced node.
GALERA_SYNCED='@GALERA_SYNCED@'
galera_is_synced() { [ "$*" = "$GALERA_SYNCED" ]; }

galera_legacy_tls_stage() { setting "$1" TLS | sed s/required/used/ | grep . || echo none; }

galera_peer_tls_stage() {
    "$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1 | sed -n "s/^$STATUS_POSITION .*/legacy/p; s/^$STATUS_PEER_TLS //p" | tail -n 1
}

galera_peers() {
    local self node
    self=$(setting "$GALERA_NODE_FILE" NODE)
    for node in $(setting "$GALERA_NODE_FILE" NODES); do [ "$node" = "$self" ] || echo "$node"; done
}

# history_has_zero_uuid: whether the UUID in grastate.dat is all zeros. Galera zeroes it during an ALTER TABLE, during
# a full state transfer, and after it finds the data inconsistent. Without galera-guard.sh, MariaDB would then bootstrap
# a new cluster as if it had no data.
history_has_zero_uuid() { grep -qs '^uuid: *[0-]*$' $GRASTATE; }

# history_position_on_disk: prints "UUID:SEQNO" of the local data, or "nothing". SEQNO can be "unknown": grastate.dat
# has none while MariaDB runs, after a crash, or after a start that reached no cluster.
history_position_on_disk() {
    local uuid seqno
    if history_has_zero_uuid && [ -s $RECOVERED_POSITION_FILE ]; then
        cat $RECOVERED_POSITION_FILE
        return
    fi
    uuid=$(sed -n 's/^uuid: *//p' $GRASTATE 2>/dev/null) || uuid=
    seqno=$(sed -n 's/^seqno: *//p' $GRASTATE 2>/dev/null) || seqno=
    case $uuid in
    *[1-9a-f]*) ;;
    *) echo nothing && return ;;
    esac
    case $seqno in '' | -*) seqno=$(sed -n "s/^$uuid://p" $RECOVERED_POSITION_FILE 2>/dev/null) || seqno= ;; esac
    echo "$uuid:${seqno:-unknown}"
}

# galera_recover_wsrep_position: prints "UUID:SEQNO" from the data of a stopped MariaDB, as mariadb.service does.
galera_recover_wsrep_position() { galera_recovery 2>/dev/null | sed -n 's/^--wsrep_start_position=\([0-9a-f-]*:[0-9][0-9]*\).*/\1/p'; }

# history_recover_position: recovers a replication position (UUID:SEQNO) that grastate.dat lacks, and saves it where the
# status service can read it too. galera-guard.sh deletes the saved position at the next start.
history_recover_position() {
    local position
    case $(history_position_on_disk) in
    *:unknown) ;;
    nothing) { history_has_zero_uuid && [ -e "$DATA_COMPLETE_MARKER" ]; } || return 0 ;;
    *) return 0 ;;
    esac
    [ "$(systemctl show -p MainPID --value mariadb)" = 0 ] || return 0
    position=$(galera_recover_wsrep_position)
    [ -z "$position" ] || (umask 022 && echo "$position" >$RECOVERED_POSITION_FILE)
}

# history_list_bootstraps: prints 0 for the initial bootstrap, then "SEQNO_TIME" for each bootstrap from existing data.
# galera-started.sh records each as an empty table, so the records travel with every copy of the data and can be read
# while MariaDB is stopped.
history_list_bootstraps() {
    local table
    echo 0
    for table in "$BOOTSTRAP_RECORDS_DIR"/founded_*.frm; do
        table=${table##*/founded_}
        [ "$table" = '*.frm' ] || echo "${table%.frm}"
    done
}

history_last_bootstrap_time() { history_list_bootstraps | sed 's/.*_//' | sort -n | tail -n 1; }

# mariadb_data_version: prints the newest MariaDB version that has upgraded the local data. galera-version.sh records
# each upgrade as an empty table.
mariadb_data_version() (
    for table in "$VERSION_TABLE_PREFIX"*.frm; do
        if [ -e "$table" ]; then basename "${table#"$VERSION_TABLE_PREFIX"}" .frm; else echo $OLDEST_MARIADB_VERSION; fi
    done | tr _ . | sort -V | tail -n 1
)

mariadb_server_version() { mariadbd --no-defaults --version | sed 's/.* Ver \([0-9]*\.[0-9]*\).*/\1/'; }

# galera_is_older_version VERSION OTHER: whether VERSION is older than OTHER.
galera_is_older_version() { ! printf '%s\n' "$2" "$1" | sort -CV; }

# history_list_peer_bootstraps CONDITION: prints the bootstrap records of the matching peers (see galera_filter_peers).
history_list_peer_bootstraps() {
    local peer
    for peer in $(galera_filter_peers "$1"); do galera_peer_status_value "$peer" "$STATUS_BOOTSTRAPS"; done | tr ' ' '\n' | sort -u
}

# history_find_divergence SEQNO: reads the bootstrap records of this node and its peers from standard input. Prints the
# lowest seqno of a record that occurs only once, if it is below SEQNO.
history_find_divergence() { sort | uniq -u | sort -n | awk -F _ -v "limit=$1" '$1 + 0 < limit + 0 { print $1; exit }'; }

# history_last_membership_view: prints "BOOTSTRAP_TIME VIEW_NUMBER OWN_ID MEMBER_ID…": the time of the last bootstrap, then the
# view in gvwstate.dat. The fourth part of each node ID is dropped, because it changes at every start.
history_last_membership_view() {
    [ ! -s $GVWSTATE ] || awk -v "bootstrap_time=$(history_last_bootstrap_time)" '
        function id(uuid) { split(uuid, part, "-"); return part[1] "-" part[2] "-" part[3] "-" part[5] }
        $1 == "my_uuid:" { self = id($2) }
        $1 == "view_id:" { number = $4 }
        $1 == "member:" { members = members " " id($2) }
        END { print bootstrap_time, number, self members }
    ' $GVWSTATE
}

# history_peer_membership_views CONDITION: prints the last Galera membership view of each matching peer.
history_peer_membership_views() {
    local peer
    for peer in $(galera_filter_peers "$1"); do galera_peer_status_value "$peer" "$STATUS_VIEW"; done
}

# galera_peer_status_has_line ADDRESS TOKEN: whether the response of that node's status service contains the line TOKEN.
galera_peer_status_has_line() { "$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1 | grep -xF "$2" >/dev/null; }

# galera_peer_status_value ADDRESS TOKEN: prints the rest of that node's status line that starts with TOKEN.
galera_peer_status_value() { "$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1 | sed -n "s/^$2 \(.\)/\1/p"; }

# galera_is_writer ADDRESS: whether the load balancers send clients to that node. False on all nodes until the first
# client connects.
galera_is_writer() { [ "$(galera_peer_status_value "$1" "$STATUS_ROLE")" = writer ]; }

# Galera sets safe_to_bootstrap on the last node to leave the cluster.
galera_is_safe_to_bootstrap() { ! history_has_zero_uuid && grep -qs '^safe_to_bootstrap: *1' $GRASTATE; }

galera_clear_writer_marker() { [ ! -e $WRITER_MARKER ] || { rm $WRITER_MARKER && sync "${WRITER_MARKER%/*}"; }; }

galera_mark_safe_to_bootstrap() { sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 1/' $GRASTATE && rm -f $GVWSTATE; }

# galera_query_peer ADDRESS: prints "MODE UUID:SEQNO" from that node's status service. These modes are protocol tokens:
#   primary               member of a running cluster
#   marked                stopped, and marked safe_to_bootstrap
#   $MODE_BOOTSTRAPPING   about to bootstrap
#   outvoted              running without quorum
#   unsure                stopped, with a zero UUID in grastate.dat
#   waiting               any other state
# A refused connection gives "closed -". Any other failure gives "silent -", so the peer may have data. The first release
# reports no position: a synced node of it gives "primary unknown", and can be joined.
galera_query_peer() {
    local synced response peer_state
    synced=yes
    response=$("$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1) || synced=
    peer_state=$(printf '%s\n' "$response" | sed -n "s/^$STATUS_POSITION"' \([^ ]*\), \([a-z]*\)$/\2 \1/p')
    if [ -n "$peer_state" ]; then
        echo "$peer_state"
    elif [ -n "$synced" ]; then
        echo 'primary unknown'
    else
        case $response in *refused*) echo 'closed -' ;; *) echo 'silent -' ;; esac
    fi
}

# galera_query_peers: prints "ADDRESS MODE UUID:SEQNO" for each peer. The queries run in parallel, because each can
# take seconds to time out.
galera_query_peers() {
    local peer
    {
        for peer in $(galera_peers); do (echo "$peer $(galera_query_peer "$peer")") & done
        wait
    } | sort
}

# awk conditions that select Galera peers by their state; see galera_filter_peers.
PEER_IS_UNREACHABLE='mode == "silent" || mode == "closed"'
PEER_IS_BOOTSTRAPPING="mode == \"$MODE_BOOTSTRAPPING\""
PEER_HAS_OTHER_UUID='data && uuid != "unknown" && uuid != own_uuid'
PEER_HAS_NEWER_DATA='data && uuid == own_uuid && seqno != "unknown" && own_seqno != "unknown" && seqno + 0 > own_seqno + 0'

# galera_filter_peers CONDITION [OWN_UUID OWN_SEQNO]: prints the addresses in PEER_STATES that match CONDITION, an awk
# expression over mode, uuid, seqno, data (true if the peer has data), own_uuid and own_seqno.
galera_filter_peers() {
    printf '%s\n' "$PEER_STATES" | awk -v "own_uuid=${2-}" -v "own_seqno=${3-}" '
        NF { mode = $2; split($3, part, ":"); uuid = part[1]; seqno = part[2]; data = uuid !~ /^(nothing|-)$/ }
        NF && ('"$1"') { printf "%s%s", separator, $1; separator = " " }
    '
}

# galera_describe_nodes: prints the state of this node and of each peer in PEER_STATES, for error messages.
galera_describe_nodes() {
    local own_mode
    if history_has_zero_uuid; then own_mode=unsure; else own_mode=here; fi
    printf '%s (this node) %s %s\n%s\n' "$(setting "$GALERA_NODE_FILE" NODE)" $own_mode "$OWN_POSITION" "$PEER_STATES" | awk '
        NF {
            mode = $(NF - 1); data = $NF; sub(/ [^ ]+ [^ ]+$/, "")
            if (mode == "closed") summary = "has no status service"
            else if (mode == "silent") summary = "is unreachable"
            else if (data == "nothing") summary = "has no data"
            else summary = "has " data
            if (mode == "primary") summary = summary ", in a running cluster"
            if (mode == "marked") summary = summary ", marked safe_to_bootstrap"
            if (mode == "unsure" && data != "nothing") summary = summary ", possibly inconsistent"
            print "    " $0 " " summary
        }
    '
}

# history_choose_start_action nothing|silent: sets START_ACTION to bootstrap, join or wait, and WAIT_REASON to a message for the
# operator. An unreachable peer blocks a bootstrap, because a second cluster would split the data.
# The argument defines how to treat a peer whose status port is closed:
#   nothing   as having no data, which is right during the first deployment
#   silent    as unreachable, which is right at boot, when its status service may not have started yet
history_choose_start_action() {
    PEER_STATES=$(galera_query_peers) OWN_POSITION=$(history_position_on_disk) WAIT_REASON=
    CLOSED_PORT_MEANING=$1
    if [ -n "$(galera_filter_peers 'mode == "primary"')" ]; then
        START_ACTION='join'
        return
    fi
    if [ "$OWN_POSITION" = nothing ]; then check_empty_bootstrap; else check_bootstrap_from_data; fi
    START_ACTION='bootstrap'
    [ -n "$WAIT_REASON" ] || return 0
    START_ACTION='wait'
    WAIT_REASON="Galera is down, and this node cannot bootstrap it: $WAIT_REASON.
$(galera_describe_nodes)
See $DOCS_GALERA_DOWN."
}

# Sets WAIT_REASON if this node, which has no data, must not bootstrap a new cluster.
check_empty_bootstrap() {
    local peers_with_data
    peers_with_data=$(galera_filter_peers 'data')
    if [ -n "$peers_with_data" ]; then
        WAIT_REASON="this node has no data, but there is data on $peers_with_data"
    elif [ -e "$GALERA_JOINED_MARKER" ]; then
        WAIT_REASON="this node was a cluster member, but its data is gone"
    elif [ ! -e "$GALERA_MAY_BOOTSTRAP_MARKER" ]; then
        WAIT_REASON="this node has no data, and only the first deployment of a stack may bootstrap an empty cluster"
    else
        check_unreachable_peers
    fi
}

# Sets WAIT_REASON if this node must not restart the cluster from its existing data.
check_bootstrap_from_data() {
    local foreign_peers newer_peers last_stopped
    set -- "${OWN_POSITION%:*}" "${OWN_POSITION#*:}"
    foreign_peers=$(galera_filter_peers "$PEER_HAS_OTHER_UUID" "$@")
    newer_peers=$(galera_filter_peers "$PEER_HAS_NEWER_DATA" "$@")
    last_stopped=$(galera_filter_peers 'mode == "marked"')
    if [ -n "$foreign_peers" ]; then
        WAIT_REASON="$foreign_peers has data from a different cluster"
    elif [ -n "$newer_peers" ]; then
        WAIT_REASON="$newer_peers has newer data"
    elif [ -n "$({ history_list_bootstraps && history_list_bootstraps && history_list_peer_bootstraps data; } | history_find_divergence "$2")" ]; then
        WAIT_REASON="the other nodes were bootstrapped without this node's last transactions"
    elif history_list_peer_bootstraps data | grep -qvxF "$(history_list_bootstraps)"; then
        WAIT_REASON="the other nodes were bootstrapped after this node left"
    elif ! galera_is_safe_to_bootstrap && [ -n "$last_stopped" ]; then
        WAIT_REASON="$last_stopped stopped last and must bootstrap the cluster (run systemctl status galera-boot on it)"
    elif history_has_zero_uuid; then
        WAIT_REASON="MariaDB on this node crashed during an ALTER TABLE, or found its data inconsistent"
    elif ! galera_is_safe_to_bootstrap && galera_has_witness; then
        check_bootstrap_with_witness "$@"
    elif ! galera_is_safe_to_bootstrap; then
        WAIT_REASON="no reachable node is marked safe_to_bootstrap"
    else
        check_unreachable_peers
    fi
}

galera_has_witness() { [ -n "$(setting "$GALERA_NODE_FILE" WITNESS)" ]; }

# check_bootstrap_with_witness UUID SEQNO: with a witness, no database is ever the last member, so none is marked
# safe_to_bootstrap. A bootstrap is still safe if the other database reports a seqno that is not higher. Sets
# WAIT_REASON if a seqno is unknown, or if the other database wins a tie.
check_bootstrap_with_witness() {
    local unknown_peers tied_peer
    unknown_peers=$(galera_filter_peers 'seqno !~ /^[0-9]+$/')
    tied_peer=$(galera_filter_peers 'seqno == own_seqno' "$@")
    if [ "$2" = unknown ] || [ -n "$unknown_peers" ]; then
        WAIT_REASON="the seqno of ${unknown_peers:-this node} is unknown"
    elif [ -n "$tied_peer" ] && [ "$tied_peer" = "$(setting "$GALERA_NODE_FILE" NODES | cut -d ' ' -f 1)" ]; then
        WAIT_REASON="$tied_peer has the same data and takes precedence"
    fi
}

check_unreachable_peers() {
    local unreachable
    unreachable=$(galera_filter_peers "mode == \"silent\" || mode == \"closed\" && \"$CLOSED_PORT_MEANING\" == \"silent\"")
    [ -z "$unreachable" ] || WAIT_REASON="$unreachable is unreachable and may have data"
}
