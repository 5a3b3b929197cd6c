#!/bin/sh
# app-processes.sh MINIMUM PER_CORE MIB REQUESTS: prints how many application processes fit this server's cores and
# memory, at MIB per process. The count is a divisor of REQUESTS, the concurrency that the load balancers assume.
# The application's service runs this at startup, so the cgroup limits read here are those of the application.
set -eu

# The application's environment is inherited, and these variables would override the result of nproc(1).
unset OMP_NUM_THREADS OMP_THREAD_LIMIT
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

memory=$(list_memory_limits | grep -v max | sort -n | head -n 1)
count=$(($(nproc) * $2))
while [ "$count" -gt "$1" ] && [ $((count * $3 * 1048576 > memory || $4 % count)) -ne 0 ]; do count=$((count - 1)); done
echo $((count > $1 ? count : $1))
