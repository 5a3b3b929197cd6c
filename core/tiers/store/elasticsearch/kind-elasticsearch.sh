#!/bin/sh
# Elasticsearch: what role-store.sh asks of a store. Sourced by it.
set -eu

ELASTICSEARCH_FOUNDS=$STATE/elasticsearch-founds # its unit reads it
ELASTICSEARCH_SHARD_LOST='has NO copy of a shard' # printed by elasticsearch_warnings; elasticsearch_force_quorum looks for it

# elasticsearch_ask ADDRESS PATH [CURL'S WORDS…]: fails without a good answer. The password is on no command line.
elasticsearch_ask() { elasticsearch_ask_as peer PEER_PASSWORD "$@"; }

elasticsearch_ask_as() {
    local role="$1" asked password
    password=$(setting "$STORE_SECRETS" "$2")
    asked=http://$3:$(store_fact PORT)/$4
    shift 4
    echo "user = $role-$(printf %s "$password" | sha256sum | cut -c 1-8):$password" |
        curl -K - -fsS --noproxy '*' --max-time 5 "$@" "$asked"
}

elasticsearch_master() { elasticsearch_ask "$1" '_cat/master?h=ip&master_timeout=1s' 2>/dev/null | grep '^[0-9]'; }

# elasticsearch_shards ADDRESS: lines "INDEX SHARD STATE ADDRESS", one for each copy.
elasticsearch_shards() { elasticsearch_ask "$1" '_cat/shards?h=index,shard,state,ip' 2>/dev/null; }

# elasticsearch_own ADDRESS: what it knows without a master.
elasticsearch_own() { elasticsearch_ask "$1" '_cluster/state/version?local=true&filter_path=cluster_uuid' 2>/dev/null; }

elasticsearch_is_member() { elasticsearch_own "$1" | grep cluster_uuid | grep -qv _na_; }

elasticsearch_coming() { elasticsearch_shards "$1" | awk -v here="$1" '$3 == "INITIALIZING" && $4 == here' | grep -q .; }

# Before it gives a server that has just come its shards, the master asks what that has on its disk.
elasticsearch_has_placed() {
    elasticsearch_ask "$1" '_cluster/health?wait_for_events=languid&timeout=3s' 2>/dev/null | grep -qF '"number_of_in_flight_fetch":0,'
}

elasticsearch_node_problem() {
    if ! elasticsearch_own "$1" >/dev/null; then
        echo "Elasticsearch does not answer"
    elif ! elasticsearch_master "$1" >/dev/null; then
        echo "it knows of no master"
    elif ! elasticsearch_has_placed "$1" || elasticsearch_coming "$1"; then
        echo "it does not have all of its shards $STORE_SYNCING_SUFFIX"
    fi
}

elasticsearch_has_clients() { elasticsearch_master "$(store_fact NODE)" >/dev/null; }

elasticsearch_is_loading_data() { elasticsearch_coming "$(store_fact NODE)"; }

elasticsearch_rejects_login() {
    elasticsearch_ask_as app CLIENT_PASSWORD "$(store_fact NODE)" '_cluster/state/version?local=true' -o /dev/null -w '%{http_code}' | grep -qx '40[13]'
}

elasticsearch_prepare() {
    store_needs_origin
    if store_founds; then echo FOUNDS=yes >"$ELASTICSEARCH_FOUNDS"; else rm -f "$ELASTICSEARCH_FOUNDS"; fi
}

# Not as root, who would follow links that somebody put into the daemon's folder. One that is stopped reads them at its start.
elasticsearch_apply_passwords() {
    systemctl -q is-active elasticsearch || return 0
    systemd-run -q --pipe --wait --collect -p User=elasticsearch -p EnvironmentFile="$STORE_FACTS" -p EnvironmentFile="$STORE_SECRETS" \
        -p EnvironmentFile=-"$STORE_ACCEPTED" "$HERE/elasticsearch-configure.py" passwords </dev/null
}

# With the leave left there, a server whose data were wiped would found a second cluster.
elasticsearch_apply_cluster_settings() {
    rm -f "$ELASTICSEARCH_FOUNDS"
    elasticsearch_all_vote
}

elasticsearch_all_vote() {
    elasticsearch_ask "$(store_fact NODE)" '_cluster/voting_config_exclusions?wait_for_removal=false' -X DELETE --max-time 40
}

# Not by the cluster's colour: it is yellow for as long as a shard on a newer version can't have its replica on an older one.
# A server that is not in the cluster may have whatever nobody else has.
elasticsearch_removal_blocker() {
    local peer shards
    peer=$(store_fact PEERS | cut -d ' ' -f 1)
    shards=$(elasticsearch_shards "$peer") || {
        echo "    $peer does not say where the shards are"
        return
    }
    echo "$shards" | awk -v here="$(store_fact NODE)" -v heard="$(elasticsearch_has_clients && echo yes)" '
        NF { copies[$1, $2]++; of[$1, $2] = $1 }
        $4 == here || heard == "" { mine[$1, $2] }
        $3 ~ /^(STARTED|RELOCATING)$/ && $4 != here { elsewhere[$1, $2] }
        END {
            for (shard in copies) {
                if (shard in elsewhere || !(shard in mine) || told[of[shard]]++) continue
                if (copies[shard] == 1) never = 2
                print "    " of[shard] ": " (copies[shard] == 1 ? "it has no replica: set its number_of_replicas to 1, or delete it" : \
                    "no other server has all of its shards: GET _cluster/allocation/explain says why")
            }
            exit never
        }
    '
}

# Of two servers one alone may have the vote, which is lost for ever with its disk.
elasticsearch_hand_over() {
    [ "$(store_fact PEERS | wc -w)" = 1 ] || return 0
    elasticsearch_all_vote
    elasticsearch_ask "$(store_fact PEERS)" "_cluster/voting_config_exclusions?node_names=$(store_fact NODE)" -X POST --max-time 40 ||
        fail "the other server does not take this one's vote"
}

# elasticsearch_leads_alone: 2 without a master. One that has yet to miss the others still says that it is it.
elasticsearch_leads_alone() {
    elasticsearch_has_clients || return 2
    elasticsearch_ask "$(store_fact NODE)" _cluster/health 2>/dev/null | grep -qF '"number_of_nodes":1,'
}

# The cluster gets another UUID by it, so that no former node can join. The tool wants a folder of settings, and the daemon's goes with it.
elasticsearch_force_quorum() {
    local said
    elasticsearch_is_member "$(store_fact NODE)" || fail "this server does not run, or never had the data: nothing was changed"
    if ! wait_for "$STORE_SYNC_SECONDS" elasticsearch_leads_alone; then
        # Without a master it was seen not to end until systemd killed it, after 90 s.
        timeout 10 systemctl stop elasticsearch || store_units kill -s KILL || :
        store_units stop
        said=$(echo y | systemd-run -q --pipe --wait --collect -p User=elasticsearch -p UMask=0077 -p PrivateTmp=yes \
            -p BindReadOnlyPaths=/dev/null:/etc/default/elasticsearch -E ES_PATH_CONF=/etc/elasticsearch-ha-cluster \
            /usr/share/elasticsearch/bin/elasticsearch-node unsafe-bootstrap 2>&1) || {
            store_resume_service
            fail "elasticsearch-node has failed: $said"
        }
        store_units start --no-block
        store_await
    fi
    log "this server is the master, and has the only copy until another one has joined it"
    elasticsearch_warnings | sed -n "s|\($ELASTICSEARCH_SHARD_LOST\).*|\1: backups fail until this is fixed, see docs/elasticsearch.md|p"
}

# The master speaks of what concerns all.
elasticsearch_warnings() {
    store_disk_warns /var/lib/elasticsearch
    [ "$(elasticsearch_master "$(store_fact NODE)" | tr -d ' ')" = "$(store_fact NODE)" ] || return 0
    elasticsearch_shards "$(store_fact NODE)" | awk -v "lost=$ELASTICSEARCH_SHARD_LOST" '
        { copies[$1, $2]++; of[$1, $2] = $1; started[$1, $2] += $3 ~ /^(STARTED|RELOCATING)$/ }
        END {
            for (shard in copies) {
                if (started[shard] > 1 || told[of[shard], started[shard]]++) continue
                print "the index " of[shard] " " (started[shard] ? "has one copy alone of a shard" : lost) " => " \
                    (copies[shard] == 1 ? "set its number_of_replicas to 1" : "GET _cluster/allocation/explain says why")
            }
        }
    ' | sort
}
