#!/bin/sh
# deploy-request.sh DEPLOYER SSHD_PID: the forced command of a deploy key, and the only one that its account may
# run with sudo. DEPLOYER is the key's name. The client's untrusted command line is in SSH_ORIGINAL_COMMAND, because sudo
# logs arguments.
#
#   settings                  prints the group's deployment settings as JSON
#   architecture              prints the architecture for which to build images
#   list                      prints the releases; see switch-release.sh
#   rsync --server …          receives files; see deploy-upload.sh
#   session                   locks this server and runs the steps of a rollout; see deploy-session.sh
#   exec ARGUMENT…            runs a command as the application
#   logs FOLLOW LINES SINCE   prints the application's journal as JSON; LINES is a number or "all"
#
# ARGUMENT and SINCE are a colon followed by base64. Clients may be of another version: keep the requests stable.
set -eu
umask 022
export LC_ALL=C.UTF-8 LANG=C.UTF-8 SYSTEMD_PAGER=cat

HERE=$(cd "$(dirname "$0")" && pwd)
cd /
. "$HERE/common.sh"
. "$HERE/deploy-account.sh"
. "$HERE/deploy-upload.sh"

refuse_request() { fail "A deploy key can only be used with ha-cluster deploy, release, restart, exec and logs."; }

require_number() { case $1 in '' | *[!0-9]*) refuse_request ;; esac }

decode_argument() { printf %s "${1#:}" | base64 -d; }

run_app_command() {
    local argument
    for argument; do
        # The final dot preserves trailing newlines.
        argument=$(decode_argument "$argument" && echo .)
        shift
        set -- "$@" "${argument%.}"
    done
    logger -t ha-deploy -- "$deployer: exec"
    exec env OPERATOR="$deployer" "$HERE/exec-over-ssh.sh" "$sshd_pid" "$@"
}

print_app_logs() {
    local follow="$1" lines="$2" since units
    since=$(decode_argument "$3")
    [ "$lines" = all ] || require_number "$lines"
    units=$(sed -n '/app-agent\./d; /app-catch-up\./d; s|^/etc/systemd/system/\(app-[a-z0-9-]*\)\.service$|--unit=\1|p' "$STATE/owned/files" | sed '/=app-job-/ s/.*/& &.run/')
    # shellcheck disable=SC2086 # one word per unit
    set -- env TZ=UTC journalctl --no-pager --quiet --all --output=json --output-fields=MESSAGE,_SYSTEMD_UNIT,UNIT --unit=app $units
    # Given both limits, journalctl would print the first lines instead of the last. Pass only the stricter limit.
    if [ -n "$since" ] && { [ "$lines" = all ] || [ "$("$@" --since="$since" 2>/dev/null | head -n "$lines" | wc -l)" -lt "$lines" ]; }; then
        set -- "$@" --lines=all --since="$since"
    else
        set -- "$@" --lines="$lines"
    fi
    [ "$follow" != true ] || set -- "$@" --follow
    exec "$@"
}

[ $# -ge 2 ] || refuse_request
deployer=$1 sshd_pid=$2 request=${SSH_ORIGINAL_COMMAND-}
require_number "$sshd_pid"
case $request in '' | *[!A-Za-z0-9\ +/=:,._-]*) refuse_request ;; esac
# shellcheck disable=SC2086 # split into words, which contain no glob characters
set -- $request
case ${1-}/$# in
settings/1) cat /etc/ha-cluster/deploy-settings ;;
architecture/1) dpkg --print-architecture ;;
list/1) exec "$HERE/switch-release.sh" --list ;;
rsync/*) receive_upload "$request" ;;
session/1) exec "$HERE/deploy-session.sh" "$deployer" ;;
exec/*) shift && run_app_command "$@" ;;
logs/4) shift && print_app_logs "$@" ;;
*) refuse_request ;;
esac
