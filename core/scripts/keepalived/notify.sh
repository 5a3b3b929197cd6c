#!/bin/sh
# For keepalived's notify, of the sync group: notify.sh GROUP|INSTANCE NAME STATE PRIORITY.
#
# Keeps /run/ha-cluster/master (see check-master.sh) and /run/ha-cluster/group-NAME with the state, for whoever asks.
#
# keepalived does not wait for one notify before it starts the next, so they get the lock in any order; before 2.0 they even start
# in any. When two backups take over within a few milliseconds, one yields at once, and its older MASTER must not come last.
# So master is who has VIPs. Between states without them the order decides.
set -eu
umask 022
. "$(dirname "$0")/vips.sh"
RUN=/run/ha-cluster
kind=$1 name=$2 state=$3
group=$RUN/group-$name
last=$RUN/notify-$name # when the notify was started that was kept last
# The last 200: "TIME GROUP STATE". haproxy logs every request, which pushes all else out of the journal.
HISTORY=/var/lib/ha-cluster/failovers

# fits STATE: whether the VIPs are where it says.
fits() { if [ "$1" = MASTER ]; then holds_vip; else lacks_vips; fi; }

# overtaken: whether a later notify was kept, and still holds.
overtaken() {
    local ticks pid
    [ -e "$last" ] && read -r ticks pid <"$last" &&
        { [ "$ticks" -gt "$started" ] || { [ "$ticks" -eq "$started" ] && [ "$pid" -gt $$ ]; }; } &&
        fits "$(cat "$group")"
}

# remember: under the lock. A disk that is full is no reason to fail.
remember() {
    {
        tail -n 199 "$HISTORY" || :
        echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) $name $state"
    } >"$HISTORY.new" && mv "$HISTORY.new" "$HISTORY"
}

leave() {
    logger -t ha-cluster -p daemon.notice "keepalived: $kind $name was $state, which is over"
    exit 0
}

mkdir -p "$RUN"
if [ "$kind" = GROUP ]; then
    # When this process was forked (proc(5), stat, field 22, in ticks), then its pid: together they order the notifies.
    read -r _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ _ started _ </proc/$$/stat
    exec 9>"$RUN/notify.lock"
    # The other instances of the group may only be about to move their VIPs.
    tries=10
    until flock -w 5 9 && fits "$state"; do
        flock -u 9
        tries=$((tries - 1))
        [ $tries -gt 0 ] || leave
        sleep 0.1
    done
    ! overtaken || leave
    echo "$started $$" >"$last"
    case $state in
    MASTER) : >"$RUN/master" ;;
    *) rm -f "$RUN/master" ;;
    esac
    echo "$state" >"$group.new"
    mv "$group.new" "$group"
    remember 2>/dev/null || :
fi
logger -t ha-cluster -p daemon.notice "keepalived: $kind $name is now $state"
