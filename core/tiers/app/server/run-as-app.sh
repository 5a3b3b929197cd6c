#!/bin/sh
# Runs commands with the application's user and environment. Sourced after common.sh.
set -eu

APP_ENV=/etc/ha-cluster/app.env # LISTEN_ADDRESS, LISTEN_PORT and the other generated variables
APP_SECRET_ENV=/etc/ha-cluster/secrets/app.env
CONNECTION_URLS_FILE=/etc/ha-cluster/secrets/connection-urls # see connection-urls.sh
# The optional `environment` and `secrets` from the stack file.
APP_CUSTOM_ENV=/etc/ha-cluster/environment
APP_CUSTOM_SECRET_ENV=/etc/ha-cluster/secrets/environment
APP_EXPANDED_ENV=/etc/ha-cluster/secrets/expanded-environment # see connection-urls.sh
APP_EXEC=$HERE/app-exec.sh

# app_systemd_run FOLDER [OPTION…] "$APP_EXEC" COMMAND…: runs COMMAND in a transient unit, and waits for it. The options
# are those of systemd-run. systemd expands variables in COMMAND, so write each literal $ as $$.
# HOME is the private /var/tmp, because consoles and package managers need a writable home folder.
app_systemd_run() {
    local folder="$1" user
    shift
    user=$(unit_property app User)
    systemd-run -q --wait --collect -p User="${user:-www-data}" -p PrivateTmp=yes -p WorkingDirectory="$folder" \
        -p Environment="HOME=/var/tmp $(unit_property app Environment)" -p UnsetEnvironment="$(unit_property app UnsetEnvironment)" \
        -p EnvironmentFile=$APP_ENV -p EnvironmentFile=-$APP_SECRET_ENV -p EnvironmentFile=-$CONNECTION_URLS_FILE \
        -p EnvironmentFile=-$APP_CUSTOM_ENV -p EnvironmentFile=-$APP_CUSTOM_SECRET_ENV -p EnvironmentFile=-$APP_EXPANDED_ENV "$@"
}

# run_release_script SCRIPT FOLDER [OPTION…]: runs the build or migration script in a release, for at most 10 minutes.
# If the script fails, prints its output and exit status, and returns 1.
run_release_script() {
    local script="$1" output="$STATE/${1##*/}.log" limit=600 status=0 started
    shift
    started=$(uptime_centiseconds)
    app_systemd_run "$@" --pipe -p RuntimeMaxSec=$limit "$APP_EXEC" /bin/sh -c "$(sed 's/\$/$$/g' "$script")" \
        </dev/null >"$INCOMING/script-output" 2>&1 || status=$?
    redact <"$INCOMING/script-output" >"$output"
    [ $status -ne 0 ] || return 0
    summarize_app_output <"$output"
    # journalctl --unit=app matches OBJECT_SYSTEMD_UNIT, so `ha-cluster logs` shows the failure too.
    {
        printf '%s\n' OBJECT_SYSTEMD_UNIT=app.service "UNIT=app-${script##*/}"
        summarize_app_output <"$output" | sed 's/^ */MESSAGE=/'
    } | logger --journald || :
    [ $(($(uptime_centiseconds) - started)) -lt $((limit * 100)) ] || echo "The command was stopped after $limit s."
    echo "The exit status was $status. The full output is in $output on this server."
    return 1
}

# Shortens a failed command's output to its first and last 25 lines, because the cause may be at either end. Keeps only
# the first two frames of each Ruby, Java, JavaScript or PHP stack trace.
summarize_app_output() {
    redact | awk '
        { frames = /^[ \t]+at |^#[0-9]+ |:[0-9]+:in [`\047][^\047]*\047$/ ? frames + 1 : 0 }
        frames <= 2 && NF { lines[++count] = substr($0, 1, 1000) }
        END {
            for (i = 1; i <= count; i++)
                if (i <= 25 || i > count - 25) print "    " lines[i]
                else if (i == 26) print "    (" count - 50 " lines omitted)"
        }'
}
