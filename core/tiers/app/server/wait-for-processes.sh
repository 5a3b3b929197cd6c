#!/bin/sh
# wait-for-processes.sh [SIGNAL]: sends SIGNAL to the other processes of this systemd service, and waits until they have
# exited. Run as ExecStopPost=, after which systemd kills what is left; see gracefulStop.ts.
set -eu
export PATH=/usr/bin:/bin

group=$(sed -n 's/^[0-9]*:name=systemd:/systemd/p; s/^0:://p' /proc/self/cgroup | head -n 1)

has_other_processes() {
    local pid
    while read -r pid; do [ "$pid" = $$ ] || return 0; done <"/sys/fs/cgroup/$group/cgroup.procs"
    return 1
}

if [ $# -gt 0 ]; then
    while read -r pid; do [ "$pid" = $$ ] || kill -s "$1" "$pid" 2>/dev/null || :; done <"/sys/fs/cgroup/$group/cgroup.procs"
fi
while has_other_processes; do sleep 0.1; done
