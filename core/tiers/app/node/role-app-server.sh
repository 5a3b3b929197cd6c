#!/bin/sh
# What an application server does with changed files: network, release, service. Sourced by roles.sh.
set -eu

. "$HERE/take-release.sh"
. "$HERE/follow-release.sh"
. "$HERE/workers.sh"
. "$HERE/app-health.sh"
. "$HERE/found-app-server.sh"
for each in "$HERE"/runtime-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

APP_UNIT=/etc/systemd/system/app.service
RELEASE_SOCKET=/etc/systemd/system/app-release.socket
APP_AGENT=/etc/systemd/system/app-agent.service
APP_ENV=/etc/ha-cluster/app.env # LISTEN_ADDRESS, LISTEN_PORT and what the application itself wants
APP_SECRET=/etc/ha-cluster/secrets/app.env
# The customer's own variables, where there are any, and what has services read them.
APP_SETTINGS=/etc/ha-cluster/environment
APP_SECRET_SETTINGS=/etc/ha-cluster/secrets/environment
APP_READS=/etc/systemd/system/app.service.d/environment.conf

# runtime: what the application runs on, as its unit says: the one that comes, else the one that is here. Nothing on a fresh machine.
runtime() {
    local unit
    unit=$INCOMING/files$APP_UNIT
    [ -e "$unit" ] || unit=$APP_UNIT
    sed -n 's/^Description=Application (\([a-z]*\))$/\1/p' "$unit" 2>/dev/null || :
}

# app_driver OF_MARIADB OF_POSTGRESQL: the package by which a runtime speaks to this cluster's databases.
app_driver() {
    local settings
    settings=$INCOMING/files$APP_ENV
    [ -e "$settings" ] || settings=$APP_ENV
    if grep -qsx DATABASE_ENGINE=postgresql "$settings"; then echo "$2"; else echo "$1"; fi
}

# Secrets come first to a fresh machine, and need nothing.
app_server_packages() {
    echo nftables
    [ -z "$(runtime)" ] || "$(runtime)_packages"
}

app_server_daemons() {
    local path
    echo app
    for path in $APP_AGENT "$WORKERS"*.service; do [ ! -e "$path" ] || basename "$path" .service; done
}

app_server_validate() { ! validate_in_view $APP_UNIT || "$(runtime)_validate"; }

# While FORMER exists, an interrupted push may have left its release running. The baseline of that push still applies.
app_server_pre_install() {
    release_take
    [ -e "$FORMER" ] || app_record_baseline
}

app_server_post_push() {
    release_drop
    [ -e "$FORMER" ] || rm -f "$APP_BASELINE"
}

app_server_apply() {
    local unseen answers
    reload_unit_files
    app_agent_takes_back
    network_apply
    running_unit_apply app-release.socket
    running_unit_apply app-agent.service
    ! file_owned $APP_AGENT || wait_for 20 app_agent_listens || fail "the service by which load balancers drain this server does not listen:
$(recent_logs app-agent)"
    if ! file_owned $APP_UNIT; then
        systemctl -q disable --now app 2>/dev/null || :
        workers_gone
        release_forget
        return
    fi
    release_apply
    release_follow
    "$(runtime)_prepare"
    keep_running_at_boot app
    app_release_loads
    # shellcheck disable=SC2046 # one word per path
    if [ -n "$MOVED" ] || file_changed $APP_UNIT $APP_ENV $APP_READS $(app_settings_read) $("$(runtime)_settings") || ! systemctl -q is-active app; then
        app_restart
    elif file_changed "$(readlink -f "$CURRENT")/*"; then
        app_reload
    fi
    unseen=$MOVED
    if [ -e "$LEAVING_MARK" ] || taken_linked; then unseen=yes; fi
    [ -z "$WAY_BACK" ] || rm -f "$APP_BASELINE"
    answers=yes
    app_starts || answers=
    # Also where it does not: it may be well a moment later, and nobody could tell why load balancers get no answer. But a new release that
    # does not is shown to nobody: the one before comes first.
    if [ -n "$answers" ] || [ -z "$MOVED$APP_REGRESSED" ] || [ -n "$WAY_BACK" ]; then leaving_accept_new; fi
    [ -n "$answers" ] || fail "the application does not answer as load balancers want it: $APP_SAID
$(app_last_words)"
    log "app: answers on $(app_address)"
    workers_apply
    # The next server stops only when load balancers send requests here again.
    [ -z "$unseen" ] || app_wait_until_up
    if file_owned $RELEASE_SOCKET; then
        wait_for 20 gives_release || fail "the service that gives the release to others does not answer on port $RELEASE_PORT: $RELEASE_SAID
$(recent_logs 'app-release*')"
    fi
    release_settled
    ! has_originals || : >"$TAKEN_OVER"
}

# Before it goes, on the way back of the push that brought it: load balancers keep its last word. Connections are still refused.
app_agent_takes_back() {
    ! file_owned $APP_AGENT && systemctl -q is-active app-agent || return 0
    [ ! -e "$LEAVING_MARK" ] || mv "$LEAVING_MARK" "$INCOMING/leaving"
    sleep "$SEEN_SECONDS"
    systemctl stop app-agent
    [ ! -e "$INCOMING/leaving" ] || mv "$INCOMING/leaving" "$LEAVING_MARK"
}

app_agent_listens() { tcp_listeners | grep -qF "pid=$(unit_property app-agent MainPID),"; }

app_server_unapplied_files() {
    local path
    ! file_owned "$APP_UNIT" || app_runs || echo "$APP_UNIT"
    ! file_owned "$RELEASE_SOCKET" || is_running app-release.socket || echo "$RELEASE_SOCKET"
    for path in "$APP_AGENT" "$WORKERS"*.service; do
        if [ -e "$path" ] && ! is_running "${path##*/}"; then echo "$path"; fi
    done
}

app_runs() {
    # shellcheck disable=SC2046 # one word per path
    is_running app && app_answers &&
        ! changed_while_running "$(running_since "$(unit_property app MainPID)")" "$APP_UNIT" "$APP_ENV" $(app_settings_read)
}

app_server_health_problem() { app_answers || echo "the application does not answer as load balancers want it: $APP_SAID"; }

app_server_leave_service() {
    local port
    port=$(setting $APP_ENV LISTEN_PORT)
    leaving_refuse_new "$port"
    app_wait_until_down
    wait_for "$DRAIN_SECONDS" leaving_nobody_on "$port" || log "connections that are left: $(leaving_clients "$port")"
    : >"$STOPPED"
    systemctl stop app
}

app_server_resume_service() { [ ! -e "$STOPPED" ] || systemctl start app || :; }

# app_settings_read: of the password and the customer's variables the files that the service reads at its start. Secrets come before it does.
app_settings_read() {
    local path
    grep -qs ^DATABASE_PASSWORD_FILE= $APP_ENV || echo $APP_SECRET
    for path in $APP_SETTINGS $APP_SECRET_SETTINGS; do
        ! grep -qsxF "EnvironmentFile=$path" $APP_READS || echo "$path"
    done
}

# It is no neighbour of its own, and is told so.
gives_release() {
    local self
    self=$(setting $APP_ENV LISTEN_ADDRESS)
    RELEASE_SAID=$("$HERE/ask.sh" status "$self" "$RELEASE_PORT" / 3 "$self" 2>&1) || return 1
    [ "$RELEASE_SAID" = 403 ]
}

app_release_loads() {
    "$(runtime)_loads" >"$INCOMING/loading" 2>&1 || fail "the release does not load:
$(grep -v '^ ' "$INCOMING/loading" | sed 's/^/    /')"
}

# A runtime whose last lines don't say why has RUNTIME_causes.
app_last_words() {
    recent_logs app
    ! command -v "$(runtime)_causes" >/dev/null || "$(runtime)_causes"
}

# beside_app COMMAND…: as the service would run it, but beside it; in the release's folder.
beside_app() { as_app "$CURRENT" 30 "$@"; }

# as_app FOLDER SECONDS COMMAND…
as_app() {
    local folder="$1" seconds="$2"
    shift 2
    systemd-run -q --pipe --wait --collect -p User="$(unit_property app User)" -p PrivateTmp=yes \
        -p UnsetEnvironment="$(unit_property app UnsetEnvironment)" \
        -p EnvironmentFile=$APP_ENV -p EnvironmentFile=-$APP_SECRET \
        -p EnvironmentFile=-$APP_SETTINGS -p EnvironmentFile=-$APP_SECRET_SETTINGS -p WorkingDirectory="$folder" -p RuntimeMaxSec="$seconds" \
        "$@" </dev/null
}

# One that serves is first let finish: servers drop connections that they have accepted and not yet read. Nobody gets through
# before it has shown that it answers as it should; after a mere reload clients would be the first to see a new release.
app_restart() {
    if systemctl -q is-active app; then
        # shellcheck disable=SC2046 # one word per port
        set -- $(app_ports)
        leaving_refuse_new "$@"
        wait_for "$DRAIN_SECONDS" leaving_nobody_on "$@" || log "connections that are cut: $(leaving_clients "$@")"
    fi
    systemctl reset-failed app 2>/dev/null || :
    systemctl restart app || {
        leaving_accept_new
        fail "the application does not start:
$(recent_logs app)"
    }
    log "app: restarted"
}

# Where the old workers can't answer what they had beside new ones it restarts, which has it finish first.
app_reload() {
    if [ "$(unit_property app CanReload)" != yes ]; then
        app_restart
        return
    fi
    app_workers >"$INCOMING/old-workers"
    systemctl reload app
    wait_for 40 old_workers_gone || fail "the application's old workers go on, the new release does not work:
$(recent_logs app)"
    log "app: reloaded"
}

app_workers() { ps --no-headers -o pid --ppid "$(unit_property app MainPID)" | tr -d ' '; }

# 2 when the server has died of a release that does not even load.
old_workers_gone() {
    systemctl -q is-active app || return 2
    app_workers >"$INCOMING/workers" || return 1
    [ -s "$INCOMING/workers" ] && ! grep -qxF -f "$INCOMING/old-workers" "$INCOMING/workers"
}

# Where it listens now or did before: it may run on the files of either.
app_ports() {
    local tree
    {
        setting $APP_ENV LISTEN_PORT
        while read -r tree; do
            [ ! -e "$tree$APP_ENV" ] || setting "$tree$APP_ENV" LISTEN_PORT
        done <"$INCOMING/old-trees"
    } | sort -u
}

app_address() { echo "$(setting $APP_ENV LISTEN_ADDRESS):$(setting $APP_ENV LISTEN_PORT)"; }

# app_starts: waits until it answers as it should.
app_starts() {
    WRONG_SINCE=
    wait_for "$START_SECONDS" app_answers_yet
}

# app_answers_yet: 2 when there is nothing to wait for.
app_answers_yet() {
    ! app_answers "$APP_BASELINE" || return 0
    case $APP_HEARD in [1-5]??) ;; *) return 1 ;; esac
    WRONG_SINCE=${WRONG_SINCE:-$(uptime_centiseconds)}
    [ $(($(uptime_centiseconds) - WRONG_SINCE)) -lt $((WRONG_SECONDS * 100)) ] || return 2
    return 1
}
