#!/bin/sh
# Manages the background workers, which share the application's release and environment. Sourced by role-app-server.sh.
set -eu

. "$HERE/worker-state.sh"

# The workers that were failing before this change. Any other that fails undoes the change, unless the file is absent.
WORKER_BASELINE_FILE=$STATE/worker-baseline
# systemd counts an exit when it restarts the worker, 2 s later.
WORKER_WATCH_SECONDS=12
BUSY_WORKER_WATCH_SECONDS=32

# Stops the workers and elections whose unit files this push removed. Deletes their boot symlinks directly, because
# systemd cannot disable a unit that has no file. Call it before systemd reloads the units, and forgets how to stop them
# gracefully.
workers_stop_removed() {
    local path unit
    grep -s -e "^$WORKER_UNIT_PREFIX" -e "^$ELECTION_UNIT_PREFIX" "$INCOMING/paths" | while read -r path; do
        unit=${path##*/}
        if [ -e "$path" ] || [ "${unit##*.}" != service ]; then continue; fi
        systemctl -q stop "$unit" 2>/dev/null || :
        systemctl reset-failed "$unit" 2>/dev/null || :
        rm -f "/etc/systemd/system/multi-user.target.wants/$unit"
        log "$unit: stopped and removed"
    done
}

# workers_record_baseline RELEASE: call it before a change, with the release that is about to run. A first release may
# still lack its data, and a rollback must never be blocked, so neither gets a baseline.
workers_record_baseline() {
    local name
    rm -f "$WORKER_BASELINE_FILE"
    case $(readlink "$CURRENT_LINK") in
    "" | "$SAMPLE_RELEASE") return 0 ;;
    "$1") ;;
    *) ! grep -qsxF -e "$1" "$SERVED_RELEASES_FILE" "$PREVIOUS_RELEASE_FILE" || return 0 ;;
    esac
    for name in $(list_worker_names); do
        ! has_worker_failed "$name" 1 || echo "$name"
    done >"$WORKER_BASELINE_FILE"
}

workers_list_unapplied_units() {
    local name
    for name in $(list_worker_names); do
        if is_worker_singleton "$name"; then
            is_unit_running_and_enabled "app-election-$name" || echo "$ELECTION_UNIT_PREFIX$name.service"
        else
            systemctl -q is-enabled "app-worker-$name" || echo "$WORKER_UNIT_PREFIX$name.service"
        fi
        if is_worker_assigned "$name" && is_worker_stopped "$name"; then echo "$WORKER_UNIT_PREFIX$name.service"; fi
    done
}

# Starts or restarts workers as needed. Call it after the application has passed its health check with the release.
update_background_workers() {
    local name outdated='' electing='' elected=''
    for name in $(list_worker_names); do
        if is_worker_singleton "$name"; then
            rm -f "/etc/systemd/system/multi-user.target.wants/app-worker-$name.service"
            keep_running_at_boot "app-election-$name"
            if ! systemctl -q is-active "app-election-$name"; then
                systemctl stop "app-worker-$name" # it may have been an ordinary worker until now
                systemctl start "app-election-$name"
                electing="$electing $name"
                continue
            fi
        else
            keep_running_at_boot "app-worker-$name"
        fi
        if is_worker_assigned "$name" && is_worker_outdated "$name"; then outdated="$outdated $name"; fi
    done
    # shellcheck disable=SC2086 # one word per name
    [ -z "$outdated" ] || restart_workers $outdated
    for name in $electing; do
        wait_for 60 is_worker_election_decided "$name" || :
        ! is_worker_assigned "$name" || elected="$elected $name"
    done
    # shellcheck disable=SC2086
    [ -z "$outdated$elected" ] || watch_started_workers $outdated $elected
}

is_worker_outdated() {
    local path="$WORKER_UNIT_PREFIX$1.service"
    # shellcheck disable=SC2046 # one word per path
    [ -n "$RELEASE_SWITCHED" ] || is_worker_stopped "$1" ||
        file_changed "$path" "$path.d/environment.conf" '/etc/app/*.ini' '/etc/app/*.json' "$APP_ENV" "$APP_PACKAGES_FILE" $(app_startup_env_files)
}

is_worker_election_decided() { is_worker_assigned "$1" || [ -e "$ELECTION_MARKER_PREFIX$1/standby" ]; }

restart_workers() {
    # shellcheck disable=SC2046 # one word per unit
    set -- $(printf 'app-worker-%s.service ' "$@")
    systemctl stop "$@"
    systemctl reset-failed "$@" 2>/dev/null || : # resets NRestarts
    systemctl start "$@"
}

# watch_started_workers NAME…: reports the workers that fail soon after their start. A large application needs a while to
# reach the line that fails, so the watch is extended while a worker is busy.
watch_started_workers() {
    local name started seconds=0 limit=$WORKER_WATCH_SECONDS watched="$*" healthy
    started=$(uptime_centiseconds)
    while [ -n "$watched" ] && [ $seconds -lt $limit ] && [ $seconds -lt $BUSY_WORKER_WATCH_SECONDS ]; do
        sleep 1
        healthy='' seconds=$((($(uptime_centiseconds) - started) / 100))
        for name in $watched; do
            if has_worker_failed "$name" 1; then report_worker_failure "$name"; else healthy="$healthy $name"; fi
            if [ $limit -lt $((seconds + 5)) ] && is_worker_busy "$name"; then limit=$((seconds + 5)); fi
        done
        watched=$healthy
    done
    for name in $watched; do log "worker $name: started"; done
}

# Whether one of the worker's processes is using, or waiting for, the CPU or the disk.
# shellcheck disable=SC2009 # pgrep can't match a part of a cgroup's path
is_worker_busy() { ps -ww -e -o stat=,cgroup= | grep "^[RD].*/app-worker-$1\.service" >/dev/null; }

report_worker_failure() {
    local output
    output=$(print_worker_or_app_crash "app-worker-$1.service" | summarize_app_output)
    if [ -e "$WORKER_BASELINE_FILE" ] && ! grep -qxF -e "$1" "$WORKER_BASELINE_FILE"; then
        fail "worker $1 failed after it started. Its output:
${output:-    (none)}"
    fi
    log "warning: worker $1 fails with $(readlink "$CURRENT_LINK")$(printf %s "$output" | sed -n '$s/^ *\(.*\)/ (\1)/p'). To find the cause, run: ha-cluster logs"
}

# Stops this server's singleton workers, so that a peer takes them over at once.
workers_stop_elections() { systemctl stop 'app-election-*'; }

workers_start_elections() {
    local name
    for name in $(list_worker_names); do ! is_worker_singleton "$name" || systemctl start "app-election-$name"; done
}
