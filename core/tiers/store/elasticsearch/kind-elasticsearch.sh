#!/bin/sh
# The store hooks for Elasticsearch. Sourced by role-store.sh.
set -eu

ELASTICSEARCH_BOOTSTRAP_ENV=$STATE/elasticsearch-founds # read by elasticsearch.service
# elasticsearch_warnings prints this text, and elasticsearch_force_quorum searches for it.
ELASTICSEARCH_SHARD_LOST='has NO copy of a shard'

# elasticsearch_request ADDRESS PATH [CURL_OPTION…]: fails on an HTTP error. Keeps the password off the command line.
elasticsearch_request() { elasticsearch_request_as peer PEER_PASSWORD "$@"; }

elasticsearch_request_as() {
    local role="$1" url password
    password=$(setting "$STORE_SECRETS" "$2")
    url=http://$3:$(store_setting PORT)/$4
    shift 4
    echo "user = $role-$(printf %s "$password" | sha256sum | cut -c 1-8):$password" |
        curl -K - -fsS --noproxy '*' --max-time 5 "$@" "$url"
}

elasticsearch_master() { elasticsearch_request "$1" '_cat/master?h=ip&master_timeout=1s' 2>/dev/null | grep '^[0-9]'; }

# elasticsearch_shards ADDRESS: prints one line "INDEX SHARD STATE ADDRESS" per shard copy.
elasticsearch_shards() { elasticsearch_request "$1" '_cat/shards?h=index,shard,state,ip' 2>/dev/null; }

# elasticsearch_local_cluster_uuid ADDRESS: prints the cluster UUID from the node's local state, which needs no master.
elasticsearch_local_cluster_uuid() { elasticsearch_request "$1" '_cluster/state/version?local=true&filter_path=cluster_uuid' 2>/dev/null; }

elasticsearch_is_member() { elasticsearch_local_cluster_uuid "$1" | grep cluster_uuid | grep -qv _na_; }

elasticsearch_has_initializing_shards() { elasticsearch_shards "$1" | awk -v node="$1" '$3 == "INITIALIZING" && $4 == node' | grep -q .; }

# Before the master allocates shards to a node that has just joined, it fetches the list of shards on that node's disk.
elasticsearch_has_allocated_shards() {
    elasticsearch_request "$1" '_cluster/health?wait_for_events=languid&timeout=3s' 2>/dev/null | grep -qF '"number_of_in_flight_fetch":0,'
}

elasticsearch_node_problem() {
    if ! elasticsearch_local_cluster_uuid "$1" >/dev/null; then
        echo "Elasticsearch does not answer"
    elif ! elasticsearch_master "$1" >/dev/null; then
        echo "the node has not discovered a master"
    elif ! elasticsearch_has_allocated_shards "$1" || elasticsearch_has_initializing_shards "$1"; then
        echo "the node does not have all of its shards $STORE_SYNCING_SUFFIX"
    fi
}

elasticsearch_has_clients() { elasticsearch_master "$(store_setting NODE)" >/dev/null; }

elasticsearch_is_loading_data() { elasticsearch_has_initializing_shards "$(store_setting NODE)"; }

elasticsearch_rejects_login() {
    elasticsearch_request_as app CLIENT_PASSWORD "$(store_setting NODE)" '_cluster/state/version?local=true' -o /dev/null -w '%{http_code}' | grep -qx '40[13]'
}

# elasticsearch_protocol_version JAR SERIES: prints the newest transport version of a series, such as 8.19, that the
# server's JAR knows. Prints nothing if the JAR doesn't record it.
elasticsearch_protocol_version() {
    python3 -c 'import sys, zipfile; print(zipfile.ZipFile(sys.argv[1]).read(sys.argv[2]).decode())' \
        "$1" "transport/upper_bounds/$2.csv" 2>/dev/null | sed -n 's/^[^#]*,//p'
}

# Elastic maintains several series at once, so a higher version may be an earlier release that doesn't know the
# installed one's protocol. Elasticsearch only logs a warning then, when the upgrade can no longer be undone.
elasticsearch_check_upgrade() {
    local installed series archives spoken known
    installed=$(package_version elasticsearch)
    series=${installed%.*}
    [ "${1%.*}" != "$series" ] || return 0
    dpkg --compare-versions "$installed" ge 8.19 || [ "${1%.*}" = 8.19 ] ||
        fail "Cannot upgrade Elasticsearch from $installed to $1, which needs the data of 8.19 or later. First set $(store_version_key) to a version of 8.19."
    eval "$(apt-config shell archives Dir::Cache::archives/d)"
    dpkg-deb --fsys-tarfile "$archives/elasticsearch_$1_"*.deb |
        tar -xO --wildcards '*usr/share/elasticsearch/lib/elasticsearch-[0-9]*.jar' >"$INCOMING/server.jar" || :
    spoken=$(elasticsearch_protocol_version /usr/share/elasticsearch/lib/elasticsearch-[0-9]*.jar "$series")
    known=$(elasticsearch_protocol_version "$INCOMING/server.jar" "$series")
    rm "$INCOMING/server.jar"
    [ -z "$known" ] || [ "${spoken:-0}" -le "$known" ] ||
        fail "Cannot upgrade Elasticsearch from $installed to $1, which was released earlier and doesn't know its protocol. Set $(store_version_key) to a version that was released after $installed."
}

elasticsearch_prepare_startup() {
    store_require_peer_or_bootstrap
    if store_should_bootstrap; then echo FOUNDS=yes >"$ELASTICSEARCH_BOOTSTRAP_ENV"; else rm -f "$ELASTICSEARCH_BOOTSTRAP_ENV"; fi
}

# Runs as the daemon's user, because root would follow symlinks planted in the daemon's folder.
# A stopped node reads the passwords when it starts.
elasticsearch_apply_passwords() {
    systemctl -q is-active elasticsearch || return 0
    systemd-run -q --pipe --wait --collect -p User=elasticsearch -p EnvironmentFile="$STORE_FACTS" -p EnvironmentFile="$STORE_SECRETS" \
        -p EnvironmentFile=-"$STORE_EXTRA_PASSWORDS" "$HERE/elasticsearch-configure.py" passwords </dev/null
}

# Revokes the permission to bootstrap. Otherwise a server whose data was wiped would bootstrap a second cluster.
elasticsearch_apply_cluster_settings() {
    rm -f "$ELASTICSEARCH_BOOTSTRAP_ENV"
    elasticsearch_clear_voting_exclusions
}

elasticsearch_clear_voting_exclusions() {
    elasticsearch_request "$(store_setting NODE)" '_cluster/voting_config_exclusions?wait_for_removal=false' -X DELETE --max-time 40
}

# Checks each shard, not the cluster health: that stays yellow during an upgrade, because a shard on a newer version
# cannot have a replica on an older one. A server outside the cluster is assumed to hold every shard that no peer has.
elasticsearch_removal_blocker() {
    local peer shards
    peer=$(store_setting PEERS | cut -d ' ' -f 1)
    shards=$(elasticsearch_shards "$peer") || {
        echo "    cannot read the shard allocation from $peer"
        return
    }
    echo "$shards" | awk -v node="$(store_setting NODE)" -v in_cluster="$(elasticsearch_has_clients && echo yes)" '
        NF { copies[$1, $2]++; index_of[$1, $2] = $1 }
        $4 == node || in_cluster == "" { on_this_node[$1, $2] }
        $3 ~ /^(STARTED|RELOCATING)$/ && $4 != node { on_peer[$1, $2] }
        END {
            for (shard in copies) {
                if (shard in on_peer || !(shard in on_this_node) || reported[index_of[shard]]++) continue
                if (copies[shard] == 1) exit_status = 2
                print "    " index_of[shard] ": " (copies[shard] == 1 ? "the index has no replica: set its number_of_replicas to 1, or delete it" : \
                    "a shard of this index has no copy on another server: see GET _cluster/allocation/explain")
            }
            exit exit_status
        }
    '
}

# In a two-node cluster this node may be the only voter. Move the vote to the peer, or it would be lost with the disk.
elasticsearch_hand_over_leadership() {
    [ "$(store_setting PEERS | wc -w)" = 1 ] || return 0
    elasticsearch_clear_voting_exclusions
    elasticsearch_request "$(store_setting PEERS)" "_cluster/voting_config_exclusions?node_names=$(store_setting NODE)" -X POST --max-time 40 ||
        fail "Cannot exclude this node from the Elasticsearch voting configuration. Check the other server with: ha-cluster verify"
}

# elasticsearch_is_sole_master: returns 2 if there is no master. It also checks the node count, because a node still
# reports itself as the master until it notices that its peers are gone.
elasticsearch_is_sole_master() {
    elasticsearch_has_clients || return 2
    elasticsearch_request "$(store_setting NODE)" _cluster/health 2>/dev/null | grep -qF '"number_of_nodes":1,'
}

# unsafe-bootstrap gives the cluster a new UUID, so that no former node can rejoin. The tool needs a configuration
# folder. It uses the pushed one, because the daemon's runtime folder is deleted when the daemon stops.
elasticsearch_force_quorum() {
    local output
    elasticsearch_is_member "$(store_setting NODE)" || fail "Cannot promote this server: Elasticsearch is not running here, or never had the data. Nothing was changed."
    if ! wait_for "$STORE_SYNC_SECONDS" elasticsearch_is_sole_master; then
        # A node without a master can hang on shutdown until systemd kills it after 90 s.
        timeout 10 systemctl stop elasticsearch || store_systemctl kill -s KILL || :
        store_systemctl stop
        output=$(echo y | systemd-run -q --pipe --wait --collect -p User=elasticsearch -p UMask=0077 -p PrivateTmp=yes \
            -p BindReadOnlyPaths=/dev/null:/etc/default/elasticsearch -E ES_PATH_CONF=/etc/elasticsearch-ha-cluster \
            /usr/share/elasticsearch/bin/elasticsearch-node unsafe-bootstrap 2>&1) || {
            store_resume_service
            fail "elasticsearch-node unsafe-bootstrap failed: $output"
        }
        store_systemctl start --no-block
        store_wait_until_healthy
    fi
    log "this server is the master now, and holds the only copy of the data until another server joins"
    elasticsearch_warnings | sed -n "s|\($ELASTICSEARCH_SHARD_LOST\).*|\1: backups fail until this is fixed, see docs/recover-a-database.md|p"
}

# Only the master reports the cluster-wide warnings, so that each appears once.
elasticsearch_warnings() {
    store_warn_disk_usage /var/lib/elasticsearch
    [ "$(elasticsearch_master "$(store_setting NODE)" | tr -d ' ')" = "$(store_setting NODE)" ] || return 0
    elasticsearch_shards "$(store_setting NODE)" | awk -v "lost=$ELASTICSEARCH_SHARD_LOST" '
        { copies[$1, $2]++; index_of[$1, $2] = $1; started[$1, $2] += $3 ~ /^(STARTED|RELOCATING)$/ }
        END {
            for (shard in copies) {
                if (started[shard] > 1 || reported[index_of[shard], started[shard]]++) continue
                print "the index " index_of[shard] " " (started[shard] ? "has only one copy of a shard" : lost) " => " \
                    (copies[shard] == 1 ? "set its number_of_replicas to 1" : "see GET _cluster/allocation/explain")
            }
        }
    ' | sort
}
