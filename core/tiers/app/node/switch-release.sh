#!/bin/sh
# switch-release.sh RELEASE  Drains the application and restarts it with /srv/app/releases/RELEASE. If that release does
#                            not load or fails its health check, rolls back and exits with status 1.
# switch-release.sh --list   Prints "runs PATH" (current release), "previous PATH", "file PATH" (the stack file's
#                            release), and "has NAME" for each installed release, newest first.
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
# shellcheck source=role-app-server.sh # sourced through roles.sh
. "$HERE/roles.sh"

# start_linked_release IS_ROLLBACK: restarts the application. An unhealthy release gets no traffic, except in a
# rollback (non-empty argument), where there is no other release to fall back to.
# shellcheck disable=SC2317 # run_push_step calls it
start_linked_release() {
    local is_healthy
    app_check_release
    app_restart
    [ -z "$1" ] || rm -f "$HEALTH_BASELINE_FILE"
    is_healthy=yes
    app_wait_until_healthy || is_healthy=
    if [ -n "$is_healthy$1" ]; then leaving_accept_connections; fi
    [ -n "$is_healthy" ] || fail "the application fails its health check: $APP_CHECK_SUMMARY
$(app_failure_logs)"
    # The next server may only be drained after load balancers send requests here again.
    [ -n "$1" ] || app_wait_until_in_rotation
}

# A failing background worker is reported but does not undo the release switch: the stack file may define workers for a
# newer release.
restart_all_workers() {
    local path
    for path in "$WORKER_UNIT_PREFIX"*.service; do
        [ -e "$path" ] || continue
        run_push_step worker_restart "${path##*/}"
        if [ -n "$STEP_FAILED" ]; then
            log_push_error "a worker fails with $(readlink "$CURRENT_LINK"):"
            print_step_error
        fi
    done
}

# Rolls back an unfinished release switch and removes temporary files. Runs on every exit except SIGKILL.
# shellcheck disable=SC2317 # trap calls it
clean_up_release_switch() {
    local code=$?
    set +e
    trap '' INT TERM
    if [ -n "$SWITCH_IN_PROGRESS" ]; then
        link_release "$previous_release"
        run_push_step start_linked_release BACK
    fi
    rm -rf "$INCOMING" "$HEALTH_BASELINE_FILE"
    exit "$code"
}

list_releases() {
    echo "runs $(readlink "$CURRENT_LINK")"
    [ ! -e "$PREVIOUS_RELEASE_FILE" ] || echo "previous $(cat "$PREVIOUS_RELEASE_FILE")"
    [ ! -e $RELEASE_FILE ] || echo "file $(cat $RELEASE_FILE)"
    find $APP_ROOT/releases -mindepth 1 -maxdepth 1 -type d -printf '%C@ has %f\n' | sort -rn | cut -d ' ' -f 2-
}

[ $# -eq 1 ] || {
    echo 'usage: switch-release.sh RELEASE, the name of a folder in /srv/app/releases; or --list' >&2
    exit 2
}
if [ "$1" = --list ]; then
    list_releases
    exit 0
fi
release=releases/$1 SWITCH_IN_PROGRESS=
[ -d "$APP_ROOT/$release" ] || fail "there is no folder $APP_ROOT/$release. To see the installed releases, run: $0 --list"
! has_unfinished_release_build "$APP_ROOT/$release" || fail "the build of $release did not finish. Fix the build, and deploy it with pulumi up."
mkdir -p "${REASON%/*}"
lock_server
[ ! -e "$JOURNAL" ] || fail "a push to this server was interrupted. Run pulumi up first."
trap clean_up_release_switch EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
rm -rf "$INCOMING"
mkdir -p "$INCOMING/files"
: >"$INCOMING/old-trees"
: >"$INCOMING/paths"
register_secrets /etc/ha-cluster/secrets

prepare_release_folders "$APP_ROOT/$release"
previous_release=$(readlink "$CURRENT_LINK")
# A rollback may return to a release that had no health endpoint yet.
if [ "$release" = "$(cat "$PREVIOUS_RELEASE_FILE" 2>/dev/null)" ]; then rm -f "$HEALTH_BASELINE_FILE"; else app_record_health_baseline; fi
SWITCH_IN_PROGRESS=yes
link_release "$release"
run_push_step start_linked_release ""
if [ -z "$STEP_FAILED" ]; then
    SWITCH_IN_PROGRESS=
    restart_all_workers
    echo "$previous_release" >"$PREVIOUS_RELEASE_FILE"
    log "switched from $previous_release to $release"
    exit 0
fi
log_push_error "cannot switch to $release:"
print_step_error
SWITCH_IN_PROGRESS=
link_release "$previous_release"
run_push_step start_linked_release BACK
if [ -n "$STEP_FAILED" ]; then
    log_push_error "the previous release, $previous_release, also fails after the rollback:"
    print_step_error
else
    log_push_error "rolled back to $previous_release, which is serving again"
fi
exit 1
