#!/bin/sh
# Prints the status of this node for postgresql.ts. It calls the installed scripts, so it applies the same health checks
# as a push or a package update. Those scripts may be from an older release.
set -eu

HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

node=$(pg_fact NODE)
if [ -e "$STATE/stopped-for-upgrade" ]; then
    echo 'PostgreSQL is stopped for an upgrade to Debian 13'
else
    echo "PostgreSQL $(pg_part "$node")"
    echo "cluster $(pg_id)"
fi
echo "etcd $(etcd_part "$node")"
echo "lacking $(pg_settings_lacking | paste -s -d ' ')"
echo "account $(pg_account_lacks /etc/ha-cluster/secrets/database 2>/dev/null)"
# Patroni sees only the devices that existed when it started, and keeps running if it cannot open the watchdog.
if [ -e /etc/systemd/system/patroni.service.d/watchdog.conf ]; then
    patroni=/proc/$(systemctl show -p MainPID --value patroni)
    if [ ! -c "$patroni/root/dev/watchdog" ]; then
        echo 'watchdog Patroni has no watchdog device'
    elif patroni_is "$node" primary && ! readlink "$patroni"/fd/* | grep -qx /dev/watchdog; then
        echo 'watchdog Patroni is the leader but has not opened the device'
    fi
fi
echo "restart $("$HERE/postgresql-defaults.sh" pending </dev/null)"
if source=$(pg_source "$node") && [ "$source" != nobody ]; then
    pg_value "$source" "SELECT 'size', 1 + count(DISTINCT client_addr) FROM pg_stat_replication WHERE state = 'streaming'" || :
fi
# shellcheck disable=SC2016 # the inner shell expands the variables
echo "users $(HERE=$HERE timeout 10 sh -euc '. "$HERE/common.sh"; . "$HERE/database-users.sh"; users_lacks postgresql' 2>/dev/null </dev/null)"
{
    . "$HERE/postgresql-tls.sh"
    echo "tls $(tls_lacks postgresql)"
    . "$HERE/postgresql-parameters.sh"
    . "$HERE/postgresql-extensions.sh"
    . "$HERE/database-users.sh"
    echo "parameters $(pg_unapplied_parameters | xargs)"
    echo "extensions $(pg_missing_extensions 2>/dev/null | tr ' ' . | xargs)"
} </dev/null
