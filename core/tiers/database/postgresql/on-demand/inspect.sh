#!/bin/sh
# Prints what this node says of itself, for postgresql.ts; by its own scripts, as a push and an update judge it.
set -eu

HERE=/opt/ha-cluster
. "$HERE/common.sh"
. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"

node=$(pg_fact NODE)
echo "PostgreSQL $(pg_part "$node")"
echo "etcd $(etcd_part "$node")"
echo "lacking $(pg_settings_lacking | paste -s -d ' ')"
echo "account $(pg_account_lacks /etc/ha-cluster/secrets/database 2>/dev/null)"
# Patroni sees the devices that there were at its start, and goes on without one that it can't open.
if [ -e /etc/systemd/system/patroni.service.d/watchdog.conf ]; then
    patroni=/proc/$(systemctl show -p MainPID --value patroni)
    if [ ! -c "$patroni/root/dev/watchdog" ]; then
        echo 'watchdog Patroni has none'
    elif patroni_is "$node" primary && ! readlink "$patroni"/fd/* | grep -qx /dev/watchdog; then
        echo 'watchdog Patroni leads and has not opened it'
    fi
fi
echo "cluster $(pg_id)"
if source=$(pg_source "$node") && [ "$source" != nobody ]; then
    pg_value "$source" "SELECT 'size', 1 + count(DISTINCT client_addr) FROM pg_stat_replication WHERE state = 'streaming'" || :
fi
# shellcheck disable=SC2016 # for that shell
echo "users $(HERE=$HERE timeout 10 sh -euc '. "$HERE/common.sh"; . "$HERE/database-users.sh"; users_lacks postgresql' 2>/dev/null </dev/null)"
