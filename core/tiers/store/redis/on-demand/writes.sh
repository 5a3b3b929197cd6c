#!/bin/sh
# The Redis test writes of `ha-cluster drill`. Prepended to operations/measure/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store

# Without -e, redis-cli exits with 0 even if Redis returns an error.
writes_request() { REDISCLI_AUTH=$CLIENT_PASSWORD timeout "$TIMEOUT_SECONDS" redis-cli -e -h "$VIP" -p "$VIP_PORT" "$@"; }

writes_create_table() { writes_drop_table; }

writes_one() { writes_request SADD ha_cluster_drill "$1"; }

writes_read_back() { writes_request SMEMBERS ha_cluster_drill; }

writes_drop_table() { writes_request DEL ha_cluster_drill; }
