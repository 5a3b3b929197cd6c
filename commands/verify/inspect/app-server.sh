#!/bin/sh
# Adds the state of an application server's pages, workers, scheduled jobs and NFS mount to the output of inspect.sh.
# NFS_MOUNT_POINT is empty if the server has no shared folders.
set -eu

# Prints the latest runs of the scheduled jobs on this server, one per line. The fields are the job's name, the
# scheduled time in Unix seconds, and the exit code or the word "interrupted".
print_job_runs() {
    local records job started
    for records in "$STATE"/jobs/*; do
        [ -s "$records/started" ] || continue
        job=${records##*/} started=$(cat "$records/started")
        [ -e "/run/app-jobs/$job/claimed" ] || grep -qs "^$started " "$records/finished" || echo "$job $started interrupted"
        [ ! -e "$records/finished" ] || sed "s/^/$job /" "$records/finished"
    done
}

# Prints each ADDRESS:PORT that job elections need and that does not respond.
print_unreachable_job_endpoints() {
    # shellcheck disable=SC2016 # expanded by the inner shell
    HERE=/opt/ha-cluster timeout 10 sh -c '. $HERE/common.sh && . $HERE/job-election.sh && job_list_unreachable_endpoints' </dev/null 2>/dev/null || :
}

print_role_sections() {
    if [ -z "$STATUS_ONLY" ] && [ -e /etc/ha-cluster/pages ] && [ "$(readlink /srv/app/current)" != releases/sample ]; then
        echo @pages
        # In 0.3.0, the script has another extension.
        timeout 25 /opt/ha-cluster/request-pages.* "$(sed -n 's/^LISTEN_ADDRESS=//p' /etc/ha-cluster/app.env)" \
            "$(sed -n 's/^LISTEN_PORT=//p' /etc/ha-cluster/app.env)" </etc/ha-cluster/pages 2>/dev/null || :
    fi
    if [ -z "$STATUS_ONLY" ] && [ -e /etc/ha-cluster/job-settings ]; then
        echo @job-runs
        print_job_runs
        echo @job-unreachable
        print_unreachable_job_endpoints
    fi
    echo @workers
    # shellcheck disable=SC2016 # expanded by the inner shell
    HERE=/opt/ha-cluster timeout 10 sh -c '. $HERE/common.sh && . $HERE/worker-state.sh && print_worker_states' </dev/null 2>/dev/null || :
    [ -n "$NFS_MOUNT_POINT" ] || return 0
    echo @nfs
    # A request to an unreachable hard mount blocks until it is killed, and must not keep the SSH session's streams open.
    if ! grep -qF " $NFS_MOUNT_POINT nfs" /proc/mounts; then
        echo missing
    elif timeout -s KILL 15 stat --file-system "$NFS_MOUNT_POINT" </dev/null >/dev/null 2>&1; then
        echo mounted
    else
        echo unresponsive
    fi
}
