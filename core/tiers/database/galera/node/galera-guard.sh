#!/bin/sh
# Whether MariaDB may start here without giving data up: 0, or 1 and why not. Before every start of mariadb.service, whoever asks
# for it (`start`, with what the unit gets in its environment), and before a push or galera-boot tries one (`ask`).
#
#   galera-guard.sh start|ask [FACTS]    FACTS instead of /etc/ha-cluster/galera
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera-majority.sh"
GALERA=${2:-$GALERA}
DONORS=/run/ha-cluster-donors # of mariadb.service
OPTIONS=                      # of mariadbd, for that file
SILENCE_SECONDS=10
CATCH_UP_SECONDS=20 # a node of the cluster applies what this one has applied before it left

refuse() {
    fail "MariaDB is not started, so that no data is lost: $1.
$(history_nodes_say)
See $REFUSES."
}

# committed: the highest seqno of the cluster that runs.
committed() { printf '%s\n' "$TABLE" | awk '$2 == "primary" { split($3, part, ":"); print part[2] }' | sort -n | tail -n 1; }

caught_up() {
    local seen
    TABLE=$(history_ask_peers)
    seen=$(committed)
    case $seen in '' | *[!0-9]*) return 0 ;; esac
    [ "$seen" -ge "$1" ]
}

# find_seqno: of a MariaDB that does not run.
find_seqno() {
    local found
    case $MINE in *:unknown) ;; *) return 0 ;; esac
    found=$(history_recovered)
    case $found in "${MINE%:*}":*) MINE=$found ;; esac
}

may_found() {
    local runs peer
    runs=$(history_of_table 'mode == "primary"')
    [ -z "$runs" ] || refuse "a cluster runs already, on $runs: join it (systemctl start mariadb)"
    find_seqno
    if [ "$MINE" = nothing ]; then
        history_decide nothing
        [ "$DECISION" = found ] || fail "$WHY"
    fi
    # Those that are stopped are asked when they start. One that waits for a cluster takes any.
    for peer in $(history_of_table "$OTHER_DATA || $MORE_DATA" "${MINE%:*}" "${MINE#*:}"); do
        [ "$("$HERE/ask.sh" tcp "$peer" $GALERA_PORT 2)" = closed ] ||
            refuse "$peer waits for a cluster and would give its own data up for this one's: stop MariaDB there first"
    done
    [ "$MINE" != nothing ] || return 0
    echo "${MINE#*:}" >$FOUNDED_AT
    if galera_has_witness && ! history_marked; then
        history_recover_position
        [ "${DECISION-}" = found ] || history_decide silent
        [ "$DECISION" != found ] || history_mark_as_founder
    fi
}

# apart SEQNO: from where on, if below SEQNO, this node and the cluster that runs have other transactions under the same numbers: one of
# them has gone through a founding there without the other.
apart() {
    local theirs
    theirs=$(history_foundings_of 'mode == "primary"')
    [ -z "$theirs" ] || { history_foundings && echo "$theirs"; } | history_once_below "$1"
}

# founding_noted: a cluster runs a moment before it says that it was founded anew; see galera-started.sh.
founding_noted() {
    local each
    for each in $(history_of_table 'mode == "primary"'); do ! history_reports "$each" "$STATUS_BOOTSTRAP_PENDING" || return 1; done
}

# newer_peers: prints those whose data a newer MariaDB than this one has upgraded.
newer_peers() {
    local peer theirs
    for peer in $(history_of_table "!($UNHEARD)"); do
        theirs=$(history_told_by "$peer" "$STATUS_DATA_VERSION")
        [ -z "$theirs" ] || ! history_is_older "$(history_server_version)" "$theirs" || echo "$peer"
    done
}

# choose_donors start|ask: none that is newer. By mariadb-backup such a one can't even give what this node lacks, and the try costs it its data.
choose_donors() {
    local newer places
    newer=$(newer_peers)
    [ -n "$newer" ] || return 0
    if ! galera_peers | grep -qvxF "$newer"; then
        # After a power cut they wait for it.
        [ -n "$(history_of_table 'mode == "primary"')" ] || return 0
        fail "MariaDB $(history_server_version) is not started: all other nodes have a newer one, whose data it can't take. $ONE_WAY"
    fi
    [ "$1" = start ] || return 0
    # That file has their names, the last one first. Without a comma at the end nobody else gives all data.
    places=$(galera_peers | tac | grep -nvxF "$newer" | cut -d : -f 1 | paste -s -d ,)
    OPTIONS="--wsrep-sst-donor=$(donor_names "$places")"
}

# donor_names PLACE,…: the names at these positions of the configured donor list.
donor_names() { sed -n 's/^wsrep_sst_donor = "\(.*\)"/\1/p' $GALERA_SETTINGS | cut -d , -f "$1"; }

# avoid_writer_as_donor: a donor fails its health check, which closes its sessions. For an incremental transfer Galera ignores the order of
# the donor list, so the writer is left out of it. The trailing comma still allows the writer as a last resort. galera-started.sh restores the list.
avoid_writer_as_donor() {
    local peer place
    [ -z "$OPTIONS" ] && [ "$(galera_peers | wc -l)" -gt 1 ] || return 0
    for peer in $(history_of_table 'mode == "primary"'); do
        galera_is_writer "$peer" || continue
        place=$(galera_peers | tac | grep -nvxF "$peer" | cut -d : -f 1 | paste -s -d ,)
        OPTIONS="--wsrep-sst-donor=$(donor_names "$place"),"
    done
}

# choose_method: rsync locks its donor until all is copied, mariadb-backup for a moment. Whoever may be asked has to be ready for that, and
# to encrypt as this node does: in the midst of a rollout they differ.
choose_method() {
    local peers peer
    peers=$(history_of_table 'mode == "primary"')
    [ -n "$peers" ] && [ -n "$(galera_transfers ABOVE)" ] || return 0
    for peer in $peers; do
        [ "$(history_told_by "$peer" "$STATUS_STREAMING")" = "tls=$(galera_transfers TLS)" ] || return 0
    done
    OPTIONS="${OPTIONS:+$OPTIONS }--wsrep-sst-method=mariabackup"
}

may_join() {
    local clusters own seqno since
    clusters=$(printf '%s\n' "$TABLE" | awk '$2 == "primary" && $3 != "unknown" { sub(/:.*/, "", $3); print $3 }' | sort -u)
    [ "$(printf '%s\n' "$clusters" | wc -l)" -eq 1 ] || refuse "two clusters run, $(printf '%s\n' "$clusters" | paste -s -d ' ')"
    if [ "$MINE" = nothing ] || [ -z "$clusters" ]; then return 0; fi
    own=${MINE%:*}
    [ "$clusters" = "$own" ] || refuse "it has data of cluster $own, and cluster $clusters runs, which would replace it"
    # It runs, and is asked whether it might be started again: its data is the cluster's.
    [ "$(systemctl show -p MainPID --value mariadb)" = 0 ] || return 0
    find_seqno
    seqno=${MINE#*:}
    [ "$seqno" != unknown ] || return 0
    wait_for $CATCH_UP_SECONDS caught_up "$seqno" ||
        refuse "it has transactions up to $seqno, and the cluster that runs only up to $(committed)"
    wait_for $CATCH_UP_SECONDS founding_noted || refuse "the cluster that runs was started anew, and has not noted from which transaction on"
    since=$(apart "$seqno")
    [ -z "$since" ] ||
        refuse "it has transactions up to $seqno, and the cluster that runs has others from $((since + 1)) on, started anew without them"
}

# all_said: whether the silence of some does not matter. MariaDB looks for a cluster longer than they are asked.
all_said() {
    TABLE=$(history_ask_peers)
    [ -n "$(history_of_table 'mode == "primary"')" ] || [ -z "$(history_of_table 'mode == "silent"')" ]
}

# left_behind: whether others went on without this node before they lost their power, too. Galera takes up the cluster that they were only
# while nobody else is there, and MariaDB here would be in their way for ever.
left_behind() {
    { history_last_view && history_views_of 'mode == "waiting"'; } | awk '
        NR == 1 { founded = $1; number = $2; self = $3; next }
        { knows = 0; for (i = 4; i <= NF; i++) if ($i == self) knows = 1 }
        !knows && ($1 > founded || $1 == founded && $2 > number) { left = 1 }
        END { exit !left }
    '
}

# may_take_up: whether a cluster runs, or this node is one of those with which Galera takes one up after a power cut. It needs all of them.
may_take_up() {
    local heard
    TABLE=$(history_ask_peers)
    # Else this node and one that is away might go on as well, on what they know from before.
    [ -z "$(history_of_table 'mode == "primary" || mode == "founding"')" ] || history_forget_writes
    [ -z "$(history_of_table 'mode == "primary"')" ] || return 0
    [ -z "$(history_of_table 'mode == "founding"')" ] || return 1
    heard=$(history_of_table "!($UNHEARD)" | wc -w)
    [ "$heard" -ge $(($(history_last_view | wc -w) - 4)) ] && ! left_behind
}

if [ "$1" = start ]; then
    rm -f $POSITION $FOUNDED_AT $FOUNDS $DONORS $ASIDE
    ! history_no_uuid || history_recover_position
fi
MINE=$(history_position_on_disk)
if [ "$MINE" = nothing ]; then TABLE=$(history_ask_peers); else wait_for $SILENCE_SECONDS all_said || :; fi
if [ "$1" = start ] && [ -z "${_WSREP_NEW_CLUSTER-}" ] && [ "$MINE" != nothing ] && galera_has_witness; then
    until majority_beside_witness; do sleep 1; done
elif [ "$1" = start ] && [ -z "${_WSREP_NEW_CLUSTER-}" ] && [ -s $GVWSTATE ]; then
    WAITS_SINCE=$(uptime_centiseconds)
    until may_take_up; do
        if majority_goes_on_without; then _WSREP_NEW_CLUSTER=yes && break; fi
        sleep 1
    done
fi
if [ "$MINE" != nothing ] && history_no_uuid; then
    history_decide silent
    [ "$DECISION" = 'join' ] || fail "$WHY"
fi
if [ "$1" = start ] && [ -n "${_WSREP_NEW_CLUSTER-}" ]; then
    may_found
else
    may_join
    choose_donors "$1"
    [ "$1" != start ] || avoid_writer_as_donor
    [ "$1" != start ] || choose_method
fi
if [ "$1" = start ]; then
    [ -z "$OPTIONS" ] || echo "MYSQLD_OPTS=$OPTIONS" >$DONORS
    # All of it may be replaced from now on; see galera-started.sh.
    rm -f $POSITION "$WHOLE"
    history_forget_writes
    # Data has come to this machine: whatever becomes of it, no other cluster is founded here.
    [ "$MINE" = nothing ] || rm -f "$MAY_FOUND"
fi
