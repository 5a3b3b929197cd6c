#!/bin/sh
# Waits until this script is the only process of its systemd service. Run as ExecStopPost=; see gracefulStop.ts.
set -eu
export PATH=/usr/bin:/bin

group=$(sed -n 's/^[0-9]*:name=systemd:/systemd/p; s/^0:://p' /proc/self/cgroup | head -n 1)

has_other_processes() {
    local pid
    while read -r pid; do [ "$pid" = $$ ] || return 0; done <"/sys/fs/cgroup/$group/cgroup.procs"
    return 1
}

while has_other_processes; do sleep 0.1; done
