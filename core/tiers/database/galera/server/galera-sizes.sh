#!/bin/sh
# Sizes MariaDB for this server's memory and disk. Runs before each start of MariaDB, so a resized server adapts.
#
#   galera-sizes.sh write    writes the option files, and prints the names of the dynamic options if any has changed
#   galera-sizes.sh pending  prints the change that waits for a restart, if there is one
#   galera-sizes.sh memory   prints the server's memory in MiB
set -eu

. "${0%/*}/common.sh"
. "${0%/*}/database-sizes.sh"
. "${0%/*}/database-peer-tls.sh"

# MariaDB reads this file first, so database.settings and the operator's own option files override it.
SIZES_FILE=/etc/mysql/conf.d/00-ha-cluster-sizes.cnf
GALERA_CONFIG=/etc/mysql/mariadb.conf.d/60-ha-cluster.cnf
# MariaDB reads this file right after GALERA_CONFIG, which can't have the size because changing it restarts MariaDB.
CACHE_SIZE_FILE=/etc/mysql/mariadb.conf.d/60-ha-cluster_cache.cnf
DATA_DIR=/var/lib/mysql
MIN_CONNECTIONS='@MIN_CONNECTIONS@'

# disk_mib size|avail
disk_mib() { df -BM --output="$1" $DATA_DIR | tr -cd 0-9; }

print_sizes() {
    local memory pool redo_log
    memory=$(sizes_memory_mib)
    # The remaining memory is for connections, state transfers, backups and test restores.
    pool=$(sizes_clamp $(((memory - 1024) * 5 / 8 / 128 * 128)) 128 "$memory")
    redo_log=$(sizes_clamp $((pool / 8)) 96 "$(sizes_clamp $(($(disk_mib size) / 20)) 96 4096)")
    # Resizing the redo log writes a second file, which must not fill the disk.
    if [ "$(disk_mib avail)" -lt $((redo_log * 2)) ] && [ -s $DATA_DIR/ib_logfile0 ]; then
        redo_log=$(($(stat -c %s $DATA_DIR/ib_logfile0) / 1048576))
    fi
    cat <<END
# Generated at each start of MariaDB. Override these values with database.settings.
[mysqld]
innodb_buffer_pool_size = ${pool}M
innodb_log_file_size = ${redo_log}M
max_connections = $(sizes_clamp $((memory / 8)) $MIN_CONNECTIONS 4000)
END
    # Without the service that empties it, the log would grow forever.
    [ -e /etc/systemd/system/galera-slow-queries.service ] || { echo 'slow_query_log = OFF' && return; }
    printf '%s\n' 'long_query_time = 1' "slow_query_log_file = $DATA_DIR/ha-cluster-slow.log" 'slow_query_log = ON'
}

# write_option_file PATH TEXT
write_option_file() {
    umask 022
    echo "$2" >"$1.new"
    sync "$1.new"
    mv "$1.new" "$1"
}

write_sizes() {
    local sizes
    sizes=$(print_sizes)
    [ "$sizes" != "$(cat $SIZES_FILE 2>/dev/null)" ] || return 0
    write_option_file $SIZES_FILE "$sizes"
    sed -n 's/ = .*//p' $SIZES_FILE
}

current_cache_mib() { echo $(($(stat -c %s $DATA_DIR/galera.cache 2>/dev/null || echo 0) / 1048576)); }

# Galera scans the whole write-set cache after a crash, so a larger one would delay the recovery.
choose_cache_mib() {
    local wanted current
    wanted=$(my_print_defaults ha-cluster | sed -n 's/^--write_set_cache=//p' | tail -n 1)
    [ -n "$wanted" ] || wanted=$(sizes_clamp $(($(disk_mib size) / 20 / 128 * 128)) 128 2048)
    current=$(current_cache_mib)
    # The file is allocated at once, which must not fill the disk.
    [ $((wanted - current)) -le $(($(disk_mib avail) / 2)) ] || wanted=$(sizes_clamp "$current" 128 "$wanted")
    echo "$wanted"
}

write_cache_size() {
    local options
    # The file repeats the other provider options, so an outdated copy must not survive a failure.
    rm -f $CACHE_SIZE_FILE
    options=$(sed -n "s/^\(wsrep_provider_options = .*\)\"\$/\1;gcache.size=$(choose_cache_mib)M\"/p" $GALERA_CONFIG)
    write_option_file $CACHE_SIZE_FILE "[galera]
$(echo "$options" | adapt_to_peer_tls_stage)"
}

# The joining node chooses the state transfer method, and only rsync works with a donor that runs without TLS.
adapt_to_peer_tls_stage() {
    has_peer_tls_files /etc/ha-cluster/galera || { cat && return; }
    case $(peer_tls_read_stage) in
    none) sed 's/;socket\.ssl[^;]*//g; a wsrep_sst_method = rsync' ;;
    offered) sed 's/;socket\.ssl=yes/&;socket.dynamic=true/; a wsrep_sst_method = rsync' ;;
    used) cat ;;
    esac
}

# Prints nothing if the operator's own option file replaces the provider options.
print_pending_cache_size() {
    local wanted current
    [ -e $CACHE_SIZE_FILE ] && my_print_defaults --mysqld | grep '^--wsrep.provider.options=' | tail -n 1 |
        grep -qF "$(sed -n 's/^wsrep_provider_options = "\(.*\)"/\1/p' $CACHE_SIZE_FILE)" || return 0
    wanted=$(choose_cache_mib) current=$(current_cache_mib)
    [ "$wanted" = "$current" ] || echo "the write-set cache changes from $current to $wanted MiB"
}

case $1 in
write)
    write_cache_size
    write_sizes
    ;;
pending) print_pending_cache_size ;;
memory) sizes_memory_mib ;;
esac
