#!/bin/sh
# The notify script of keepalived's sync group: notify.sh GROUP|INSTANCE NAME STATE PRIORITY.
#
# Records the VRRP state in /run/ha-cluster/group-NAME, and maintains /run/ha-cluster/master, which raises the
# VRRP priority so that the VIPs do not fail back.
#
# keepalived runs notify scripts concurrently, so they get the lock in any order. Before 2.0 they even start in any
# order. When two backups take over within milliseconds, one yields at once, and its outdated MASTER state must not be
# recorded last. So MASTER is recorded only while this server holds a VIP. Among the other states, the latest wins.
set -eu
umask 022
. "$(dirname "$0")/vips.sh"
RUN=/run/ha-cluster
kind=$1 name=$2 state=$3
group=$RUN/group-$name
last_notify_file=$RUN/notify-$name # the start time and PID of the last recorded notification
# The last 200 state changes, as "TIME GROUP STATE". The journal loses them quickly, because HAProxy logs every request.
HISTORY=/var/lib/ha-cluster/failovers

# state_matches_vips STATE: MASTER requires that this server holds a VIP, and any other state that it holds none.
state_matches_vips() { if [ "$1" = MASTER ]; then holds_any_vip; else holds_no_vip; fi; }

# Succeeds if a later notification was already recorded, and its state still matches the VIPs.
is_notification_superseded() {
    local ticks pid
    [ -e "$last_notify_file" ] && read -r ticks pid <"$last_notify_file" &&
        { [ "$ticks" -gt "$started" ] || { [ "$ticks" -eq "$started" ] && [ "$pid" -gt $$ ]; }; } &&
        state_matches_vips "$(cat "$group")"
}

# Appends the VRRP state change to HISTORY. The caller must hold the lock, and ignores errors such as a full disk.
append_failover_history() {
    {
        tail -n 199 "$HISTORY" || :
        echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) $name $state"
    } >"$HISTORY.new" && mv "$HISTORY.new" "$HISTORY"
}

# Marks an unplanned takeover for write-metrics.sh. Before a planned one, the old master announces that it drains.
record_failover() {
    [ "$state" = MASTER ] && [ -d /run/ha-cluster-metrics ] || return 0
    flock -u 9
    nft list set inet ha_cluster_relay draining | grep -q elements || touch /run/ha-cluster-metrics/failover
}

exit_as_outdated() {
    logger -t ha-cluster -p daemon.notice "keepalived: ignoring the outdated state $state of $kind $name"
    exit 0
}

mkdir -p "$RUN"
if [ "$kind" = GROUP ]; then
    # Notifications are ordered by process start time (field 22 of stat in proc(5), in ticks), then by PID.
    read -r _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ started _ </proc/$$/stat
    exec 9>"$RUN/notify.lock"
    # Retry, because the sync group's other VRRP instances may not have moved their VIPs yet.
    tries=10
    until flock -w 5 9 && state_matches_vips "$state"; do
        flock -u 9
        tries=$((tries - 1))
        [ $tries -gt 0 ] || exit_as_outdated
        sleep 0.1
    done
    ! is_notification_superseded || exit_as_outdated
    echo "$started $$" >"$last_notify_file"
    case $state in
    MASTER) echo 1 >"$RUN/master" && rm -f "$RUN/draining-standby" ;;
    *) rm -f "$RUN/master" ;;
    esac
    echo "$state" >"$group.new"
    mv "$group.new" "$group"
    append_failover_history 2>/dev/null || :
    record_failover 2>/dev/null || :
fi
logger -t ha-cluster -p daemon.notice "keepalived: $kind $name is now $state"
