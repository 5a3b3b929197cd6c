#!/bin/sh
# postgresql-promote.sh ADDRESS…: makes this database the writer, and a majority by itself, when all others are lost for good.
# They are named by their addresses, as silence does not show that they are; see docs/postgresql.md.
# postgresql-promote.sh look: for `npm run recover -- database`.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"

leads() { patroni_is "$NODE" primary && [ -n "$(etcd_value "$NODE" initialize)" ] && [ -n "$(etcd_value "$NODE" config)" ]; }

NODE=$(pg_fact NODE)
if [ "${1-}" = look ]; then
    if patroni_is "$NODE" primary; then echo serves; elif [ -n "$(pg_id)" ]; then echo "has $(pg_id)"; else echo nothing; fi
    exit
fi
[ -n "$(pg_id)" ] || fail "nothing was changed: this machine has no data"
running=
for peer in $(pg_peers); do
    for port in 2379 5432 8008; do
        heard=$("$HERE/ask.sh" tcp "$peer" $port 2)
        [ "$heard" != open ] || fail "nothing was changed: $peer answers on port $port, and may have more. Mend it, or switch it off for good."
    done
    [ "$heard" != closed ] || running="$running
A machine runs at $peer, without these daemons: if it has data, start them there instead."
done
[ "$(printf '%s\n' "$@" | sort)" = "$(pg_peers | sort)" ] ||
    fail "nothing was changed: what only the others have would be lost, and if they write elsewhere, there would be two clusters.$running
When they will never start again with their disks: $0 $(pg_peers | paste -s -d ' ')"
etcd_may_begin

# In an empty etcd nothing says that others had more, and Patroni tells it all else from the data.
systemctl stop patroni etcd
rm -rf $ETCD_DATA
: >"$PG_MAY_FOUND"
systemctl start etcd patroni
wait_for 180 leads || fail "Patroni does not lead yet:
$(recent_logs etcd)
$(recent_logs patroni)"
rm "$PG_MAY_FOUND"
log "this database is the writer, alone. Now make the others anew, for which writes wait where it is strict: pulumi up --refresh"
