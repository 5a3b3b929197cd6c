#!/bin/sh
# What runs beside the application, and has its release and its settings. Sourced by roles.sh.
set -eu

WORKERS=/etc/systemd/system/app-worker- # and a name, and .service

# workers_gone: stops those whose files this push has removed. Of a unit without a file systemd disables nothing.
workers_gone() {
    local path unit
    grep -s "^$WORKERS" "$INCOMING/paths" | while read -r path; do
        unit=${path##*/}
        if [ -e "$path" ] || [ "${unit##*.}" != service ]; then continue; fi
        systemctl -q stop "$unit" 2>/dev/null || :
        systemctl reset-failed "$unit" 2>/dev/null || :
        rm -f "/etc/systemd/system/multi-user.target.wants/$unit"
        log "$unit: stopped, and gone"
    done
}

# workers_apply: after the application, which has shown that the release is sound.
workers_apply() {
    local path unit
    workers_gone
    for path in "$WORKERS"*.service; do
        [ -e "$path" ] || continue
        unit=${path##*/}
        keep_running_at_boot "${unit%.service}"
        # shellcheck disable=SC2046 # one word per path
        if [ -n "$MOVED" ] || file_changed "$path" "$path.d/environment.conf" "$APP_ENV" $(app_settings_read) || ! systemctl -q is-active "$unit"; then
            worker_restart "$unit"
        fi
    done
}

# worker_restart UNIT: one that ends at once would be started again and again.
worker_restart() {
    local started
    systemctl restart "$1"
    started=$(unit_property "$1" MainPID)
    if wait_for 3 another_one "$1" "$started"; then
        fail "$1 does not go on running:
$(recent_logs "$1")"
    fi
    log "$1: restarted"
}

another_one() { [ "$(unit_property "$1" MainPID)" != "$2" ]; }
