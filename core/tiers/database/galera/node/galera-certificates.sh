#!/bin/sh
# galera-certificates.sh <certificates: has this node go by these, whatever is pushed, until it is given those that were pushed. While they are
# turned over they are good for those who have the old ones, and for those who have the new. The last line is "end".
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"
BEGAN=$(uptime_centiseconds)
# shellcheck disable=SC2034 # for galera-tls.sh
[ ! -e "$WITNESS_FACTS" ] || GALERA=$WITNESS_FACTS

lock_server
cat >"$TLS_MEANWHILE.new"
[ "$(tail -n 1 "$TLS_MEANWHILE.new")" = end ] || fail "the certificates were cut on their way: pulumi up again"
sed -i '$d' "$TLS_MEANWHILE.new"
sync "$TLS_MEANWHILE.new"
mv "$TLS_MEANWHILE.new" "$TLS_MEANWHILE"
! cmp -s "$TLS_MEANWHILE" "$(tls_pushed)" || rm "$TLS_MEANWHILE"
if [ -e "$WITNESS_FACTS" ]; then
    witness_leave_service
    witness_start
    exit
fi
tls_apply
tls_holds || fail "MariaDB is $(mariadb_state), and takes no certificates yet: when it runs (journalctl -u mariadb), pulumi up again"

# Galera adds the authorities that it reads to those that it has (26.4.23): whoever has the old key would be a node until the next start.
if [ ! -e "$TLS_MEANWHILE" ] && is_running mariadb && changed_while_running "$(running_since "$(unit_property mariadb MainPID)")" "$TLS_TAKEN"; then
    galera_refuses_restart "MariaDB has to restart here to forget its former certificates"
    restart_mariadb
fi
