#!/bin/sh
# switch-release.sh RELEASE  Drains the application and restarts it with /srv/app/releases/RELEASE. If that release does
#                            not load, fails its health check or breaks a worker, rolls back and exits with status 1.
# switch-release.sh --list   Prints "runs PATH" (current release), "previous PATH", "file PATH" (the stack file's
#                            release), and "has NAME" for each installed release, newest first. Releases from
#                            `ha-cluster deploy` also have "origin NAME TIME COMMIT DEPLOYER", and those that
#                            failed on this server "failed NAME". "platform NAME" means that the server shares builds
#                            with that platform, and "stale" that the variables have changed since the running build.
#                            "catches-up" means that it knows --complete.
# switch-release.sh --restart all
#                            Drains and restarts the application and its workers.
# switch-release.sh --catch-up RELEASE
#                            Copies RELEASE from the peer in $ROLLOUT_PEER if necessary, and switches; see catch-up.sh.
#
# A deployment without Pulumi has these steps, each of which can be repeated:
#   --stage RELEASE    Builds the release or copies its build, on every server. NAME.rNUMBER is a rebuild of NAME.
#   --copy RELEASE     Like --stage, but fails if no peer has built the release.
#   --migrate RELEASE  Runs the migration, on one server.
#   --deploy RELEASE   Switches like a push, on one server at a time, and deletes old releases. Does nothing if the
#                      release is already serving.
#   --complete RELEASE Records that every reachable server has switched, so that the others follow when they are back.
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
# shellcheck source=role-app-server.sh # sourced through roles.sh
. "$HERE/roles.sh"

# start_linked_release HAS_SERVED: restarts the application and its workers. An unhealthy release gets no traffic, except
# in a rollback or a restart (non-empty argument), where there is no other release to fall back to.
# shellcheck disable=SC2317 # run_push_step calls it
start_linked_release() {
    local is_healthy
    update_placeholder
    app_check_release
    app_restart
    [ -z "$1" ] || rm -f "$HEALTH_BASELINE_FILE"
    is_healthy=yes
    app_wait_until_healthy || is_healthy=
    if [ -n "$is_healthy" ] && [ -z "$1" ]; then
        page_check_release
        assets_exchange_with_peers
    fi
    if [ -n "$is_healthy$1" ]; then leaving_accept_connections; fi
    [ -n "$is_healthy" ] || fail "the application fails its health check: $APP_CHECK_SUMMARY
$(app_failure_logs)"
    # The next server may only be drained after load balancers send requests here again. After the last server of a
    # rollout, it is enough that this background wait keeps the server locked.
    if [ -z "$1" ]; then (exec >/dev/null 2>&1 && app_wait_until_in_rotation) & fi
    RELEASE_SWITCHED=yes update_background_workers
    [ "${ROLLOUT_POSITION-}" = last ] || wait
}

# shellcheck disable=SC2317 # run_push_step calls it
restart_running_release() {
    [ ! -s "$ROLLBACK_RELEASE_FILE" ] || fail "a deployment to this server was interrupted. Repeat it first."
    workers_record_baseline "$(readlink "$CURRENT_LINK")"
    start_linked_release AGAIN
    app_wait_until_in_rotation
}

roll_back_release_switch() {
    SWITCH_IN_PROGRESS=
    link_release "$previous_release"
    rm -f "$WORKER_BASELINE_FILE"
    run_push_step start_linked_release BACK
    rm -f "$ROLLBACK_RELEASE_FILE"
}

# record_switch_baselines RELEASE: records the responses that RELEASE must not make worse.
record_switch_baselines() {
    rm -f "$HEALTH_BASELINE_FILE" "$PAGE_BASELINE_FILE"
    # A rollback may return to a release that had no health endpoint yet.
    [ "$1" = "$(cat "$PREVIOUS_RELEASE_FILE" 2>/dev/null)" ] || app_record_health_baseline
    page_record_baseline "$1" $PAGES_FILE
    workers_record_baseline "$1"
}

# Rolls back an unfinished release switch and removes temporary files. Runs on every exit except SIGKILL.
# shellcheck disable=SC2317 # trap calls it
clean_up_release_switch() {
    local code=$?
    set +e
    trap '' INT TERM
    [ -z "$SWITCH_IN_PROGRESS" ] || roll_back_release_switch
    app_server_post_push
    rm -rf "$INCOMING"
    exit "$code"
}

# copy_missed_release PATH: gets the release and its build, like a server that took part in the rollout.
copy_missed_release() {
    if [ ! -d "$APP_ROOT/$1" ]; then
        { fetch_release "$ROLLOUT_PEER" "POST /files/$1" >/dev/null && unpack_release_download; } 2>"$INCOMING/why" ||
            fail "cannot copy $1 from $ROLLOUT_PEER: $(head -n 3 "$INCOMING/why")"
        release_record_upload "${1#releases/}"
        mv -T "$DOWNLOAD_STAGING_DIR" "$APP_ROOT/$1"
        data_drop_from_copy "$APP_ROOT/$1"
    fi
    ! release_was_uploaded "$1" || build_release "$1"
    # See switch_to_release in deploy-session.sh.
    [ ! -e "$DEPLOY_KEYS_FILE" ] || rm -f "$APPLIED_RELEASE_FILE"
}

list_releases() {
    echo catches-up
    echo "runs $(readlink "$CURRENT_LINK")"
    [ ! -e "$PREVIOUS_RELEASE_FILE" ] || echo "previous $(cat "$PREVIOUS_RELEASE_FILE")"
    [ ! -e $RELEASE_FILE ] || echo "file $(cat $RELEASE_FILE)"
    find "$FAILED_RELEASES_DIR" -type f -printf 'failed %f\n' 2>/dev/null || :
    [ ! -e "$SHARED_BUILDS_MARKER" ] || echo "platform $(read_build_platform)"
    ! is_build_stale "$(read_build_record "$CURRENT_LINK")" 2>/dev/null || echo stale
    # Sort by creation time where the file system has it, because copying assets changes an old release's folder.
    find $APP_ROOT/releases -mindepth 1 -maxdepth 1 -type d -exec stat -c '%.9W %.9Z %n' {} + | sort -k 1,1rn -k 2,2rn | sed 's|.*/|has |'
    # shellcheck disable=SC2086 # one word per argument
    find $APP_ROOT/releases -maxdepth 2 $APP_WRITABLE -prune -o -name "$RELEASE_ORIGIN_FILE" -type f -perm 600 -exec sed 's/^/origin /' {} +
}

ACTION=
# shellcheck disable=SC2034 # for prepare-release.sh
case ${1-} in
--copy) ACTION=--stage COPY_ONLY=yes && shift ;;
--stage | --migrate | --deploy | --complete | --catch-up | --restart) ACTION=$1 && shift ;;
esac
[ $# -eq 1 ] || {
    echo 'usage: switch-release.sh RELEASE, the name of a folder in /srv/app/releases; or --list' >&2
    exit 2
}
if [ "$1" = --list ]; then
    list_releases
    exit 0
fi
release=releases/$1 SWITCH_IN_PROGRESS=
[ "$ACTION" != --restart ] || release=$(realpath --relative-to=$APP_ROOT "$CURRENT_LINK")
mkdir -p "${REASON%/*}"
lock_server
if [ "$ACTION" = --complete ]; then
    [ "$release" = "$(readlink "$CURRENT_LINK")" ] || fail "this server does not run $release."
    release_record_rollout "$release"
    exit 0
fi
[ ! -e "$JOURNAL" ] || fail "a push to this server was interrupted. Run pulumi up first."
trap clean_up_release_switch EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
rm -rf "$INCOMING"
mkdir -p "$INCOMING/files"
: >"$INCOMING/old-trees"
: >"$INCOMING/paths"
register_secrets /etc/ha-cluster/secrets

[ "$ACTION" != --stage ] || create_release_for_rebuild "$release"
[ "$ACTION" != --catch-up ] || copy_missed_release "$release"
[ -d "$APP_ROOT/$release" ] || fail "there is no folder $APP_ROOT/$release. To see the installed releases, run: $0 --list"
[ "$ACTION" = --stage ] || ! has_unfinished_release_build "$APP_ROOT/$release" || fail "the build of $release did not finish. Fix the build, and deploy it again."
if [ "$ACTION" = --restart ]; then
    run_push_step restart_running_release
    [ -n "$STEP_FAILED" ] || exit 0
    print_step_error
    exit 1
fi
echo "$release" >"$ATTEMPTED_RELEASE_FILE"
if [ "$ACTION" = --stage ]; then
    release_record_upload "$1"
    [ "$release" = "$(readlink "$CURRENT_LINK")" ] || build_release "$release"
fi
prepare_release_folders "$APP_ROOT/$release"
[ "$ACTION" != --stage ] || data_require_shared_volumes "$release"
[ "$ACTION" != --migrate ] || run_release_migration "$release"
case $ACTION in --stage | --migrate) rm "$ATTEMPTED_RELEASE_FILE" && exit 0 ;; esac

if [ -s "$ROLLBACK_RELEASE_FILE" ]; then
    # An interrupted switch left an unchecked release linked, so the baselines from before it still apply.
    previous_release=$(cat "$ROLLBACK_RELEASE_FILE")
else
    previous_release=$(readlink "$CURRENT_LINK")
    if [ "$ACTION" = --deploy ] && [ "$release" = "$previous_release" ]; then
        log "already runs $release"
        exit 0
    fi
    record_switch_baselines "$release"
fi
# Choosing a release that was deployed before is a rollback, which neither a page nor a worker blocks.
if [ -z "$ACTION" ] && release_was_uploaded "$release"; then rm -f "$PAGE_BASELINE_FILE" "$WORKER_BASELINE_FILE"; fi
# The rest of the group has accepted this release already.
[ "$ACTION" != --catch-up ] || rm -f "$HEALTH_BASELINE_FILE" "$PAGE_BASELINE_FILE" "$WORKER_BASELINE_FILE"
SWITCH_IN_PROGRESS=yes
release_begin_switch "$release"
run_push_step start_linked_release ""
if [ -z "$STEP_FAILED" ]; then
    SWITCH_IN_PROGRESS=
    release_commit_switch
    [ -z "$ACTION" ] || release_prune_old
    log "switched from $previous_release to $release"
    exit 0
fi
log_push_error "cannot switch to $release:"
print_step_error
roll_back_release_switch
if [ -n "$STEP_FAILED" ]; then
    log_push_error "the previous release, $previous_release, also fails after the rollback:"
    print_step_error
else
    log_push_error "rolled back to $previous_release, which is serving again"
fi
exit 1
