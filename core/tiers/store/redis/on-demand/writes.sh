#!/bin/sh
# The Redis test writes of `ha-cluster drill`. Prepended to commands/drill/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store

# Without -e, redis-cli exits with 0 even if Redis returns an error.
send_drill_request() { REDISCLI_AUTH=$CLIENT_PASSWORD timeout "$TIMEOUT_SECONDS" redis-cli -e -h "$VIP" -p "$VIP_PORT" "$@"; }

create_drill_table() { drop_drill_table; }

write_drill_record() { send_drill_request SADD ha_cluster_drill "$1"; }

list_drill_records() { send_drill_request SMEMBERS ha_cluster_drill; }

drop_drill_table() { send_drill_request DEL ha_cluster_drill; }
