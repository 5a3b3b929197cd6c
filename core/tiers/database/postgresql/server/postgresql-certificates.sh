#!/bin/sh
# postgresql-certificates.sh <CERTIFICATES: carries out one step of a certificate rotation; see tls_receive_override.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

# Sessions outlive a reload, so the old key could still be in use. Standbys reconnect at once.
end_sessions_with_old_certificate() {
    pg_value "$(pg_fact NODE)" "SELECT pg_terminate_backend(pid) FROM pg_stat_ssl
        WHERE client_dn <> (SELECT client_dn FROM pg_stat_ssl WHERE pid = pg_backend_pid())" >/dev/null || return 1
}

lock_server
tls_receive_override postgresql
if tls_is_witness; then
    witness_leave_service
    witness_start
    exit
fi
tls_install_certificates postgresql
[ -e "$(tls_override_path postgresql)" ] || ! systemctl -q is-active patroni || wait_for 30 end_sessions_with_old_certificate ||
    fail "PostgreSQL does not answer with the new certificates. See journalctl -u patroni on $(uname -n), then run pulumi up again."
