#!/bin/sh
# galera-certificates.sh <CERTIFICATES: carries out one step of a certificate rotation; see tls_receive_override.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"
RUN_START_TIME=$(uptime_centiseconds)
# shellcheck disable=SC2034 # for galera.sh
[ ! -e "$WITNESS_FACTS" ] || GALERA_NODE_FILE=$WITNESS_FACTS

lock_server
tls_receive_override galera
if [ -e "$WITNESS_FACTS" ]; then
    witness_leave_service
    witness_start
    exit
fi
tls_install_certificates galera
tls_is_up_to_date galera || fail "Cannot load the certificates while MariaDB is $(mariadb_state). Wait until it is running (see journalctl -u mariadb), then run pulumi up again."

# On a reload, Galera 26.4.23 adds the new CAs but keeps the old ones. Until a restart, the old key could still join.
if [ ! -e "$(tls_override_path galera)" ] && is_unit_running_and_enabled mariadb && galera_runs_with_tls &&
    file_changed_while_running "$(running_process_start_time "$(unit_property mariadb MainPID)")" "$(tls_loaded_certs_path galera)"; then
    galera_require_safe_restart "Cannot restart MariaDB to drop the old certificates"
    restart_mariadb
fi
