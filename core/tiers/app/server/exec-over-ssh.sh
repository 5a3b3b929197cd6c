#!/bin/sh
# exec-over-ssh.sh SSHD_PID COMMAND…: the server side of `ha-cluster exec`. Runs COMMAND in the current release with
# the application's user and environment, and stops it when the sshd process of the connection exits.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/run-as-app.sh"
. "$HERE/connection-urls.sh"
. "$HERE/record-operation.sh"
. "$HERE/deploy-account.sh"
. "$HERE/take-release.sh"
. "$HERE/follow-release.sh"

sshd_pid=$1 unit=app-exec-$$.service
shift
# Only the program is recorded, because its arguments may be confidential.
record_operation started "${OPERATOR:-${SUDO_USER:-root}}" exec "${1%% *}"

# A failed first deployment is rolled back completely, but leaves its release and a copy of its settings.
folder=/srv/app/current defaults=
if [ ! -e $folder ]; then
    rejected=$STATE/refused/files/files
    release=$(cat "$rejected/etc/ha-cluster/release" 2>/dev/null) || fail "This server has no release yet. Run: pulumi up"
    echo "The first deployment failed, so the command runs in $release, which is not serving." >&2
    folder=/srv/app/$release APP_ENV=$rejected$APP_ENV APP_CUSTOM_ENV=$rejected$APP_CUSTOM_ENV
    defaults=$(sed -n 's/^Environment=//p' "$rejected/etc/systemd/system/app.service" | paste -s -d ' ')
    CONNECTION_URLS_FILE=$rejected/connection-urls
    [ ! -e $CONNECTION_URLS_TEMPLATE ] || render_connection_urls >"$CONNECTION_URLS_FILE"
    APP_EXPANDED_ENV=$rejected/expanded-environment PROXIED_APP_ENV=$rejected$PROXIED_APP_ENV
    (umask 077 && render_connection_aliases >"$APP_EXPANDED_ENV")
elif [ -e "$DEPLOY_KEYS_FILE" ] && [ "$(readlink $folder)" = "$SAMPLE_RELEASE" ] && [ -s "$UPLOADED_RELEASES_FILE" ]; then
    # With a deploy key, it returns to the placeholder instead.
    release=releases/$(tail -n 1 "$UPLOADED_RELEASES_FILE")
    echo "No deployment has succeeded yet, so the command runs in $release, which is not serving." >&2
    folder=/srv/app/$release
fi

# Escape each $ as $$, because systemd would expand variables. The final dot preserves trailing newlines.
for argument; do
    argument=$(printf '%s.' "$argument" | sed 's/\$/$$/g')
    shift
    set -- "$@" "${argument%.}"
done

# Stop the unit when the SSH connection closes. The command is a child of systemd, so sshd cannot stop it.
setsid -f sh -c "tail --pid=$sshd_pid -f /dev/null; systemctl stop $unit" </dev/null >/dev/null 2>&1

# With both --pty and --pipe, systemd-run allocates a terminal only if it has one itself. The shell converts death by a
# signal to an exit code, because systemd would report SIGINT and SIGTERM as success.
app_systemd_run "$folder" --unit="$unit" --description='ha-cluster exec' --pty --pipe --send-sighup \
    ${defaults:+"--property=Environment=$defaults"} \
    -p IgnoreSIGPIPE=no -p MemoryMax=90% "$APP_EXEC" /bin/sh -c 'trap : INT QUIT; (exec "$$@"); exit' ha-cluster "$@"
