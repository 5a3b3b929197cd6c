#!/bin/sh
# run-job.sh JOB COMMAND: runs one occurrence of a scheduled job, if this server wins the election for it.
# app-job-JOB.timer starts this script on every server of the group. An occurrence is one scheduled run, identified by
# the Unix time of its minute.
#
# app-agent.pl and `ha-cluster verify` read these files:
#   /run/app-jobs/JOB/claimed              marks this server as a candidate to run the job; removed when this script exits
#   /run/app-jobs/JOB/running              marks the job as running on this server; removed when this script exits
#   /var/lib/ha-cluster/jobs/JOB/started   the last occurrence that this server started
#   /var/lib/ha-cluster/jobs/JOB/finished  the last occurrence that this server finished, and its exit code
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/leaving.sh"
. "$HERE/run-as-app.sh"
. "$HERE/shared-folders.sh"
. "$HERE/job-election.sh"

job=$1 command=$2
occurrence=$(($(date +%s) / 60 * 60))
markers=/run/app-jobs/$job records=$STATE/jobs/$job

# Whether the schedule matches the current minute. A timer also fires late: after a long run, after a pause of the
# server, and when its schedule changes.
is_job_due() {
    sed -n 's/^OnCalendar=//p' "/etc/systemd/system/app-job-$job.timer" |
        TZ=UTC xargs -d '\n' systemd-analyze calendar --base-time=@$((occurrence - 1)) |
        grep -qF "$(date -u -d @$occurrence '+%F %T')"
}

# Whether the application runs with its shared folders, and no deployment or shutdown is in progress.
# shellcheck disable=SC2317 # wait_for calls it
is_server_settled() {
    if [ ! -e "$LEAVING_MARK" ] && flock -sn "$STATE/lock" true && systemctl -q is-active app && ! is_shared_mount_missing; then return 0; fi
    sleep 1
    return 1
}

if ! is_job_due || grep -qsx $occurrence "$records/started"; then
    log "Skipped: the job is not due now, or has already run in this minute. To run its command manually, use ha-cluster exec."
    exit 0
fi
# If this server is deploying or its application is down, give a peer 30 s to take the job. Then join the election anyway.
wait_for 30 is_server_settled || :
win_job_election "$job" $occurrence "$markers/claimed" || exit 0

mkdir -p "$records"
echo $occurrence >"$records/started"
: >"$markers/running"
sync "$records/started"

set --
while read -r property; do set -- "$@" -p "$property"; done <<END
$(sed -n 's/^PROPERTY=//p' $JOB_SETTINGS)
END
started=$(uptime_centiseconds) status=0
# The outer shell converts death by SIGTERM to an exit code, because systemd would report it as success.
# shellcheck disable=SC2016 # expanded by that shell
app_systemd_run /srv/app/current --unit="app-job-$job.run.service" --description="Scheduled job $job" \
    -p BindsTo="app-job-$job.service" -p SyslogIdentifier="app-job-$job" "$@" \
    "$APP_EXEC" /bin/sh -c 'trap : TERM; /bin/sh -c "$$1"; exit' sh "$(printf '%s' "$command" | sed 's/\$/$$/g')" || status=$?
echo "$occurrence $status" >"$records/finished"
log "Finished with exit code $status after $(seconds_since "$started") s."
exit $status
