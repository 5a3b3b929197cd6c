#!/bin/sh
# How a drill writes to Redis; set in front of operate/measure/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store

# Without -e it ends with 0 also where Redis refuses.
writes_ask() { REDISCLI_AUTH=$CLIENT_PASSWORD timeout "$PATIENCE" redis-cli -e -h "$VIP" -p "$VIP_PORT" "$@"; }

writes_begin() { writes_end; }

writes_one() { writes_ask SADD ha_cluster_drill "$1"; }

writes_kept() { writes_ask SMEMBERS ha_cluster_drill; }

writes_end() { writes_ask DEL ha_cluster_drill; }
