#!/bin/sh
# Exports an application server's queue, jobs and workers as metrics. Sourced by write-metrics.sh.
set -eu

. "$HERE/worker-state.sh"

print_queue() {
    print_metric queued_requests "$("$HERE/ask.sh" unix "$(setting "$SETTINGS" PROXY_SOCKET)" 'show stat' 3 2>/dev/null |
        awk -F , '$1 == "workers" && $2 == "BACKEND" { print $3 }')"
}

# Exports the records of run-job.sh.
print_jobs() {
    local timer job labels started ended code running since due placeholder
    # No job runs before the first release, which removes this file and so updates its folder; see placeholder.sh.
    placeholder=/etc/systemd/system/app-job-.service.d/placeholder-job.conf
    [ ! -e $placeholder ] || return 0
    for timer in /etc/systemd/system/app-job-*.timer; do
        [ -e "$timer" ] || continue
        job=${timer#*/app-job-} job=${job%.timer} started=0 ended=0 code=0 running=0
        labels="group=\"$(setting "$SETTINGS" GROUP)\",name=\"$job\""
        [ ! -s "$STATE/jobs/$job/started" ] || read -r started <"$STATE/jobs/$job/started"
        [ ! -e "/run/app-jobs/$job/claimed" ] || running=1
        [ ! -s "$STATE/jobs/$job/finished" ] || read -r ended code <"$STATE/jobs/$job/finished"
        if [ $running = 0 ] && [ "$started" -gt "$ended" ]; then ended=$started code=interrupted; fi
        print_metric job_running $running "$labels"
        print_metric job_ended_timestamp_seconds "$ended" "$labels"
        print_metric job_failed_timestamp_seconds "$([ "$code" = 0 ] || echo "$ended")" "$labels"
        [ "$code" = 0 ] || print_problem job "$job" "exit status $code"
        # Look back one day at most, which is how long the rules remember the runs on other servers.
        since=$(printf '%s\n' "$started" "$(stat -c %Y "$timer" "${placeholder%/*}" 2>/dev/null)" $((NOW - 86400)) | sort -n | tail -n 1)
        due=$(sed -n 's/^OnCalendar=//p' "$timer" | xargs -d '\n' systemd-analyze calendar --base-time="@$since" |
            sed -n 's/^ *Next elapse: \(.* UTC\)/\1/p' | date -f - +%s | sort -n | head -n 1)
        print_metric job_due_timestamp_seconds "$due" "$labels"
    done
}

print_workers() {
    local name status labels
    print_worker_states | while read -r name status; do
        labels="group=\"$(setting "$SETTINGS" GROUP)\",name=\"$name\""
        print_metric worker_started "$(case $status in running | crashing) echo 1 ;; esac)" "$labels"
        print_metric worker_crashing "$([ "$status" != crashing ] || echo 1)" "$labels"
    done
}

print_app_health_metrics() {
    print_queue
    print_jobs
    print_workers
}
