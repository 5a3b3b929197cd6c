#!/bin/sh
# Restarts the cluster from this node when no node accepts writes. `ha-cluster recover database` runs it on the node
# with the newest data.
#
#   galera-without.sh look         prints "serves", "nothing" or "has UUID BOOTSTRAP_TIME SEQNO", which
#                                  commands/recover/database.ts parses to find the newest node
#   galera-without.sh [ADDRESS…]   bootstraps without these lost nodes. Every unreachable node must be listed, because
#                                  being unreachable does not prove that it is powered off.
set -eu
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera-sync.sh"
. "$HERE/galera.sh"

is_running_without_quorum() { [ "$(mariadb_state)" = active ] && [ "$(galera_wsrep_status cluster_status)" = non-Primary ]; }

print_recovery_status() {
    local position
    if [ "$(galera_wsrep_status cluster_status)" = Primary ]; then echo serves && return; fi
    if is_running_without_quorum; then
        position=$(galera_wsrep_status local_state_uuid):$(galera_wsrep_status last_committed)
    else
        [ "$(systemctl show -p MainPID --value mariadb)" = 0 ] ||
            fail "Cannot read this node's position while MariaDB is $(mariadb_state). If this persists, run on that server: systemctl kill -s KILL mariadb; systemctl stop mariadb"
        history_recover_position
        ! history_has_zero_uuid || fail "This node's data may be inconsistent (grastate.dat has a zero UUID). See $DOCS_GALERA_DOWN."
        position=$(history_position_on_disk)
    fi
    case $position in
    nothing) echo nothing ;;
    *:[0-9]*) echo "has ${position%:*} $(history_last_bootstrap_time) ${position#*:}" ;;
    *) fail "Cannot determine this node's seqno (its position is $position). See $DOCS_GALERA_DOWN." ;;
    esac
}

if [ "${1-}" = look ]; then
    print_recovery_status
    exit
fi
PEER_STATES=$(galera_query_peers)
primary_nodes=$(galera_filter_peers "mode == \"primary\" || $PEER_IS_BOOTSTRAPPING")
[ -z "$primary_nodes" ] || fail "Nothing was changed: a cluster is already running on $primary_nodes."
for peer in $(galera_filter_peers 'mode == "silent"'); do
    case " $* " in *" $peer "*) continue ;; esac
    fail "Nothing was changed: $peer is unreachable from $(uname -n), but is not confirmed to be powered off.
If the nodes are only partitioned, power off one side first. Otherwise two clusters would accept writes."
done
for peer in $(galera_filter_peers data); do
    case " $* " in *" $peer "*) fail "Nothing was changed: $peer was declared lost, but it is reachable from $(uname -n) and has data." ;; esac
done
status=$(print_recovery_status)
case $status in has*) ;; *) fail "Nothing was changed: this node already accepts writes or has no data (status '$status')." ;; esac
if is_running_without_quorum; then
    echo "${status##* }" >$BOOTSTRAP_SEQNO_FILE
    galera_set_provider_option pc.bootstrap YES true || { rm $BOOTSTRAP_SEQNO_FILE && exit 1; }
    "$HERE/galera-started.sh"
else
    systemctl stop galera-boot
    stop_mariadb
    galera_mark_safe_to_bootstrap
    timeout "$SYNC_STALL_SECONDS" galera_new_cluster || fail "MariaDB failed to start:
$(recent_logs mariadb)"
fi
log "$(uname -n) has bootstrapped the cluster. The other nodes join when they come back."
