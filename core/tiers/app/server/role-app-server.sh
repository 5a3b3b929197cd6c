#!/bin/sh
# Role hooks for application servers: applies changes to the network, the release and the services. Sourced by roles.sh.
#
# Each runtime-NAME.sh defines these runtime hooks:
#   NAME_packages        prints the required packages, one per line
#   NAME_config_files    prints the configuration files whose change requires a restart
#   NAME_validate_config validates the staged files before they are installed
#   NAME_prepare_startup prepares the server before the application starts
#   NAME_check_release   fails and prints the errors if the linked release does not load
#   NAME_startup_errors  (optional) prints the cause of a failed start, if the last log lines do not show it
#   NAME_prepare_release (optional) makes the release in the given folder ready to run, if it is not yet
#   NAME_before_drain    (optional) prepares a restart, while the application still serves
#   NAME_after_drain     (optional) continues it, and may stop the application
#   NAME_prune_releases  (optional) deletes what belonged to pruned releases
#   NAME_resolve_image   (optional) prints the digest of the given image reference
set -eu

. "$HERE/app-user.sh"
. "$HERE/run-as-app.sh"
. "$HERE/take-release.sh"
. "$HERE/follow-release.sh"
. "$HERE/build-record.sh"
. "$HERE/share-build.sh"
. "$HERE/prepare-release.sh"
. "$HERE/app-data.sh"
. "$HERE/build-steps.sh"
. "$HERE/static-server.sh"
. "$HERE/connection-urls.sh"
. "$HERE/workers.sh"
. "$HERE/placeholder.sh"
. "$HERE/jobs.sh"
. "$HERE/shared-folders.sh"
. "$HERE/app-health.sh"
. "$HERE/app-listeners.sh"
. "$HERE/page-check.sh"
. "$HERE/assets.sh"
. "$HERE/file-times.sh"
. "$HERE/found-app-server.sh"
for runtime_script in "$HERE"/runtime-*.sh; do
    # shellcheck source=/dev/null
    . "$runtime_script"
done

APP_UNIT=/etc/systemd/system/app.service
RELEASE_SOCKET=/etc/systemd/system/app-release.socket
APP_AGENT_UNIT=/etc/systemd/system/app-agent.service
CATCH_UP_UNIT=/etc/systemd/system/app-catch-up.service
CATCHING_UP_MARK=$RUN/catching-up # exists while catch-up.sh refuses connections
TICKLE_UNIT=/etc/systemd/system/ha-cluster-tickle.service
APP_ENV_DROP_IN=/etc/systemd/system/app.service.d/environment.conf # loads `environment` and `secrets`
APP_PACKAGES_FILE=/etc/ha-cluster/app-packages # the Debian packages that the group's keys require, one per line
RESTART_REFUSAL=$RUN/restart-refusal # why the next push must not restart the application; see program/protectAppGroups.ts

# app_entry_point KEY: prints the stack file's `wsgi`, `asgi`, `jar` or `command`, or nothing if that key is not set.
app_entry_point() { setting /etc/ha-cluster/entry-point "$1" 2>/dev/null; }

# Prints the runtime's name from the incoming app.service, or else from the installed one. Empty on a new server.
app_runtime() {
    local unit
    unit=$INCOMING/files$APP_UNIT
    [ -e "$unit" ] || unit=$APP_UNIT
    sed -n 's/^Description=Application (\([a-z]*\))$/\1/p' "$unit" 2>/dev/null || :
}

# app_run_optional_hook HOOK [ARGUMENT…]
app_run_optional_hook() {
    local hook
    hook=$(app_runtime)_$1
    shift
    ! command -v "$hook" >/dev/null || "$hook" "$@"
}

# app_database_driver MARIADB_PACKAGE POSTGRESQL_PACKAGE: prints the driver package for this cluster's database engine.
app_database_driver() {
    local settings
    settings=$INCOMING/files$APP_ENV
    [ -e "$settings" ] || settings=$APP_ENV
    if grep -qsx DATABASE_ENGINE=postgresql "$settings"; then echo "$2"; else echo "$1"; fi
}

# A new server receives its secret files first. The application runtime is unknown then, and needs no packages yet.
app_server_packages() {
    printf '%s\n' age curl nftables zstd
    [ ! -e "$INCOMING/files$DEPLOY_KEYS_FILE" ] || printf '%s\n' python3 rsync sudo # rrsync needs Python
    shared_packages
    assets_packages
    list_release_build_packages
    data_packages
    cat "$INCOMING/files$APP_PACKAGES_FILE" 2>/dev/null || :
    [ -z "$(app_runtime)" ] || "$(app_runtime)_packages"
}

app_server_daemons() {
    local path
    echo app
    for path in $APP_AGENT_UNIT $STATIC_UNIT "$WORKER_UNIT_PREFIX"*.service "$ELECTION_UNIT_PREFIX"*.service; do [ ! -e "$path" ] || basename "$path" .service; done
}

app_server_validate_config() {
    static_validate_config
    ! validate_has_staged_file $APP_UNIT || "$(app_runtime)_validate_config"
}

# While ROLLBACK_RELEASE_FILE exists, an interrupted deployment may have left its release running. The health check
# results from before that deployment then remain the baseline.
app_server_pre_install() {
    app_refuse_forbidden_restart
    stage_initial_release
    [ -e "$ROLLBACK_RELEASE_FILE" ] || app_record_health_baseline
    [ -e "$ROLLBACK_RELEASE_FILE" ] || page_record_baseline "$(read_incoming_release)" "$INCOMING/files$PAGES_FILE"
    [ -e "$ROLLBACK_RELEASE_FILE" ] || workers_record_baseline "$(read_incoming_release)"
}

app_refuse_forbidden_restart() {
    [ -e "$RESTART_REFUSAL" ] || return 0
    { cut -d ' ' -f 2- "$INCOMING/changes" && cat "$INCOMING/unapplied" 2>/dev/null; } >"$INCOMING/paths" || :
    if app_startup_files_changed || is_release_switch_due "$(read_incoming_release)"; then fail "$(cat "$RESTART_REFUSAL")"; fi
}

# Whether a file changes that the application reads only when it starts.
app_startup_files_changed() {
    # shellcheck disable=SC2046 # one word per path
    file_changed $APP_UNIT $APP_ENV $APP_ENV_DROP_IN $APP_PACKAGES_FILE $(static_config_files) "$SHARED_FOLDERS_FILE" $(app_startup_env_files) $("$(app_runtime)_config_files")
}

app_server_post_push() {
    rm -f "$RESTART_REFUSAL"
    # The rollback copies may hold the password of a database that the group no longer uses.
    [ -e "$JOURNAL" ] || rm -rf "$STATE/previous"
    discard_release_build
    release_discard_download
    release_record_outcome
    [ -e "$ROLLBACK_RELEASE_FILE" ] || rm -f "$HEALTH_BASELINE_FILE" "$PAGE_BASELINE_FILE" "$WORKER_BASELINE_FILE"
}

app_server_apply_config() {
    local was_out_of_rotation is_healthy
    workers_stop_removed
    update_connection_files
    reload_unit_files
    app_stop_removed_agent
    apply_network_config
    update_running_unit app-release.socket
    update_running_unit app-assets.timer
    update_running_unit app-logs.timer
    update_running_unit ha-cluster-tickle.service
    update_running_unit app-agent.service
    is_managed_file $CATCH_UP_UNIT || update_running_unit app-catch-up.service
    ! is_managed_file $APP_AGENT_UNIT || wait_for 60 app_agent_is_listening || fail "app-agent, which load balancers query to drain this server, is not listening:
$(recent_logs app-agent)"
    if ! is_managed_file $APP_UNIT; then
        systemctl -q disable --now app 2>/dev/null || :
        static_stop_server
        jobs_update_timers
        release_discard_pending
        shared_unmount_unused_storage
        return
    fi
    shared_mount_storage
    shared_link_running_release
    shared_unmount_unused_storage
    link_initial_release
    release_switch_to_configured
    app_run_optional_hook prepare_release "$CURRENT_LINK"
    prepare_writable_folders "$CURRENT_LINK"
    "$(app_runtime)_prepare_startup"
    update_placeholder
    keep_running_at_boot app
    app_check_release
    # The last healthy server keeps its number of workers until a later push, so that servers can be added to its group.
    if [ -n "$RELEASE_SWITCHED" ] || app_startup_files_changed || ! app_services_are_active ||
        { [ ! -e "$RESTART_REFUSAL" ] && ! app_fits_database_share; }; then
        app_restart
    elif file_changed "$(readlink -f "$CURRENT_LINK")/*"; then
        app_reload
    fi
    was_out_of_rotation=$RELEASE_SWITCHED
    if [ -e "$LEAVING_MARK" ] || is_pending_release_linked; then was_out_of_rotation=yes; fi
    [ -z "$ROLLING_BACK" ] || rm -f "$HEALTH_BASELINE_FILE" "$WORKER_BASELINE_FILE"
    is_healthy=yes
    app_wait_until_healthy || is_healthy=
    if [ -n "$is_healthy" ] && [ -z "$ROLLING_BACK" ] && { [ -n "$RELEASE_SWITCHED" ] || is_pending_release_linked; }; then
        page_check_release
        assets_exchange_with_peers
    fi
    # Accept connections even if the health check failed: the application may recover, and a leftover firewall rule
    # would be hard to diagnose. The exception is a failing new release or a regression, which is rolled back first.
    if [ -n "$is_healthy" ] || [ -z "$RELEASE_SWITCHED$APP_REGRESSED" ] || [ -n "$ROLLING_BACK" ]; then leaving_accept_connections; fi
    [ -n "$is_healthy" ] || fail "the application fails its health check: $APP_CHECK_SUMMARY
$(app_failure_logs)"
    log "app: healthy on $(app_address)"
    update_running_unit app-catch-up.service
    update_background_workers
    jobs_update_timers
    # Wait until the load balancers send requests here again, before the rollout stops the next server.
    [ -z "$was_out_of_rotation" ] || app_wait_until_in_rotation
    if is_managed_file $RELEASE_SOCKET; then
        wait_for 60 is_release_service_up || fail "app-release, which serves the release to peers, does not respond as expected on port $RELEASE_PORT: $RELEASE_SERVICE_RESPONSE
$(recent_logs 'app-release*')"
    fi
    finalize_release_activation
    ! has_saved_original_files || : >"$HOST_MANAGED_MARKER"
}

app_services_are_active() { systemctl -q is-active app && { [ ! -e "$STATIC_UNIT" ] || systemctl -q is-active app-static; }; }

# Whether a restart would leave the number of workers unchanged, given the server's share of database connections.
app_fits_database_share() {
    local share range
    { read -r share </etc/app/database-share && range=$(as_app_user timeout 5 head -c 64 /run/app-workers/share-range); } 2>/dev/null || return 0
    [ -z "$range" ] || { [ "$share" -ge "${range% *}" ] && [ "$share" -le "${range#* }" ]; } 2>/dev/null
}

# Stops the HAProxy agent-check service when its installation is rolled back. Load balancers keep the last weight that
# the agent reported, so it must report full weight first. New connections are still refused during that time.
app_stop_removed_agent() {
    ! is_managed_file $APP_AGENT_UNIT && systemctl -q is-active app-agent || return 0
    [ ! -e "$LEAVING_MARK" ] || mv "$LEAVING_MARK" "$INCOMING/leaving"
    sleep "$WEIGHT_UPDATE_SECONDS"
    systemctl stop app-agent
    [ ! -e "$INCOMING/leaving" ] || mv "$INCOMING/leaving" "$LEAVING_MARK"
}

app_agent_is_listening() { tcp_listeners | grep -qF "pid=$(unit_property app-agent MainPID),"; }

app_server_unapplied_files() {
    local path
    ! is_managed_file "$APP_UNIT" || app_is_healthy_and_current || echo "$APP_UNIT"
    ! is_managed_file "$RELEASE_SOCKET" || is_unit_running_and_enabled app-release.socket || echo "$RELEASE_SOCKET"
    shared_unapplied_files
    jobs_list_stopped_timers
    workers_list_unapplied_units
    for path in "$APP_AGENT_UNIT" "$CATCH_UP_UNIT" "$TICKLE_UNIT"; do
        if [ -e "$path" ] && ! is_unit_running_and_enabled "${path##*/}"; then echo "$path"; fi
    done
}

app_is_healthy_and_current() {
    # shellcheck disable=SC2046 # one word per path
    is_unit_running_and_enabled app && app_is_healthy && are_connection_files_current &&
        ! file_changed_while_running "$(running_process_start_time "$(unit_property app MainPID)")" "$APP_UNIT" "$APP_ENV" $(app_startup_env_files)
}

app_server_health_problem() {
    if is_shared_mount_missing; then
        echo "the shared storage is not mounted; see systemctl status $SHARED_UNIT.mount"
    elif [ -e "$CATCHING_UP_MARK" ]; then
        echo "the server has not caught up with its group's release; see journalctl -u app-catch-up.run"
    elif ! app_is_healthy; then
        echo "the application fails its health check: $APP_CHECK_SUMMARY"
    fi
}

app_server_leave_service() {
    local port
    port=$(setting $APP_ENV LISTEN_PORT)
    leaving_reject_connections "$port"
    app_wait_until_out_of_rotation
    wait_for "$DRAIN_SECONDS" are_ports_drained "$port" || log "drain timed out; connections still open: $(leaving_count_connections "$port")"
    workers_stop_elections
    jobs_wait_until_finished
    : >"$STOPPED"
    systemctl stop app
}

app_server_resume_service() {
    [ ! -e "$STOPPED" ] || systemctl start app || :
    workers_start_elections || :
}

# Prints the files with the database password and custom variables that the service reads at startup. A secret file may
# be pushed before the service is configured to read it.
app_startup_env_files() {
    local path
    grep -qs ^DATABASE_PASSWORD_FILE= $APP_ENV || echo $APP_SECRET_ENV
    ! has_connection_urls || echo "$CONNECTION_URLS_TEMPLATE"
    for path in $APP_CUSTOM_ENV $APP_CUSTOM_SECRET_ENV; do
        ! grep -qsxF "EnvironmentFile=$path" $APP_ENV_DROP_IN || echo "$path"
    done
}

# Checks the HTTP service that sends the release to peers. 403 means healthy, because a server is not its own peer.
is_release_service_up() {
    local self
    self=$(setting $APP_ENV LISTEN_ADDRESS)
    RELEASE_SERVICE_RESPONSE=$("$HERE/ask.sh" status "$self" "$RELEASE_PORT" / 20 "$self" 2>&1) || return 1
    [ "$RELEASE_SERVICE_RESPONSE" = 403 ]
}

# Fails if the linked release does not load. A `command` can only be checked by starting it.
app_check_release() {
    ! is_placeholder_needed || return 0
    [ -z "$(app_entry_point command)" ] || return 0
    "$(app_runtime)_check_release" >"$INCOMING/loading" 2>&1 || fail "the release does not load:
$(summarize_app_output <"$INCOMING/loading")"
}

# Prints the last log lines of the application's current run, the output of its last crash, and the output of the runtime's optional
# startup_errors hook.
app_failure_logs() {
    local run
    run=$(unit_property app InvocationID)
    recent_logs app ${run:+"_SYSTEMD_INVOCATION_ID=$run" + "INVOCATION_ID=$run"}
    [ ! -e "$STATIC_UNIT" ] || [ "$(unit_property app-static NRestarts)" = 0 ] || recent_logs app-static
    if [ "$(unit_property app NRestarts)" != 0 ]; then
        echo "The application keeps exiting. The output of its last failed run:"
        print_worker_or_app_crash app.service | summarize_app_output
    elif [ -n "$(app_entry_point command)$(app_entry_point jar)" ]; then
        listeners_explain_failure
    fi
    app_run_optional_hook startup_errors
}

# app_run_in_release_dir COMMAND…: runs COMMAND in the current release's folder, without affecting the service.
app_run_in_release_dir() {
    app_systemd_run "$CURRENT_LINK" --pipe -p RuntimeMaxSec="$APP_START_TIMEOUT_SECONDS" "$APP_EXEC" "$@" </dev/null
}

# Drains a running application first, because a restart drops connections that were accepted but not yet read. New
# connections stay blocked until the health check passes. A reload would expose clients to an unchecked release.
app_restart() {
    app_run_optional_hook before_drain
    data_stop_background_writers
    app_drain
    static_stop_server
    app_run_optional_hook after_drain
    # shellcheck disable=SC2046 # one word per unit
    ! is_data_move_due || systemctl stop app $(unit_property app ConsistsOf)
    data_move_to_linked_release
    systemctl reset-failed app 2>/dev/null || :
    systemctl restart app || {
        leaving_accept_connections
        fail "the application failed to start:
$(recent_logs app)"
    }
    log "app: restarted"
}

# If the application is running, blocks new connections and waits for the open ones to finish.
app_drain() {
    systemctl -q is-active app || return 0
    # shellcheck disable=SC2046 # one word per port
    set -- $(app_ports)
    leaving_reject_connections "$@"
    wait_for "$DRAIN_SECONDS" are_ports_drained "$@" || log "drain timed out; the restart closes these connections: $(leaving_count_connections "$@")"
}

# Reloads gracefully. If the runtime cannot run old and new workers side by side, drains and restarts instead.
app_reload() {
    if [ "$(unit_property app CanReload)" != yes ]; then
        app_restart
        return
    fi
    app_worker_pids >"$INCOMING/old-workers"
    systemctl reload app
    wait_for 40 are_old_workers_replaced || fail "the reload failed: the new release did not replace the application's old worker processes:
$(recent_logs app)"
    log "app: reloaded"
}

app_worker_pids() { ps --no-headers -o pid --ppid "$(unit_property app MainPID)" | tr -d ' '; }

# For wait_for: returns 2 (give up) if app.service has exited, which happens when the release does not load.
are_old_workers_replaced() {
    systemctl -q is-active app || return 2
    app_worker_pids >"$INCOMING/workers" || return 1
    [ -s "$INCOMING/workers" ] && ! grep -qxF -f "$INCOMING/old-workers" "$INCOMING/workers"
}

# Prints the new and previous listen ports, because the running application may use either configuration.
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

# Waits until the application passes its health checks.
app_wait_until_healthy() {
    BAD_STATUS_SINCE=
    wait_for "$APP_START_TIMEOUT_SECONDS" app_poll_health
}

# Runs the health checks once. Returns 2 (wait_for gives up) once the status has been wrong for BAD_RESPONSE_SECONDS.
app_poll_health() {
    ! app_is_healthy "$HEALTH_BASELINE_FILE" || return 0
    # Give up after 5 restarts of a new release. A server's first release is exempt: the database may not be up yet.
    if [ -e "$ROLLBACK_RELEASE_FILE" ] && [ "$(unit_property app NRestarts)" -ge 5 ]; then return 2; fi
    case $APP_CHECK_RESULT in [1-5]??) ;; *) return 1 ;; esac
    BAD_STATUS_SINCE=${BAD_STATUS_SINCE:-$(uptime_centiseconds)}
    [ $(($(uptime_centiseconds) - BAD_STATUS_SINCE)) -lt $((BAD_RESPONSE_SECONDS * 100)) ] || return 2
    return 1
}
