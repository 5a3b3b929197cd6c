#!/bin/sh
# app-processes.sh LEAST PER_CORE MIB REQUESTS: prints how many processes this machine has room for, of which each may need MIB. It divides
# REQUESTS, which load balancers count on. An application's service asks at its start: so the cgroups are those that limit it.
set -eu

# The customer's variables come along, and nproc(1) believes these.
unset OMP_NUM_THREADS OMP_THREAD_LIMIT
export PATH=/usr/local/bin:/usr/bin:/bin

# memory_limits: in bytes, one a line; "max" where a cgroup has none. cgroups(7), both versions.
memory_limits() {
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

memory=$(memory_limits | grep -v max | sort -n | head -n 1)
count=$(($(nproc) * $2))
while [ "$count" -gt "$1" ] && [ $((count * $3 * 1048576 > memory || $4 % count)) -ne 0 ]; do count=$((count - 1)); done
echo $((count > $1 ? count : $1))
