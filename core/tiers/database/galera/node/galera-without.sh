#!/bin/sh
# Has a cluster of which no node writes go on here. For `npm run recover -- database`, which finds the node that has the most.
#
#   galera-without.sh look         "serves"; or "has CLUSTER FOUNDED SEQNO", of which the numbers say who has the most; or "nothing"
#   galera-without.sh [ADDRESS…]   without those, among which are all that do not answer here: silence does not show that they are off
set -eu
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera-sync.sh"
. "$HERE/galera.sh"

is_outvoted() { [ "$(mariadb_state)" = active ] && [ "$(galera_wsrep cluster_status)" = non-Primary ]; }

look() {
    local has
    if [ "$(galera_wsrep cluster_status)" = Primary ]; then echo serves && return; fi
    if is_outvoted; then
        has=$(galera_wsrep local_state_uuid):$(galera_wsrep last_committed)
    else
        [ "$(systemctl show -p MainPID --value mariadb)" = 0 ] ||
            fail "MariaDB is $(mariadb_state), and does not say what it has. If it stays so, there: systemctl kill -s KILL mariadb; systemctl stop mariadb"
        history_recover_position
        ! history_no_uuid || fail "Galera does not vouch for the data here. See $NONE_RUNS."
        has=$(history_position_on_disk)
    fi
    case $has in
    nothing) echo nothing ;;
    *:[0-9]*) echo "has ${has%:*} $(history_last_founding) ${has#*:}" ;;
    *) fail "how much data there is can't be told ($has). See $NONE_RUNS." ;;
    esac
}

if [ "${1-}" = look ]; then
    look
    exit
fi
TABLE=$(history_ask_peers)
writes=$(history_of_table 'mode == "primary" || mode == "founding"')
[ -z "$writes" ] || fail "nothing was changed: a cluster runs on $writes"
for each in $(history_of_table 'mode == "silent"'); do
    case " $* " in *" $each "*) continue ;; esac
    fail "nothing was changed: $each does not answer $(uname -n), and is not said to be off.
Where only the link between them is cut, switch one side off (openstack server stop): else there would be two truths."
done
for each in $(history_of_table data); do
    case " $* " in *" $each "*) fail "nothing was changed: $each is said to be lost, and answers $(uname -n) with data" ;; esac
done
said=$(look)
case $said in has*) ;; *) fail "nothing was changed: this database says '$said'" ;; esac
if is_outvoted; then
    echo "${said##* }" >$FOUNDED_AT
    echo "SET GLOBAL wsrep_provider_options = 'pc.bootstrap=YES'" | galera_sql || { rm $FOUNDED_AT && exit 1; }
    "$HERE/galera-started.sh"
else
    systemctl stop galera-boot
    stop_mariadb
    history_mark_as_founder
    timeout "$SYNC_SECONDS" galera_new_cluster || fail "MariaDB does not start:
$(recent_logs mariadb)"
fi
log "$(uname -n) has started the cluster anew. The other nodes join when they come back."
