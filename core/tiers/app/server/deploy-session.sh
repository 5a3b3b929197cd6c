#!/bin/sh
# deploy-session.sh DEPLOYER: holds this server's lock while a client with a deploy key is connected, and runs the steps
# that it sends, one per line. The output of each step ends with "==> EXIT_CODE". The input is untrusted.
#
#   status [heartbeat]      prints the releases, and "unsettled" if this server should switch before the others. With
#                           "heartbeat", it first prints that word. The client must send empty lines while it waits
#   resolve IMAGE           prints the digest that a registry has for a tag
#   install PREFIX          turns the upload into a release, and prints its name
#   stage RELEASE COMMIT    builds the release or copies its build, and records its origin
#   copy RELEASE COMMIT     like stage, but never builds; only for servers whose status has a "platform"
#   migrate RELEASE         runs the migration
#   deploy RELEASE [last]   switches to a new release; "last" if other servers are serving it and none follows
#   switch RELEASE          switches to an earlier release
#   complete RELEASE        records that all reachable servers run the release; only if the status has "catches-up"
#   restart all             restarts the application and its workers
#
# If the connection drops, the client falls silent or `ha-cluster unlock` is run, the current step finishes and the lock
# is released.
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
# shellcheck source=role-app-server.sh # sourced through roles.sh
. "$HERE/roles.sh"
. "$HERE/deploy-upload.sh"
. "$HERE/record-operation.sh"

LOCK_HOLDER_FILE=$RUN/deployer
STEP_STATUS_FILE=$RUN/deploy-step-status
OPERATION_LOCK=$RUN/operation # see operation-lock.pl
LOCK_WAIT_SECONDS=1800 # enough for another deployment's build and migration
SILENCE_LIMIT_SECONDS=30
EXIT_LOCK_LOST='@EXIT_LOCK_LOST@'

wait_for_operation() {
    ! flock -sn "$OPERATION_LOCK" true || return 0
    log "waiting for $(awk '{ print "the", ($5 == "up" ? "pulumi up" : $5), "that", $4, "started at", substr($3, 12, 8), "UTC" }' "$OPERATION_LOCK")"
    flock -sw $LOCK_WAIT_SECONDS "$OPERATION_LOCK" true || fail "the cluster is still locked after $LOCK_WAIT_SECONDS s. Try again when the operator has finished."
}

wait_for_server_lock() {
    if ! flock -w 1 9; then
        log "waiting for $(cat "$LOCK_HOLDER_FILE" 2>/dev/null || echo "another change to finish")"
        flock -w $LOCK_WAIT_SECONDS 9 || fail "the server is still locked after $LOCK_WAIT_SECONDS s. Stop the other deployment, then try again."
    fi
}

# A deployment and an operation each take their own lock before they look at the other's, so they never both start.
lock_for_deployment() {
    mkdir -p "$RUN"
    (umask 077 && : >>"$OPERATION_LOCK")
    exec 9>"$STATE/lock"
    while :; do
        wait_for_operation
        wait_for_server_lock
        echo "the deployment that $deployer started at $(date -u +%T) UTC" >"$LOCK_HOLDER_FILE"
        ! flock -sn "$OPERATION_LOCK" true || break
        rm -f "$LOCK_HOLDER_FILE"
        flock -u 9
    done
    export SERVER_LOCK_HELD=yes
    trap 'rm -f "$LOCK_HOLDER_FILE"' EXIT
}

print_server_status() {
    "$HERE/switch-release.sh" --list
    if [ -e "$ROLLBACK_RELEASE_FILE" ] || [ -e "$LEAVING_MARK" ] || ! app_is_healthy; then echo unsettled; fi
}

# record_release_origin RELEASE COMMIT: the record is part of the release, so that new servers copy it. Only root can
# read it, so no web server publishes it.
record_release_origin() { write_release_record "$APP_ROOT/releases/$1" "$RELEASE_ORIGIN_FILE" 0600 "$1 $(date -u +%FT%TZ) $2 $deployer"; }

switch_to_release() {
    # If the group returns to `release`, the stack file's release must be activated even if it was applied before.
    rm -f "$APPLIED_RELEASE_FILE"
    "$HERE/switch-release.sh" "$@"
}

require_plain_name() { case $1 in '' | [!A-Za-z0-9]* | *[!A-Za-z0-9._@+-]*) fail "invalid name: $1" ;; esac }

run_session_step() {
    if [ "$1" != status ]; then
        if [ "$1" = resolve ]; then require_plain_name "$(printf %s "$2" | tr /: __)"; else require_plain_name "$2"; fi
        logger -t ha-deploy -- "$deployer: $1 $2"
    fi
    case $1 in
    status) print_server_status ;;
    resolve) app_run_optional_hook resolve_image "$2" ;;
    install) install_upload "$2" ;;
    stage | copy)
        require_plain_name "$3"
        DEPLOYER=$deployer "$HERE/switch-release.sh" "--$1" "$2"
        record_release_origin "$2" "$3"
        ;;
    migrate) "$HERE/switch-release.sh" --migrate "$2" ;;
    deploy) export ROLLOUT_POSITION="$3" && switch_to_release --deploy "$2" ;;
    switch) switch_to_release "$2" ;;
    complete) "$HERE/switch-release.sh" --complete "$2" ;;
    restart) "$HERE/switch-release.sh" --restart "$2" ;;
    *) fail "this server does not know the step $1. Use the same version of ha-cluster as the operator." ;;
    esac
}

give_up_lock() {
    echo "the deployment lost its lock, because $1" >&2 || :
    exit $EXIT_LOCK_LOST
}

# Sets REQUEST to the client's next line. operation-lock.pl breaks the lock by deleting LOCK_HOLDER_FILE, and then ends
# the wait by killing the process named ha-deploy-read.
read_session_request() {
    local status=0
    # shellcheck disable=SC2016 # for the inner shell
    [ ! -e "$LOCK_HOLDER_FILE" ] ||
        REQUEST=$(timeout --foreground "$SILENCE_LIMIT_SECONDS" sh -c 'read -r LINE && printf %s "$LINE"' ha-deploy-read 9>&-) 2>/dev/null || status=$?
    [ -e "$LOCK_HOLDER_FILE" ] || give_up_lock 'somebody ran ha-cluster unlock'
    [ $status -ne 124 ] || give_up_lock "it was suspended or silent for $SILENCE_LIMIT_SECONDS s"
    return $status
}

deployer=$1
lock_for_deployment
log '==> 0'
while read_session_request; do
    [ -n "$REQUEST" ] || continue
    read -r step name detail <<END
$REQUEST
END
    [ "$step $name" != 'status heartbeat' ] || log heartbeat
    echo 1 >"$STEP_STATUS_FILE"
    # tee keeps reading if the connection closes, so that no command fails by writing to it.
    set +e
    {
        (set -e && run_session_step "$step" "$name" "$detail" </dev/null 2>&1)
        echo $? >"$STEP_STATUS_FILE"
    } | tee -p /dev/null
    set -e
    status=$(cat "$STEP_STATUS_FILE")
    case $step/$status in
    deploy/0) record_operation ok "$deployer" deploy "$name" ;;
    switch/0) record_operation ok "$deployer" release "$name" ;;
    restart/0) record_operation ok "$deployer" restart ;;
    */0) ;;
    restart/*) record_operation failed "$deployer" restart ;;
    switch/*) record_operation failed "$deployer" release "$name" ;;
    *) record_operation failed "$deployer" deploy "$name" ;;
    esac
    log '' # the step's output may not end with a newline
    log "==> $status"
done
