#!/bin/sh
# size-workers.sh auto|PROCESSESxTHREADS COMMAND…: decides how many workers the application gets, and runs COMMAND with
# that number in HA_WORKERS, and its division in HA_PROCESSES and HA_THREADS. It runs in the application's
# service, so the cgroup limits read here are those of the application.
#
# It records in /run/app-workers:
#   total         the number of workers
#   for-requests  how many of them client requests may occupy; the others are reserved for health checks
#   share-range   the lowest and highest share of database connections that lead to the same result
set -eu

# Workers are added in sets, each with 12 for client requests and one for health checks.
SET_SIZE=13
MIN_SETS=2
SETS_PER_CORE=2
MIB_PER_SET=850
MIB_PER_EXTRA_PROCESS=1536
NO_LIMIT=1000000

# The application's environment may have any PATH.
app_path=$PATH
export PATH=/usr/local/bin:/usr/bin:/bin

# Prints the total memory and each cgroup limit in bytes, one per line ("max" if unlimited). Reads cgroups v1 and v2.
list_memory_limits() {
    local controller group
    awk '$1 == "MemTotal:" { printf "%.0f\n", $2 * 1024 }' /proc/meminfo
    grep -E '^[0-9]+:(memory)?:' /proc/self/cgroup | while IFS=: read -r _ controller group; do
        while :; do
            cat "/sys/fs/cgroup/$controller$group/memory.max" "/sys/fs/cgroup/$controller$group/memory.limit_in_bytes" 2>/dev/null || :
            [ -n "$group" ] || break
            group=${group%/*}
        done
    done
}

print_smallest() { printf '%s\n' "$@" | sort -n | head -n 1; }

lowest_share=0 highest_share=$NO_LIMIT
if [ "$1" = auto ]; then
    cores=$(env -u OMP_NUM_THREADS -u OMP_THREAD_LIMIT nproc)
    mib=$(($(list_memory_limits | grep -v max | sort -n | head -n 1) / 1048576))
    share=$(head -n 1 /etc/app/database-share 2>/dev/null || echo $NO_LIMIT)
    fitting=$(print_smallest $((cores * SETS_PER_CORE)) $((mib / MIB_PER_SET)))
    sets=$(print_smallest "$fitting" $((share / SET_SIZE)))
    if [ "$sets" -gt $MIN_SETS ]; then lowest_share=$((sets * SET_SIZE)); else sets=$MIN_SETS; fi
    [ "$sets" -ge "$fitting" ] || highest_share=$(((sets + 1) * SET_SIZE - 1))
    for_requests=$((sets * (SET_SIZE - 1)))
    # Even if the database allows few workers, an interpreter needs a process for each core that it is to use.
    HA_PROCESSES=$(print_smallest "$cores" $((mib / MIB_PER_EXTRA_PROCESS)) $((sets * SET_SIZE)))
    [ "$HA_PROCESSES" -ge "$sets" ] || HA_PROCESSES=$sets
    HA_THREADS=$((for_requests / HA_PROCESSES + 1))
    HA_WORKERS=$((sets * SET_SIZE))
else
    HA_PROCESSES=${1%x*} HA_THREADS=${1#*x}
    HA_WORKERS=$((HA_PROCESSES * HA_THREADS))
    for_requests=$((HA_WORKERS - (HA_WORKERS > SET_SIZE ? 2 : 1)))
fi
shift

echo $HA_WORKERS >/run/app-workers/total
echo $for_requests >/run/app-workers/for-requests
echo "$lowest_share $highest_share" >/run/app-workers/share-range
[ -n "${HA_HAS_OWN_WORKERS-}" ] || echo "Starting $HA_WORKERS workers, for $for_requests concurrent requests and the health checks"
unset HA_HAS_OWN_WORKERS

[ -z "${HA_SET_WEB_CONCURRENCY-}" ] || export WEB_CONCURRENCY="${WEB_CONCURRENCY:-$HA_PROCESSES}"
export HA_PROCESSES HA_THREADS HA_WORKERS
export PATH="$app_path"
exec "$@"
