#!/bin/sh
# The Elasticsearch test writes of `ha-cluster drill`. Prepended to commands/drill/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store
WRITES_USER=app-$(printf %s "$CLIENT_PASSWORD" | sha256sum | cut -c 1-8)

# send_drill_request METHOD PATH [JSON]: sends an HTTP request for the test index.
send_drill_request() {
    echo "user = $WRITES_USER:$CLIENT_PASSWORD" |
        curl -K - -fsS --noproxy '*' --max-time "$TIMEOUT_SECONDS" -X "$1" ${3:+--json "$3"} "http://$VIP:$VIP_PORT/ha_cluster_drill$2"
}

# The index has a copy on every server, so that each write involves the server that the drill disrupts.
create_drill_table() {
    drop_drill_table && send_drill_request PUT '?wait_for_active_shards=all' \
        '{"settings": {"number_of_shards": 1, "number_of_replicas": 2, "max_result_window": 100000}, "aliases": {"ha_cluster_drill_open": {}}}'
}

# Writes through an alias. Otherwise a write that a frozen server handles after the drill would recreate the index.
write_drill_record() { send_drill_request PUT "_open/_doc/$1?require_alias=true" '{}'; }

list_drill_records() {
    local found
    found=$(send_drill_request POST /_refresh && send_drill_request GET '/_search?size=100000&allow_partial_search_results=false&filter_path=hits.hits._id') || return 1
    echo "$found" | grep -o '"_id":"[0-9]*' | cut -d '"' -f 4
}

drop_drill_table() { send_drill_request DELETE '?ignore_unavailable=true'; }
