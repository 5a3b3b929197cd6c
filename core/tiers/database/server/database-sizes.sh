#!/bin/sh
# Helpers for sizing a database to fit its server. Sourced by each engine's script for that.
set -eu

# In a container, /proc/meminfo shows the host's memory, and the cgroup has the real limit.
sizes_memory_mib() {
    {
        awk '$1 == "MemTotal:" { printf "%.0f\n", $2 * 1024 }' /proc/meminfo
        cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null || :
    } | grep -x '[0-9]*' | sort -n | awk 'NR == 1 { printf "%d\n", $1 / 1048576 }'
}

# sizes_clamp VALUE MINIMUM MAXIMUM
sizes_clamp() { echo $(($1 < $2 ? $2 : $1 > $3 ? $3 : $1)); }
