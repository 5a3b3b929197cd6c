#!/bin/sh
# galera-certificates.sh <CERTIFICATES: overrides this node's pushed certificates during a rotation, with a set that
# works with both the old and the new CA. The override ends when the input equals the pushed certificates.
# The last line of the input must be "end".
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"
RUN_START_TIME=$(uptime_centiseconds)
# shellcheck disable=SC2034 # for galera-tls.sh
[ ! -e "$WITNESS_FACTS" ] || GALERA_NODE_FILE=$WITNESS_FACTS

lock_server
cat >"$TLS_OVERRIDE_FILE.new"
[ "$(tail -n 1 "$TLS_OVERRIDE_FILE.new")" = end ] || fail "The upload of the database certificates was truncated. Run pulumi up again."
sed -i '$d' "$TLS_OVERRIDE_FILE.new"
sync "$TLS_OVERRIDE_FILE.new"
mv "$TLS_OVERRIDE_FILE.new" "$TLS_OVERRIDE_FILE"
! cmp -s "$TLS_OVERRIDE_FILE" "$(tls_deployed_certs_path)" || rm "$TLS_OVERRIDE_FILE"
if [ -e "$WITNESS_FACTS" ]; then
    witness_leave_service
    witness_start
    exit
fi
tls_install_certificates
tls_is_up_to_date || fail "Cannot load the certificates while MariaDB is $(mariadb_state). Wait until it is running (see journalctl -u mariadb), then run pulumi up again."

# On a reload, Galera 26.4.23 adds the new CAs but keeps the old ones. Until a restart, the old key could still join.
if [ ! -e "$TLS_OVERRIDE_FILE" ] && is_unit_running_and_enabled mariadb && file_changed_while_running "$(running_process_start_time "$(unit_property mariadb MainPID)")" "$TLS_LOADED_FILE"; then
    galera_require_safe_restart "Cannot restart MariaDB to drop the old certificates"
    restart_mariadb
fi
