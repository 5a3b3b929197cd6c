#!/bin/sh
# Runs the load balancers' health checks against the local application. Sourced by role-app-server.sh.
set -eu

APP_HEALTH=/etc/ha-cluster/health                   # lines "http PATH HOST STATUS" or "tcp"
APP_HEALTH_SETTINGS=/etc/ha-cluster/health-settings # see renderHealthSettings in render/probes.ts
APP_BASELINE=$STATE/health-baseline                 # lines "PATH HOST": checks that returned 2xx before the change under way

# app_health_setting KEY DEFAULT: during an upgrade from a version without the settings file, the incoming file applies.
app_health_setting() {
    local settings value
    settings=$APP_HEALTH_SETTINGS
    [ -e "$settings" ] || settings=$INCOMING/files$APP_HEALTH_SETTINGS
    value=$(setting "$settings" "$1" 2>/dev/null)
    echo "${value:-$2}"
}

# app_checks: one line per check. Early versions pushed no such file.
app_checks() { cat $APP_HEALTH 2>/dev/null || echo "http /healthz $(app_address) any"; }

# app_run_check KIND PATH HOST: sets APP_HEARD to the result, and APP_SAID to a description of it.
app_run_check() {
    local address port
    address=$(setting "$APP_ENV" LISTEN_ADDRESS)
    [ "$address" != 0.0.0.0 ] || address=127.0.0.1
    port=$(setting "$APP_ENV" LISTEN_PORT)
    if [ "$1" = http ]; then
        APP_HEARD=$("$HERE/ask.sh" status "$address" "$port" "$2" "$(app_health_setting TIMEOUT 4)" '' "$3") || :
    else
        APP_HEARD=$("$HERE/ask.sh" tcp "$address" "$port" 3)
    fi
    APP_SAID="$APP_HEARD on http://$address:$port$2${3:+ (Host: $3)}"
}

# app_is_default_check PATH HOST: whether this check also accepts 401, 403 and 404.
app_is_default_check() {
    [ "$1" = /healthz ] || return 1
    case " $(app_health_setting DEFAULT_CHECK_HOSTS '') " in *" $2 "*) return 0 ;; esac
    return 1
}

# app_answers [BASELINE]: whether the load balancers would send requests here; otherwise APP_SAID has the reason.
# With BASELINE, a check listed in that file must not return 4xx; APP_REGRESSED is set if it does.
# APP_CHECK_TIME is the duration of the slowest check, in hundredths of a second.
app_answers() {
    local kind path host wanted started elapsed
    APP_REGRESSED='' APP_CHECK_TIME=0
    while read -r kind path host wanted; do
        started=$(uptime_centiseconds)
        app_run_check "$kind" "$path" "$host"
        elapsed=$(($(uptime_centiseconds) - started))
        [ "$elapsed" -le "$APP_CHECK_TIME" ] || APP_CHECK_TIME=$elapsed
        case $wanted/$APP_HEARD in
        any/[23]?? | /open | "$APP_HEARD/$APP_HEARD") ;;
        any/40[134])
            app_is_default_check "$path" "$host" || return 1
            if [ $# -gt 0 ] && grep -qsxF "$path $host" "$1"; then
                # shellcheck disable=SC2034 # for role-app-server.sh
                APP_REGRESSED=yes
                APP_SAID="$APP_SAID, which returned 2xx before this change.
If that is intended, set services.<name>.healthCheck to a path that the application serves."
                return 1
            fi
            ;;
        *) return 1 ;;
        esac
    done <<END
$(app_checks)
END
}

# app_record_baseline: call before a change. The sample's /healthz is no baseline for the first real release.
app_record_baseline() {
    local kind path host
    rm -f "$APP_BASELINE"
    if [ ! -e "$APP_ENV" ] || [ "$(readlink "$CURRENT")" = "$SAMPLE" ] || ! systemctl -q is-active app; then return 0; fi
    app_checks | while read -r kind path host _; do
        [ "$path" = /healthz ] || continue
        app_run_check "$kind" "$path" "$host"
        case $APP_HEARD in 2??) echo "$path $host" ;; esac
    done >"$APP_BASELINE"
}

# app_wait_until_up: after app_answers, waits until the load balancers have counted `rise` successful checks.
app_wait_until_up() {
    local hundredths
    hundredths=$(($(app_health_setting RISE 2) * ($(app_health_setting INTERVAL 1) * 100 + APP_CHECK_TIME) + 100))
    sleep "$((hundredths / 100)).$((hundredths / 10 % 10))"
}

# app_wait_until_down: while connections are refused, waits until the load balancers have counted `fall` failed checks.
app_wait_until_down() { sleep $(($(app_health_setting FALL 2) * $(app_health_setting INTERVAL 1))); }
