#!/bin/sh
# Exports the backup status as metrics. Sourced by write-metrics.sh.
set -eu

read_backup_status() { printf '%s\n' "$BACKUP_STATUS" | sed -En "s/^($1) //p" | tail -n 1; }

# Describes a gap that is still open, or that has closed within the last hour.
describe_recovery_gap() {
    local since gap
    since=$(read_backup_status gap-since) gap=$(read_backup_status gaps) gap=${gap##* }
    if [ -n "$since" ]; then
        date -d "@$since" '+nothing after %F %R UTC can be restored'
    elif [ -n "$gap" ] && [ "${gap#*-}" -gt $((NOW - 3600)) ]; then
        echo "nothing from $(date -d "@${gap%-*}" '+%F %R') to $(date -d "@${gap#*-}" '+%F %R') UTC can be restored"
    fi
}

print_backup_slow_metrics() {
    local engine problem key value name
    [ -e /etc/ha-cluster/backup ] || return 0
    engine=$(setting /etc/ha-cluster/backup ENGINE)
    [ "$ROLE" != database ] || engine=database
    BACKUP_STATUS=$(timeout -k 5 120 "$HERE/backup.sh" look 2>/dev/null) || BACKUP_STATUS='trouble "backup.sh look" failed or timed out'
    problem=$(read_backup_status 'failed|trouble')
    print_metric backup_failing "${problem:+1}" "name=\"$engine\""
    print_problem backup "$engine" "$problem"
    problem=$(read_backup_status damaged)
    print_metric backup_repository_damaged "${problem:+1}" "name=\"$engine\""
    print_problem repository "$engine" "$problem"
    problem=$(describe_recovery_gap)
    print_metric recovery_gap "${problem:+1}" "name=\"$engine\""
    print_problem gap "$engine" "$problem"
    printf '%s\n' "$BACKUP_STATUS" | while read -r key value; do
        name=$engine
        case $key in *-*) name="$engine ${key#*-}" ;; esac
        case $key in
        newest*) print_metric backup_due_timestamp_seconds $((value + 3600 * $(read_backup_status hours))) "name=\"$name\"" ;;
        log) print_metric backup_due_timestamp_seconds $((value + 3600)) 'name="the transaction log"' ;;
        tested*)
            problem=$(read_backup_status "test-failed${key#tested}")
            print_metric test_restore_passed_timestamp_seconds "$value" "name=\"$name\""
            print_metric test_restore_failed_timestamp_seconds "${problem%% *}" "name=\"$name\""
            print_problem test-restore "$name" "${problem#* }"
            ;;
        esac
    done
}
