#!/bin/sh
# Manages the timers of the scheduled jobs; see run-job.sh. Sourced by role-app-server.sh.
set -eu

JOB_UNIT_PREFIX=/etc/systemd/system/app-job- # a job's unit files are this prefix plus NAME.timer and NAME.service

# Applies changed timers, and starts stopped ones. A run in progress continues, unless its job was removed.
jobs_update_timers() {
    local job
    { cat "$INCOMING/paths" && jobs_list_stopped_timers; } | sed -n "s|^$JOB_UNIT_PREFIX\(.*\)\.timer\$|\1|p" | sort -u | while read -r job; do
        update_running_unit "app-job-$job.timer"
        [ ! -e "$JOB_UNIT_PREFIX$job.timer" ] || continue
        systemctl stop "app-job-$job.service" 2>/dev/null || :
        systemctl reset-failed "app-job-$job.*" 2>/dev/null || :
        rm -rf "$STATE/jobs/$job"
        log "job $job: stopped and removed"
    done
}

jobs_list_stopped_timers() {
    local path
    for path in "$JOB_UNIT_PREFIX"*.timer; do
        if [ -e "$path" ] && ! is_unit_running_and_enabled "${path##*/}"; then echo "$path"; fi
    done
}

# Gives running jobs time to finish before the server stops.
jobs_wait_until_finished() {
    wait_for "$DRAIN_SECONDS" are_jobs_finished || log "a scheduled job is still running after $DRAIN_SECONDS s; a shutdown will interrupt it"
}

are_jobs_finished() { ! ls /run/app-jobs/*/running >/dev/null 2>&1; }
