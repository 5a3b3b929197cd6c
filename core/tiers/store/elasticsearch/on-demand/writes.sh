#!/bin/sh
# How a drill writes to Elasticsearch; set in front of operate/measure/probes/writes.sh.
# shellcheck source=/dev/null
. /etc/ha-cluster/secrets/store
WRITES_USER=app-$(printf %s "$CLIENT_PASSWORD" | sha256sum | cut -c 1-8)

# writes_ask METHOD PATH [JSON]
writes_ask() {
    echo "user = $WRITES_USER:$CLIENT_PASSWORD" |
        curl -K - -fsS --noproxy '*' --max-time "$PATIENCE" -X "$1" ${3:+--json "$3"} "http://$VIP:$VIP_PORT/ha_cluster_drill$2"
}

# A copy on each server: every write needs the one that fails.
writes_begin() {
    writes_end && writes_ask PUT '?wait_for_active_shards=all' \
        '{"settings": {"number_of_shards": 1, "number_of_replicas": 2, "max_result_window": 100000}, "aliases": {"ha_cluster_drill_open": {}}}'
}

# By its alias: one that a frozen server takes after the drill's end would make the index anew.
writes_one() { writes_ask PUT "_open/_doc/$1?require_alias=true" '{}'; }

writes_kept() {
    local found
    found=$(writes_ask POST /_refresh && writes_ask GET '/_search?size=100000&allow_partial_search_results=false&filter_path=hits.hits._id') || return 1
    echo "$found" | grep -o '"_id":"[0-9]*' | cut -d '"' -f 4
}

writes_end() { writes_ask DELETE '?ignore_unavailable=true'; }
