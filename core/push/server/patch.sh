#!/bin/sh
# Updates this server's packages and reboots it. `ha-cluster patch` runs this script on one server at a time.
#
#   patch.sh ROLE look          Prints pending updates and reboot reasons, one per line. Changes only apt's lists.
#   patch.sh ROLE look cached   Does the same without updating apt's lists.
#   patch.sh ROLE run REBOOT    Leaves service, updates, then returns to service directly or by rebooting. REBOOT is
#                               needed, always or never. The script continues if the SSH connection drops.
#   patch.sh ROLE serves        Checks the server's health, and prints the problem if there is one.
#   patch.sh ROLE restarts      Prints what the server must restart for; see required_restart in roles.sh.
#
#   ROLE  load-balancer, database, witness, store, storage, app-server or host; see roles.sh
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"
. "$HERE/updates.sh"

EXIT_CODE_FILE=$RUN/patch-ended # exit code of the last patch run since boot
REBOOT_TOKEN='@REBOOT_TOKEN@'

usage() {
    echo "usage: patch.sh ROLE look|serves|restarts|run needed|always|never" >&2
    exit 2
}

lock_server_and_prepare_dirs() {
    local path
    mkdir -p "$RUN" "$STATE" "${REASON%/*}"
    lock_server
    [ ! -e "$JOURNAL" ] || fail "Cannot patch this server, because its last push was interrupted. Run pulumi up first."
    rm -rf "$INCOMING"
    mkdir -p "$INCOMING/files"
    : >"$APT_LOG"
    [ ! -e "$STATE/owned/secrets" ] || while read -r path; do register_secrets "$path"; done <"$STATE/owned/secrets"
}

# start_services: applies the installed files that are not in effect, like a push without changes, and checks health.
start_services() {
    cancel_leaving_service
    write_running_config_drift "$INCOMING/paths"
    record_pre_push_config_dirs
    update_running_daemons
    require_healthy
}

require_healthy() {
    local problem
    problem=$(call_role_hook health_problem)
    [ -z "$problem" ] || fail "$problem"
}

# Takes this server out of service and stops its daemons, so that they later start with the updated programs and
# libraries.
stop_daemons() {
    OUT_OF_SERVICE=yes # set first: a signal is only handled after the next command has stopped the service
    LOCK_IS_HELD=yes "$HERE/farewell.sh" "$ROLE" || {
        OUT_OF_SERVICE=
        exit 1
    }
    # shellcheck disable=SC2046 # one word per service
    [ -n "$(call_role_hook stops_all_daemons)" ] || systemctl stop $(call_role_hook daemons)
}

return_to_service() {
    run_push_step start_services
    case $STEP_FAILED in
    '') log "$ROLE: back in service" ;;
    "$EXIT_STILL_RUNNING") print_step_error ;;
    *)
        LEFT_UNHEALTHY=yes
        log_push_error "$ROLE: failed to return to service:"
        print_step_error
        ;;
    esac
    OUT_OF_SERVICE=
    [ -z "$LEFT_UNHEALTHY" ]
}

patch_server() {
    local start_time reboot_reasons
    start_time=$(uptime_centiseconds)
    if ! { updates_refresh_apt_lists && updates_write_apt_pins && updates_run_apt upgrade --with-new-pkgs --download-only; }; then fail_with_package_log upgrade; fi
    stop_daemons
    PATCH_FAILED=
    run_push_step install_package_updates
    if [ -n "$STEP_FAILED" ]; then
        PATCH_FAILED=yes
        log_push_error "$ROLE: the updates failed:"
        print_step_error
    else
        log "$ROLE: updated ($(seconds_since "$start_time") s)"
        call_role_hook prepare_restart
    fi
    reboot_reasons=$(updates_reboot_reasons | paste -s -d ';')
    if [ -z "$PATCH_FAILED" ] && { [ "$1" = always ] || { [ "$1" = needed ] && [ -n "$reboot_reasons" ]; }; }; then
        monitoring_wait_for_scrape
        log "$REBOOT_TOKEN: ${reboot_reasons:-requested by the operator}"
        OUT_OF_SERVICE=
        systemctl reboot
        exit 0
    fi
    return_to_service || PATCH_FAILED=yes
    [ -z "$PATCH_FAILED" ]
}

# finish_patch: EXIT trap that returns the server to service, cleans up and records the exit code.
finish_patch() {
    local code=$?
    set +e
    trap '' INT TERM
    if [ -n "$OUT_OF_SERVICE" ]; then
        return_to_service || code=1
    fi
    call_role_hook post_push
    packages_allow_daemon_starts
    rm -rf "$INCOMING" "$REASON"
    echo $code >"$EXIT_CODE_FILE"
    exit $code
}

[ $# -ge 2 ] || usage
# BUNDLE=secrets makes the hooks ignore version pins and keep the installed versions, as in a secrets push.
ROLE=$1 BUNDLE=secrets ROLLING_BACK='' OUT_OF_SERVICE='' RUN_START_TIME=$(uptime_centiseconds)
is_known_role || usage
case $2 in
look)
    updates_print_pending "${3-}"
    exit 0
    ;;
serves)
    require_healthy
    exit 0
    ;;
restarts)
    call_role_hook required_restart
    exit 0
    ;;
run) ;;
*) usage ;;
esac
case ${3-} in needed | always | never) ;; *) usage ;; esac
lock_server_and_prepare_dirs
rm -f "$EXIT_CODE_FILE"
trap finish_patch EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
packages_allow_daemon_starts
patch_server "$3"
