#!/bin/sh
# postgresql-promote.sh ADDRESS…: makes this node the primary and the only etcd member, after all other nodes are
# permanently lost. The operator confirms the loss by listing their addresses, because an unreachable node may still be
# running. See docs/recover-a-database.md.
# postgresql-promote.sh look: prints the state of this node for `ha-cluster recover database`.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"

is_leader() { patroni_is "$NODE" primary && [ -n "$(etcd_read_key "$NODE" initialize)" ] && [ -n "$(etcd_read_key "$NODE" config)" ]; }

NODE=$(pg_fact NODE)
if [ "${1-}" = look ]; then
    if patroni_is "$NODE" primary; then echo serves; elif [ -n "$(pg_id)" ]; then echo "has $(pg_id)"; else echo nothing; fi
    exit
fi
[ -n "$(pg_id)" ] || fail "Cannot promote this server: it has no PostgreSQL data. Nothing was changed."
! pg_is_stopped_for_upgrade || fail "Cannot promote this server: it is stopped for an upgrade, and lacks every write that the new version has accepted. Nothing was changed.
Run ha-cluster upgrade-database --roll-back. If etcd has no quorum for that, and you accept the loss, delete $PG_UPGRADE_MARKER here and try again."
running_peers_hint=
for peer in $(pg_peers); do
    for port in 2379 5432 8008; do
        port_state=$("$HERE/ask.sh" tcp "$peer" $port 2)
        [ "$port_state" != open ] || fail "Cannot promote this server: $peer answers on port $port and may have more recent data. Repair that server, or shut it down permanently. Nothing was changed."
    done
    [ "$port_state" != closed ] || running_peers_hint="$running_peers_hint
The server at $peer is up, but etcd and Patroni are stopped. If it has data, start them there instead."
done
[ "$(printf '%s\n' "$@" | sort)" = "$(pg_peers | sort)" ] ||
    fail "Promoting this server needs confirmation. Data that only the other nodes have would be lost, and if they still accept writes, the cluster would split in two. Nothing was changed.$running_peers_hint
If the other nodes will never start again with their disks, run: $0 $(pg_peers | paste -s -d ' ')"
etcd_require_stopped_witness

# An empty etcd has no record that other nodes were ahead. Patroni rebuilds its keys from the data directory.
systemctl stop patroni etcd
rm -rf $ETCD_DATA
# It takes its settings from this file. The push that adds a standby turns strict mode on again.
[ ! -e $PG_DATA/patroni.dynamic.json ] || runuser -u postgres -- sed -i \
    's/\("synchronous_mode": \)"quorum"/\1true/; s/\("synchronous_mode_strict": \)true/\1false/' $PG_DATA/patroni.dynamic.json
: >"$PG_BOOTSTRAP_PERMIT"
systemctl start etcd patroni
wait_for 180 is_leader || fail "Patroni did not become the leader within 180 s. Recent logs:
$(recent_logs etcd)
$(recent_logs patroni)"
rm "$PG_BOOTSTRAP_PERMIT"
log "This database is now the primary and the only node. To recreate the other nodes, run: pulumi up --refresh"
