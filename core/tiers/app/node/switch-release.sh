#!/bin/sh
# switch-release.sh RELEASE  this server runs /srv/app/releases/RELEASE from now on. Requests that it has are answered first. If that
#                            one does not load or answer, the one before goes on, and the exit code is 1
# switch-release.sh --list   lines "runs PATH", "previous PATH", "file PATH", what the stack file says, and "has NAME" for each, the newest first
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
# shellcheck source=role-app-server.sh # which it takes in
. "$HERE/roles.sh"

# run_it BACK: what does not answer is shown to nobody, unless it is all that there is.
# shellcheck disable=SC2317 # settle_step calls it
run_it() {
    local answers
    app_release_loads
    app_restart
    [ -z "$1" ] || rm -f "$APP_BASELINE"
    answers=yes
    app_starts || answers=
    if [ -n "$answers$1" ]; then leaving_accept_new; fi
    [ -n "$answers" ] || fail "the application does not answer as load balancers want it: $APP_SAID
$(app_last_words)"
    # The next server may go once load balancers send requests here again.
    [ -n "$1" ] || app_wait_until_up
}

# workers_follow: the release serves, whatever becomes of those: one of the stack file's may be of a later release.
workers_follow() {
    local path
    for path in "$WORKERS"*.service; do
        [ -e "$path" ] || continue
        settle_step worker_restart "${path##*/}"
        if [ -n "$STEP_FAILED" ]; then
            settle_complain "with $(readlink "$CURRENT"):"
            settle_say_reason
        fi
    done
}

# finish: on every exit but SIGKILL.
# shellcheck disable=SC2317 # trap calls it
finish() {
    local code=$?
    set +e
    trap '' INT TERM
    if [ -n "$UNDER_WAY" ]; then
        lead_to_release "$former"
        settle_step run_it BACK
    fi
    rm -rf "$INCOMING" "$APP_BASELINE"
    exit "$code"
}

list() {
    echo "runs $(readlink "$CURRENT")"
    [ ! -e "$PREVIOUS" ] || echo "previous $(cat "$PREVIOUS")"
    [ ! -e $RELEASE ] || echo "file $(cat $RELEASE)"
    find $APP/releases -mindepth 1 -maxdepth 1 -type d -printf '%C@ has %f\n' | sort -rn | cut -d ' ' -f 2-
}

[ $# -eq 1 ] || {
    echo 'usage: switch-release.sh RELEASE, the name of a folder in /srv/app/releases; or --list' >&2
    exit 2
}
if [ "$1" = --list ]; then
    list
    exit 0
fi
release=releases/$1 UNDER_WAY=
[ -d "$APP/$release" ] || fail "there is no folder $APP/$release"
mkdir -p "${REASON%/*}"
lock_server
[ ! -e "$JOURNAL" ] || fail "a push did not come to its end on this machine: pulumi up first"
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
rm -rf "$INCOMING"
mkdir -p "$INCOMING/files"
: >"$INCOMING/old-trees"
: >"$INCOMING/paths"

former=$(readlink "$CURRENT")
# A rollback may return to a release that had no health endpoint yet.
if [ "$release" = "$(cat "$PREVIOUS" 2>/dev/null)" ]; then rm -f "$APP_BASELINE"; else app_record_baseline; fi
UNDER_WAY=yes
lead_to_release "$release"
settle_step run_it ""
if [ -z "$STEP_FAILED" ]; then
    UNDER_WAY=
    workers_follow
    echo "$former" >"$PREVIOUS"
    log "this server runs $release, and ran $former before"
    exit 0
fi
settle_complain "$release does not serve:"
settle_say_reason
UNDER_WAY=
lead_to_release "$former"
settle_step run_it BACK
if [ -n "$STEP_FAILED" ]; then
    settle_complain "$former, which ran before, does not serve any more either:"
    settle_say_reason
else
    settle_complain "$former serves as before"
fi
exit 1
