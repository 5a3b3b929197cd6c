#!/bin/sh
# What data this node has, what the other nodes say of theirs, and whether this one may found the cluster. Sourced, after
# common.sh, by push.sh and by the scripts of Galera.
#
# shellcheck disable=SC2034 # variables for those who source it
set -eu

GALERA=/etc/ha-cluster/galera # NODES, NODE, DATABASE, DATABASE_USER; maybe WITNESS, TLS, CERTIFICATES
GALERA_SETTINGS=/etc/mysql/mariadb.conf.d/61-ha-cluster-at-once.cnf # what MariaDB takes while it runs
GALERA_TRANSFERS=/etc/mysql/ha-cluster-transfers # ABOVE (MiB), TLS; where the stack file names a size for mariadb-backup
GRASTATE=/var/lib/mysql/grastate.dat
JOINED=$STATE/galera-joined # this machine was once synced: its cluster exists
MAY_FOUND=$STATE/may-found  # this machine may found the cluster, once; see galera-founding.sh
WHOLE=$STATE/galera-whole   # MariaDB ran on the data here, and none has come from another node since
POSITION=/run/ha-cluster-position # UUID:SEQNO of a MariaDB that does not run, where its file does not say it
FOUNDINGS=/var/lib/mysql/ha_cluster # see history_foundings
FOUNDED_AT=/run/ha-cluster-founded-at # seqno of the data that a cluster is being founded on
GVWSTATE=/var/lib/mysql/gvwstate.dat # of Galera: the nodes with which this one wrote when it lost its power; gone after a clean stop
FOUNDS=/run/ha-cluster-founds # of mariadb.service, from its guard: this start founds the cluster anew; see galera-majority.sh
WRITES=/var/lib/galera-status/writes # clients write to this node, and to no other; see galera-watch.pl
ASIDE=/run/mysqld/aside # its disk is full; see galera-room.sh
BACK_MIB=128 # with which it is so no more
UPGRADED=/var/lib/mysql/mysql/ha_cluster_version_ # see history_data_version
FIRST_VERSION=10.11
GALERA_PORT=4567
STATUS_PORT=9200
NONE_RUNS='docs/recover-a-database.md of ha-cluster, "No database runs"'
REFUSES='docs/recover-a-database.md of ha-cluster, "A database refuses to start"'
ONE_WAY='Make it of the image that the newer nodes have: docs/change-a-cluster.md of ha-cluster, "Debian 13 under Galera"'

# Protocol tokens: the first words of the lines that galera-status.sh sends to other nodes. Old and new scripts read each other's
# lines during an upgrade, so these values must never change.
STATUS_POSITION='has' # UUID:SEQNO, MODE
STATUS_BOOTSTRAPS='founded at' # see history_foundings
STATUS_BOOTSTRAP_PENDING='founding not noted yet'
STATUS_DATA_VERSION='upgraded to' # VERSION
STATUS_STREAMING='streams with' # tls=STEP
STATUS_HAS_DISK_SPACE='room is left'
STATUS_WITNESS_VOTES='witness votes'
STATUS_VIEW='view' # see history_last_view
STATUS_LAST_WRITER='wrote last'
STATUS_ROLE='role' # writer

# Of wsrep's local_state_comment, ready and cluster_status; for galera-watch.pl and verify too.
GALERA_SYNCED='Synced ON Primary'
galera_is_synced() { [ "$*" = "$GALERA_SYNCED" ]; }

# galera_room: MiB that the data may grow by.
galera_room() { echo $(($(stat -f -c '%a * %S' /var/lib/mysql/) / 1048576)); }

galera_transfers() { [ ! -e $GALERA_TRANSFERS ] || setting $GALERA_TRANSFERS "$1"; }

galera_peers() {
    local self node
    self=$(setting "$GALERA" NODE)
    for node in $(setting "$GALERA" NODES); do [ "$node" = "$self" ] || echo "$node"; done
}

# history_no_uuid: whether Galera has written zeros into its file: in the midst of an ALTER TABLE, while all data comes from another node, or since
# the data here was found to differ from the others'. Left alone with them, MariaDB founds another cluster, as if it had no data.
history_no_uuid() { grep -qs '^uuid: *[0-]*$' $GRASTATE; }

# history_position_on_disk: "UUID:SEQNO" of the data here, or "nothing". The file has no seqno while MariaDB runs, nor after a crash or a
# start that found no cluster.
history_position_on_disk() {
    local uuid seqno
    if history_no_uuid && [ -s $POSITION ]; then
        cat $POSITION
        return
    fi
    uuid=$(sed -n 's/^uuid: *//p' $GRASTATE 2>/dev/null) || uuid=
    seqno=$(sed -n 's/^seqno: *//p' $GRASTATE 2>/dev/null) || seqno=
    case $uuid in
    *[1-9a-f]*) ;;
    *) echo nothing && return ;;
    esac
    case $seqno in '' | -*) seqno=$(sed -n "s/^$uuid://p" $POSITION 2>/dev/null) || seqno= ;; esac
    echo "$uuid:${seqno:-unknown}"
}

# history_recovered: "UUID:SEQNO" in the data of a MariaDB that does not run. mariadb.service looks for it in the same way.
history_recovered() { galera_recovery 2>/dev/null | sed -n 's/^--wsrep_start_position=\([0-9a-f-]*:[0-9][0-9]*\).*/\1/p'; }

# history_recover_position: for this node's status service as well. The next start of MariaDB forgets it; see galera-guard.sh.
history_recover_position() {
    local found
    case $(history_position_on_disk) in
    *:unknown) ;;
    nothing) { history_no_uuid && [ -e "$WHOLE" ]; } || return 0 ;;
    *) return 0 ;;
    esac
    [ "$(systemctl show -p MainPID --value mariadb)" = 0 ] || return 0
    found=$(history_recovered)
    [ -z "$found" ] || (umask 022 && echo "$found" >$POSITION)
}

# history_foundings: "SEQNO_TIME" of each time that the cluster was founded anew on data that there was; 0 is the first. Each is an empty table
# (galera-started.sh), so that whoever has the data knows of it, however it came there, also while MariaDB is stopped.
history_foundings() {
    local table
    echo 0
    for table in "$FOUNDINGS"/founded_*.frm; do
        table=${table##*/founded_}
        [ "$table" = '*.frm' ] || echo "${table%.frm}"
    done
}

history_last_founding() { history_foundings | sed 's/.*_//' | sort -n | tail -n 1; }

# history_data_version: the newest MariaDB that has upgraded the data here. A table says it (galera-version.sh), as of foundings.
history_data_version() (
    for table in "$UPGRADED"*.frm; do
        if [ -e "$table" ]; then basename "${table#"$UPGRADED"}" .frm; else echo $FIRST_VERSION; fi
    done | tr _ . | sort -V | tail -n 1
)

history_server_version() { mariadbd --no-defaults --version | sed 's/.* Ver \([0-9]*\.[0-9]*\).*/\1/'; }

# history_is_older VERSION OTHER
history_is_older() { ! printf '%s\n' "$2" "$1" | sort -CV; }

# history_foundings_of CONDITION: those of other nodes, see history_of_table; nothing where they have scripts that don't tell.
history_foundings_of() {
    local peer
    for peer in $(history_of_table "$1"); do history_told_by "$peer" "$STATUS_BOOTSTRAPS"; done | tr ' ' '\n' | sort -u
}

# history_once_below SEQNO: the lowest seqno of the foundings on standard input that are there only once, if it is below SEQNO.
history_once_below() { sort | uniq -u | sort -n | awk -F _ -v "limit=$1" '$1 + 0 < limit + 0 { print $1; exit }'; }

# history_last_view: "FOUNDED NUMBER NODE MEMBER…" of $GVWSTATE: when the cluster was last founded, which of its views that was, who this node is,
# and who was in it. The fourth part of a node's id counts its starts, and is left out.
history_last_view() {
    [ ! -s $GVWSTATE ] || awk -v "founded=$(history_last_founding)" '
        function id(uuid) { split(uuid, part, "-"); return part[1] "-" part[2] "-" part[3] "-" part[5] }
        $1 == "my_uuid:" { self = id($2) }
        $1 == "view_id:" { number = $4 }
        $1 == "member:" { members = members " " id($2) }
        END { print founded, number, self members }
    ' $GVWSTATE
}

# history_views_of CONDITION: the same of other nodes, see history_of_table; nothing where they have scripts that don't tell.
history_views_of() {
    local peer
    for peer in $(history_of_table "$1"); do history_told_by "$peer" "$STATUS_VIEW"; done
}

# history_reports ADDRESS TOKEN: whether that node's status has this line.
history_reports() { "$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1 | grep -xF "$2" >/dev/null; }

# history_told_by ADDRESS WORDS: the rest of the line of its status that begins so.
history_told_by() { "$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1 | sed -n "s/^$2 \(.\)/\1/p"; }

# galera_is_writer ADDRESS: whether the load balancers send clients to that node. False on all nodes until the first client connects.
galera_is_writer() { [ "$(history_told_by "$1" "$STATUS_ROLE")" = writer ]; }

# history_marked: Galera marks the last that leaves.
history_marked() { ! history_no_uuid && grep -qs '^safe_to_bootstrap: *1' $GRASTATE; }

history_forget_writes() { [ ! -e $WRITES ] || { rm $WRITES && sync "${WRITES%/*}"; }; }

history_mark_as_founder() { sed -i 's/^safe_to_bootstrap:.*/safe_to_bootstrap: 1/' $GRASTATE && rm -f $GVWSTATE; }

# ask_peer ADDRESS: "MODE UUID:SEQNO", as its status service has it: primary (in a cluster that runs), marked (stopped, was the
# last to leave), founding (is about to start one), outvoted (runs, and has no majority) or waiting (none of these). The service of an older
# version does not tell: primary or old, and unknown. Where there is none, closed; no answer, silent.
ask_peer() {
    local synced answer has
    synced=yes
    answer=$("$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1) || synced=
    has=$(printf '%s\n' "$answer" | sed -n "s/^$STATUS_POSITION"' \([^ ]*\), \([a-z]*\)$/\2 \1/p')
    if [ -n "$has" ]; then
        echo "$has"
    elif [ -n "$synced" ]; then
        echo 'primary unknown'
    else
        case $answer in
        HTTP/*) echo 'old unknown' ;;
        *refused*) echo 'closed -' ;;
        *) echo 'silent -' ;;
        esac
    fi
}

# history_ask_peers: a line "ADDRESS MODE UUID:SEQNO" of each; all at once, as each may be silent for seconds.
history_ask_peers() {
    local peer
    {
        for peer in $(galera_peers); do (echo "$peer $(ask_peer "$peer")") & done
        wait
    } | sort
}

# Conditions for history_of_table.
UNHEARD='mode == "silent" || mode == "closed"'
OTHER_DATA='data && uuid != "unknown" && uuid != own'
MORE_DATA='data && uuid == own && seqno != "unknown" && least != "unknown" && seqno + 0 > least + 0'

# history_of_table CONDITION [UUID SEQNO]: the addresses in TABLE for which awk's CONDITION on mode, uuid and seqno holds.
history_of_table() {
    printf '%s\n' "$TABLE" | awk -v "own=${2-}" -v "least=${3-}" '
        NF { mode = $2; split($3, part, ":"); uuid = part[1]; seqno = part[2]; data = uuid !~ /^(nothing|-)$/ }
        NF && ('"$1"') { printf "%s%s", between, $1; between = " " }
    '
}

# history_nodes_say: TABLE and this node's own line, for people.
history_nodes_say() {
    local own_mode
    if history_no_uuid; then own_mode=unsure; else own_mode=here; fi
    printf '%s (this node) %s %s\n%s\n' "$(setting "$GALERA" NODE)" $own_mode "$MINE" "$TABLE" | awk '
        NF {
            mode = $(NF - 1); data = $NF; sub(/ [^ ]+ [^ ]+$/, "")
            if (mode == "closed") says = "has no status service"
            else if (mode == "silent") says = "does not answer"
            else if (mode == "old") says = "was pushed to, and does not say what data it has"
            else if (data == "nothing") says = "has no data"
            else says = "has " data
            if (mode == "primary") says = says ", in a cluster that runs"
            if (mode == "marked") says = says ", was the last to leave"
            if (mode == "unsure" && data != "nothing") says = says ", and Galera does not vouch for it"
            print "    " $0 " " says
        }
    '
}

# history_decide CLOSED: DECISION is found, join or wait; WHY it waits is for people. A second cluster would split the data, so
# silence is no proof that there is none. A machine without a status service has nothing only where a first build may be
# under way (CLOSED is nothing): at a boot it is one that is not up yet (silent).
history_decide() {
    TABLE=$(history_ask_peers) MINE=$(history_position_on_disk) WHY=
    CLOSED=$1
    if [ -n "$(history_of_table 'mode == "primary"')" ]; then
        DECISION='join'
        return
    fi
    if [ "$MINE" = nothing ]; then why_not_found; else why_not_go_on; fi
    DECISION='found'
    [ -n "$WHY" ] || return 0
    DECISION='wait'
    WHY="No cluster of databases runs, and this node does not found one: $WHY.
$(history_nodes_say)
See $NONE_RUNS."
}

why_not_found() {
    local have
    have=$(history_of_table 'data')
    if [ -n "$have" ]; then
        WHY="it has no data, and $have has"
    elif [ -e "$JOINED" ]; then
        WHY="it has no data any more, and once was in a cluster"
    elif [ ! -e "$MAY_FOUND" ]; then
        WHY="it has no data, and only the first build of a stack founds a cluster"
    else
        why_silent
    fi
}

# For a node that has data, of a cluster that it would take up again.
why_not_go_on() {
    local other more untold last
    set -- "${MINE%:*}" "${MINE#*:}"
    other=$(history_of_table "$OTHER_DATA" "$@")
    more=$(history_of_table "$MORE_DATA" "$@")
    untold=$(history_of_table 'uuid == "unknown"')
    last=$(history_of_table 'mode == "marked"')
    if [ -n "$other" ]; then
        WHY="$other has data of another cluster"
    elif [ -n "$more" ]; then
        WHY="$more has more of the same data"
    elif [ -n "$({ history_foundings && history_foundings && history_foundings_of data; } | history_once_below "$2")" ]; then
        WHY="it has transactions without which the others were started anew"
    elif history_foundings_of data | grep -qvxF "$(history_foundings)"; then
        WHY="the others were started anew since it left"
    elif ! history_marked && [ -n "$last" ]; then
        WHY="$last was the last to leave, and has to start it (systemctl status galera-boot there)"
    elif history_no_uuid; then
        WHY="MariaDB ended here in the midst of an ALTER TABLE, or as its data differed from the others'"
    elif ! history_marked && galera_has_witness; then
        why_not_newest "$@"
    elif ! history_marked; then
        WHY="it was not the last to leave, nor was any other that answers"
    elif [ -n "$untold" ]; then
        WHY="$untold has to get the scripts of this version first"
    else
        why_silent
    fi
}

galera_has_witness() { [ -n "$(setting "$GALERA" WITNESS)" ]; }

# why_not_newest UUID SEQNO: beside a witness none is ever the last to leave. Nothing is missing where the other one says that it has no more.
why_not_newest() {
    local untold equal
    untold=$(history_of_table 'seqno !~ /^[0-9]+$/')
    equal=$(history_of_table 'seqno == least' "$@")
    if [ "$2" = unknown ] || [ -n "$untold" ]; then
        WHY="${untold:-this node} does not say how much data it has"
    elif [ -n "$equal" ] && [ "$equal" = "$(setting "$GALERA" NODES | cut -d ' ' -f 1)" ]; then
        WHY="$equal has the same data, and goes first"
    fi
}

why_silent() {
    local quiet
    quiet=$(history_of_table "mode == \"silent\" || mode == \"closed\" && \"$CLOSED\" == \"silent\"")
    [ -z "$quiet" ] || WHY="$quiet does not answer, and may have data"
}
