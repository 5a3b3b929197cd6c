#!/bin/sh
# Runs the load balancers' health checks against the local application. Sourced by role-app-server.sh.
set -eu

APP_HEALTH_CHECKS=/etc/ha-cluster/health                   # one check per line: "http PATH HOST STATUS" or "tcp"
APP_HEALTH_SETTINGS=/etc/ha-cluster/health-settings # health check options; see render/healthChecks.ts
HEALTH_BASELINE_FILE=$STATE/health-baseline                 # lines "PATH HOST": checks that returned 2xx before this change

# app_health_setting KEY DEFAULT: prints a health check setting.
app_health_setting() {
    local value
    value=$(setting $APP_HEALTH_SETTINGS "$1" 2>/dev/null)
    echo "${value:-$2}"
}

# app_list_health_checks: prints one line per health check. Defaults to /healthz, because early versions installed no list.
app_list_health_checks() { cat $APP_HEALTH_CHECKS 2>/dev/null || echo "http /healthz $(app_address) any"; }

# app_run_health_check KIND PATH HOST: sets APP_CHECK_RESULT to the result, and APP_CHECK_SUMMARY to its description.
app_run_health_check() {
    local address port
    address=$(setting "$APP_ENV" LISTEN_ADDRESS)
    [ "$address" != 0.0.0.0 ] || address=127.0.0.1
    port=$(setting "$APP_ENV" LISTEN_PORT)
    if [ "$1" = http ]; then
        APP_CHECK_RESULT=$("$HERE/ask.sh" status "$address" "$port" "$2" "$(app_health_setting TIMEOUT 4)" '' "$3") || :
    else
        APP_CHECK_RESULT=$("$HERE/ask.sh" tcp "$address" "$port" 3)
    fi
    APP_CHECK_SUMMARY="$APP_CHECK_RESULT on http://$address:$port$2${3:+ (Host: $3)}"
}

# app_is_default_health_check PATH HOST: whether this is the default health check, which also accepts 401, 403 and 404.
app_is_default_health_check() {
    [ "$1" = /healthz ] || return 1
    case " $(app_health_setting DEFAULT_CHECK_HOSTS '') " in *" $2 "*) return 0 ;; esac
    return 1
}

# app_is_healthy [BASELINE]: whether all health checks pass. If one fails, APP_CHECK_SUMMARY has the reason.
# With BASELINE, a check listed in that file must not return 4xx; APP_REGRESSED is set if it does.
# APP_CHECK_TIME is the duration of the slowest check, in hundredths of a second.
app_is_healthy() {
    local kind path host expected_status started elapsed
    APP_REGRESSED='' APP_CHECK_TIME=0
    while read -r kind path host expected_status; do
        started=$(uptime_centiseconds)
        app_run_health_check "$kind" "$path" "$host"
        elapsed=$(($(uptime_centiseconds) - started))
        [ "$elapsed" -le "$APP_CHECK_TIME" ] || APP_CHECK_TIME=$elapsed
        case $expected_status/$APP_CHECK_RESULT in
        any/[23]?? | /open | "$APP_CHECK_RESULT/$APP_CHECK_RESULT") ;;
        any/40[134])
            app_is_default_health_check "$path" "$host" || return 1
            if [ $# -gt 0 ] && grep -qsxF "$path $host" "$1"; then
                # shellcheck disable=SC2034 # for role-app-server.sh
                APP_REGRESSED=yes
                APP_CHECK_SUMMARY="$APP_CHECK_SUMMARY, which returned 2xx before this change.
If that is intended, set services.<name>.healthCheck to a path that the application serves."
                return 1
            fi
            ;;
        *) return 1 ;;
        esac
    done <<END
$(app_list_health_checks)
END
}

# app_record_health_baseline: records which /healthz checks return 2xx before a change, to detect regressions. Skips the
# sample application, because the first real release may have no /healthz.
app_record_health_baseline() {
    local kind path host
    rm -f "$HEALTH_BASELINE_FILE"
    if [ ! -e "$APP_ENV" ] || [ "$(readlink "$CURRENT_LINK")" = "$SAMPLE_RELEASE" ] || ! systemctl -q is-active app; then return 0; fi
    app_list_health_checks | while read -r kind path host _; do
        [ "$path" = /healthz ] || continue
        app_run_health_check "$kind" "$path" "$host"
        case $APP_CHECK_RESULT in 2??) echo "$path $host" ;; esac
    done >"$HEALTH_BASELINE_FILE"
}

# app_wait_until_in_rotation: after app_is_healthy, waits until the load balancers have counted `rise` successful checks.
app_wait_until_in_rotation() {
    local centiseconds
    centiseconds=$(($(app_health_setting RISE 2) * ($(app_health_setting INTERVAL 1) * 100 + APP_CHECK_TIME) + 100))
    sleep "$((centiseconds / 100)).$((centiseconds / 10 % 10))"
}

# app_wait_until_out_of_rotation: while connections are refused, waits until the load balancers have counted `fall` failed checks.
app_wait_until_out_of_rotation() { sleep $(($(app_health_setting FALL 2) * $(app_health_setting INTERVAL 1))); }
