#!/bin/sh
# The backup hooks for Elasticsearch. Sourced by backup.sh.
set -eu

. "$HERE/backup-store.sh"

# shellcheck disable=SC2034 # used by backup.sh
OMITTED_MESSAGE='the backup omits these indices, which are closed or lack a complete _source'

# The live node rejects writes when free disk space falls below 5% or 100 GB, whichever is less. Reserve that too.
RESERVED_DISK_KIB=$(df -Pk /var/lib | awk -v spare="$RESERVED_DISK_KIB" 'NR == 2 { printf "%d\n", spare + ($2 < 2^31 ? $2 : 2^31) / 20 }')

dump_file_name() { echo elasticsearch.ndjson; }

store_backup_start_scratch_instance() {
    mkdir "$SCRATCH/config" "$SCRATCH/tmp" "$SCRATCH/logs"
    cp /etc/elasticsearch-ha-cluster/log4j2.properties "$SCRATCH/config"
    # Elasticsearch exits if the hostname does not resolve.
    echo "127.0.0.1 localhost $(uname -n)" >"$SCRATCH/hosts"
    printf '%s\n' -Xms512m -Xmx512m -XX:+UseG1GC "-Djava.io.tmpdir=$SCRATCH/tmp" >"$SCRATCH/config/jvm.options"
    cat >"$SCRATCH/config/elasticsearch.yml" <<END
discovery.type: single-node
path: { data: $SCRATCH/data, logs: $SCRATCH/logs }
node.store.allow_mmap: false
cluster.routing.allocation.disk.threshold_enabled: false
cluster.max_shards_per_node: 3000
xpack.ml.enabled: false
xpack.security.enabled: false
END
    chown -R elasticsearch "$SCRATCH"
    restore_launch_scratch_instance elasticsearch -p LimitNOFILE=65535 -p PrivateTmp=yes -p "BindReadOnlyPaths=/dev/null:/etc/default/elasticsearch $SCRATCH/hosts:/etc/hosts" \
        -E "ES_PATH_CONF=$SCRATCH/config" -E "ES_TMPDIR=$SCRATCH/tmp" /usr/share/elasticsearch/bin/elasticsearch && wait_for 600 is_store_scratch_instance_ready
}
