#!/bin/sh
# The role hooks of a store server. Sourced by roles.sh. Each store's kind-NAME.sh must define:
#   NAME_node_problem ADDRESS    prints why the server at ADDRESS is unhealthy, or nothing if it is healthy. The line
#                                ends with STORE_SYNCING_SUFFIX if the server only needs more time
# These hooks are optional:
#   NAME_check_upgrade VERSION   fails if the installed package cannot be replaced by VERSION, which is downloaded
#   NAME_prepare_startup         runs before the units start. A new server joins its peers, or bootstraps the store if
#                                the file STORE_BOOTSTRAP_PERMIT exists
#   NAME_is_member ADDRESS       whether that server belongs to a bootstrapped store; see store_should_bootstrap
#   NAME_join                    runs repeatedly after the units have started, until the server is healthy
#   NAME_apply_cluster_settings  applies the cluster-wide settings at the end of each push
#   NAME_removal_blocker         prints the data that only this server has, even though its peers are healthy.
#                                Returns 2 if waiting will not help
#   NAME_has_clients             whether the load balancers send clients to this server, even if it is unhealthy
#   NAME_is_loading_data         whether the server is loading data in the background, from disk or from a peer
#   NAME_rejects_login           whether the server rejects the application's login; a timeout does not count.
#                                NAME_apply_passwords or NAME_apply_cluster_settings must repair the login
#   NAME_warnings                prints "PROBLEM => FIX" for each problem that may cause an outage; used by verify
#   NAME_backup_packages         prints the packages that backup-NAME.sh needs
#   NAME_hand_over_leadership    hands this server's duties to a peer before the units stop, while all peers are healthy
#   NAME_is_writer               whether this server is the elected writer; see tiers/elected
#   NAME_force_quorum            makes this server a quorum on its own; see store-promote.sh
#   NAME_apply_passwords [only]  applies STORE_SECRETS and STORE_EXTRA_PASSWORDS. "only" revokes all other passwords
set -eu

STORE_FACTS=/etc/ha-cluster/store           # this store server's settings; see ../render/files.ts
STORE_SECRETS=/etc/ha-cluster/secrets/store # defines CLIENT_PASSWORD and PEER_PASSWORD
# shellcheck disable=SC2034 # used by kind-*.sh
STORE_EXTRA_PASSWORDS=$STATE/store-accepted # OTHER_CLIENT_PASSWORDS and OTHER_PEER_PASSWORDS, during a rotation
STORE_BOOTSTRAP_PERMIT=$STATE/store-may-found
STORE_DEPLOYED_MARKER=$STATE/store-served # exists once a push has completed on this server
STORE_SYNC_SECONDS=240 # time allowed for a full copy from a peer
STORE_PEER_WAIT_SECONDS=35
STORE_SYNCING_SUFFIX='yet' # the last word of a health message if the server is only syncing; mongodb.py prints it too
# This unit exists while a restore blocks application connections; see backup-store.sh.
STORE_BLOCK_CLIENTS_UNIT=/etc/systemd/system/ha-cluster-shut.service

. "$HERE/backup-push.sh"
. "$HERE/elected-push.sh"
for each in "$HERE"/kind-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

# store_setting KEY: prints a value from the store's installed settings file, or from the incoming one on a new server.
# Prints nothing while a new server receives its secret files, which arrive first.
store_setting() {
    local tree
    for tree in '' "$INCOMING/files"; do
        if [ -e "$tree$STORE_FACTS" ]; then
            setting "$tree$STORE_FACTS" "$1"
            return
        fi
    done
}

call_store_hook() {
    local hook
    hook=$(store_setting STORE)_$1
    shift
    ! command -v "$hook" >/dev/null || "$hook" "$@"
}

store_systemctl() { store_setting UNITS | xargs -r systemctl "$@"; }

store_packages() {
    echo "nftables $(store_setting PACKAGES)" | xargs -n 1
    backup_packages "$(call_store_hook backup_packages)"
}

store_daemons() { store_setting UNITS | xargs -n 1 | sed 's/\.service$//'; }

store_version_key() { echo "stores.$(store_setting STORE).version"; }

store_check_repositories() {
    is_package_repository_usable || fail "apt cannot read the repository:
$(tail -n 6 "$APT_LOG" | sed 's/^/    /')
Check stores.$(store_setting STORE).repository, its repositoryKey, and this server's network access$(network_has_name_server || echo ": it has no name server, see \`nameservers\`")"
}

store_exists_on_peers() {
    local peer
    for peer in $(store_setting PEERS); do
        ! call_store_hook is_member "$peer" || return 0
    done
    return 1
}

store_should_bootstrap() { [ -e "$STORE_BOOTSTRAP_PERMIT" ] && ! store_exists_on_peers; }

store_require_peer_or_bootstrap() {
    [ -e "$STORE_DEPLOYED_MARKER" ] || store_should_bootstrap || wait_for $STORE_PEER_WAIT_SECONDS store_exists_on_peers ||
        fail "This server has no data and found no peer to copy it from. Start the other servers.
If they are permanently lost, see \"Stores\" in docs/recover-a-database.md."
}

# store_warn_disk_usage PATH: prints a warning if the file system of PATH is at least 80% full.
store_warn_disk_usage() {
    df --output=pcent "$1" | awk -v hint="delete data, or enlarge the disk, in a cloud with a larger stores.$(store_setting STORE).flavor" '
        NR == 2 && $1 + 0 >= 80 { print "the disk is " $1 " full => " hint }
    '
}

store_health_problem() { call_store_hook node_problem "$(store_setting NODE)"; }

store_is_healthy() { [ -z "$(store_health_problem)" ]; }

# store_peers_are_healthy: succeeds if all peers are healthy. Otherwise STORE_PEER_PROBLEMS holds the reasons.
store_peers_are_healthy() {
    local peer
    STORE_PEER_PROBLEMS=$(for peer in $(store_setting PEERS); do call_store_hook node_problem "$peer" | sed "s/^/    $peer: /"; done)
    [ -z "$STORE_PEER_PROBLEMS" ]
}

# For wait_for: returns 0 if all peers are healthy, 1 if they are only syncing, and 2 if any has another problem.
store_poll_syncing_peers() {
    ! store_peers_are_healthy || return 0
    if echo "$STORE_PEER_PROBLEMS" | grep -qv "$STORE_SYNCING_SUFFIX\$"; then return 2; fi
    return 1
}

store_seconds_until_deadline() { echo $((STORE_DEADLINE - $(uptime_centiseconds) / 100)); }

# All waits share one deadline: a decommission is killed without a message after 300 s (components/oneTimeCommands.ts).
store_require_safe_to_stop() {
    STORE_DEADLINE=$(($(uptime_centiseconds) / 100 + STORE_SYNC_SECONDS))
    wait_for $STORE_PEER_WAIT_SECONDS store_peers_are_healthy || wait_for "$(store_seconds_until_deadline)" store_poll_syncing_peers || fail "Cannot stop this server while a peer is unhealthy:
$STORE_PEER_PROBLEMS
Restore the previous stack file and repair the peers first: ha-cluster verify --repair"
    wait_for "$(store_seconds_until_deadline)" store_is_removable || fail "Cannot stop this server, because it holds data that no peer has:
$STORE_REMOVAL_BLOCKER"
}

# store_is_removable: succeeds if the peers have all of this server's data. Otherwise sets STORE_REMOVAL_BLOCKER.
store_is_removable() {
    STORE_REMOVAL_BLOCKER=$(call_store_hook removal_blocker) || return $?
    [ -z "$STORE_REMOVAL_BLOCKER" ]
}

store_is_in_service() {
    [ -e "$STORE_DEPLOYED_MARKER" ] || return 1
    store_is_healthy || "$(store_setting STORE)_has_clients" 2>/dev/null
}

store_pre_install() {
    local package version path
    [ ! -e $STORE_BLOCK_CLIENTS_UNIT ] || ! grep -qE '^removed /etc/ha-cluster/(secrets/)?backup' "$INCOMING/changes" ||
        fail "Cannot remove the backup configuration: an unfinished restore blocks applications on this server, and unblocking them needs that configuration. First run: ha-cluster restore --reopen"
    if grep -q " $SOURCES\$" "$INCOMING/changes"; then store_check_repositories; fi
    [ "$(store_setting ONE_WAY)" != yes ] || list_mismatched_packages "$INCOMING/files$VERSIONS" | while read -r package version; do
        dpkg --compare-versions "$version" gt "$(package_version "$package")" ||
            fail "Cannot downgrade $package from $(package_version "$package"): older versions cannot read its data. Set $(store_version_key) to the installed version."
    done
    download_pinned_packages "$INCOMING/files$VERSIONS"
    if has_package_version_changes; then call_store_hook check_upgrade "$(cut -d ' ' -f 2 "$INCOMING/packages")"; fi
    for path in $(store_setting RESTARTS_FOR); do
        if grep -q " $path\$" "$INCOMING/changes" && store_is_in_service; then
            store_require_safe_to_stop
            return
        fi
    done
}

store_stop() {
    if store_is_in_service; then
        store_require_safe_to_stop
        call_store_hook hand_over_leadership
    fi
    store_systemctl stop
}

store_apply_config() {
    local daemon
    reload_unit_files
    apply_network_config
    elected_update_monitor_service
    if ! is_managed_file $STORE_FACTS; then
        store_systemctl stop 2>/dev/null || :
        store_systemctl -q disable 2>/dev/null || :
        apply_backup_settings
        return
    fi
    plan_package_version_changes
    # shellcheck disable=SC2046 # one word per path
    if has_package_version_changes || file_changed $(store_setting RESTARTS_FOR); then store_stop; fi
    apply_package_version_changes
    # Once the new version has started, a rollback must keep it, because the old version can no longer read the data.
    [ "$(store_setting ONE_WAY)" != yes ] || rm -f "$REPLACED"
    call_store_hook prepare_startup
    for daemon in $(store_daemons); do keep_running_at_boot "$daemon"; done
    store_systemctl start --no-block
    store_wait_until_healthy
    if file_changed $STORE_SECRETS || store_rejects_login; then call_store_hook apply_passwords; fi
    call_store_hook apply_cluster_settings
    : >"$STORE_DEPLOYED_MARKER"
    rm -f "$STORE_BOOTSTRAP_PERMIT"
    log "$(store_setting STORE): healthy"
    apply_backup_settings
    # A server that is created during a restore must block applications as the writer does.
    # Errors are ignored, because the first servers of a store have no writer to query.
    # shellcheck disable=SC2031 # the installed file is intended, not the path that a subshell sets
    ! is_managed_file "$BACKUP_SETTINGS" || "$HERE/backup.sh" follow 2>/dev/null || :
}

store_wait_until_healthy() {
    local daemon
    ! wait_for $STORE_SYNC_SECONDS store_poll_startup || return 0
    ! store_describe_ongoing_sync | grep . >&2 || exit "$EXIT_STILL_RUNNING"
    fail "$(store_setting STORE) did not become healthy: $(store_health_problem)
$(for daemon in $(store_daemons); do recent_logs "$daemon"; done)"
}

store_is_loading_data() { "$(store_setting STORE)_is_loading_data" 2>/dev/null; }

store_rejects_login() { [ -e "$STORE_DEPLOYED_MARKER" ] && "$(store_setting STORE)_rejects_login" 2>/dev/null; }

store_describe_ongoing_sync() { ! store_is_loading_data || echo "This server is still loading data in the background. Run pulumi up again to wait for it."; }

# For wait_for: returns 2 if a daemon has exited with an error, because waiting will not help.
store_poll_startup() {
    ! store_is_healthy || return 0
    ! store_systemctl show -p Result | grep -qx Result=exit-code || return 2
    call_store_hook join || :
    return 1
}

store_unapplied_files() {
    local daemon path
    is_managed_file $STORE_FACTS || return 0
    backup_unapplied_files
    elected_unapplied_files
    for daemon in $(store_daemons); do
        if ! is_unit_running_and_enabled "$daemon"; then
            echo $STORE_FACTS
            return
        fi
        for path in $(store_setting RESTARTS_FOR); do
            ! file_changed_while_running "$(running_process_start_time "$(unit_property "$daemon" MainPID)")" "$path" || echo "$path"
        done
    done
    if ! store_is_loading_data && ! wait_for 5 store_is_healthy; then
        store_setting RESTARTS_FOR | xargs -n 1
    elif [ ! -e "$STORE_DEPLOYED_MARKER" ] || ! store_is_healthy || store_rejects_login; then
        echo $STORE_FACTS # makes the push wait until the store is healthy, without restarting it
    fi
}

# Checks the peers even if this server is unhealthy: it may hold the only copy, and its disk may be about to be deleted.
store_leave_service() {
    store_require_safe_to_stop
    store_stop
}

store_resume_service() { store_systemctl start --no-block || :; }

store_step_down() {
    [ ! -e $STORE_BLOCK_CLIENTS_UNIT ] && call_store_hook is_writer || return 0
    store_peers_are_healthy || fail "Cannot hand over the writer role while a peer is unhealthy:
$STORE_PEER_PROBLEMS"
    trap store_resume_service EXIT
    trap 'exit 143' TERM
    call_store_hook hand_over_leadership
}
