#!/bin/sh
# Reads the state of the background workers from systemd, for deployments, metrics and `ha-cluster verify`. Sourced after
# common.sh.
set -eu

WORKER_UNIT_PREFIX=/etc/systemd/system/app-worker- # a worker's unit file is this prefix plus NAME.service
ELECTION_UNIT_PREFIX=/etc/systemd/system/app-election- # likewise, for the unit that elects a singleton worker
ELECTION_MARKER_PREFIX=/run/app-jobs/worker_ # see elect-worker.sh

# The IDs of the messages that systemd logs when a run of a service ends; see `journalctl --list-catalog`.
RUN_FAILED_MESSAGE=d9b373ed55a64feb8242e02dbe79a49c
RUN_SUCCEEDED_MESSAGE=7ad2d189f7e94e70a38c781354912448

list_worker_names() {
    local path
    for path in "$WORKER_UNIT_PREFIX"*.service; do
        [ ! -e "$path" ] || basename "${path#"$WORKER_UNIT_PREFIX"}" .service
    done
}

is_worker_singleton() { [ -e "$ELECTION_UNIT_PREFIX$1.service" ]; }

# Whether this server is meant to run the worker.
is_worker_assigned() { ! is_worker_singleton "$1" || [ -e "$ELECTION_MARKER_PREFIX$1/running" ]; }

# A worker that has exited and waits for its restart doesn't count as stopped.
is_worker_stopped() { case $(unit_property "app-worker-$1" ActiveState) in inactive | failed) ;; *) return 1 ;; esac }

# has_worker_failed NAME COUNT: whether the worker's last COUNT runs all failed, within ten minutes, and the current run
# has not lasted two. NRestarts excludes the runs before a deployment, but also counts those that exit by design.
has_worker_failed() {
    local unit="app-worker-$1.service" age
    [ "$(unit_property "$unit" NRestarts)" -ge "$2" ] || return 1
    age=$(ps -o etimes= -p "$(unit_property "$unit" MainPID)" 2>/dev/null) || age=0
    [ "$age" -lt 120 ] || return 1
    [ "$(journalctl -q -r -n "$2" --since=-10min -o cat --output-fields=MESSAGE_ID _PID=1 "UNIT=$unit" \
        MESSAGE_ID=$RUN_FAILED_MESSAGE MESSAGE_ID=$RUN_SUCCEEDED_MESSAGE | grep -c $RUN_FAILED_MESSAGE)" -eq "$2" ]
}

# print_worker_or_app_crash UNIT: prints the output of the service's last failed run. If that run ended before journald
# read its first line, the lines lack its invocation ID. They are then selected by time, with those of later runs.
print_worker_or_app_crash() {
    local id started
    id=$(journalctl -q -n 1 -o cat --output-fields=INVOCATION_ID _PID=1 "UNIT=$1" MESSAGE_ID=$RUN_FAILED_MESSAGE)
    [ -n "$id" ] || return 0
    if journalctl -q -o cat "_SYSTEMD_INVOCATION_ID=$id" | grep -a ''; then return; fi
    started=$(journalctl -q -o short-unix _PID=1 "INVOCATION_ID=$id" | sed -n '1s/ .*//p')
    journalctl -q -o cat --since="@$started" "_SYSTEMD_UNIT=$1"
}

# Prints "NAME standby|stopped|crashing|running" for each worker.
print_worker_states() {
    local name
    for name in $(list_worker_names); do
        if ! is_worker_assigned "$name"; then
            echo "$name standby"
        elif is_worker_stopped "$name"; then
            echo "$name stopped"
        elif has_worker_failed "$name" 3; then
            echo "$name crashing"
        else
            echo "$name running"
        fi
    done
}
