#!/bin/sh
# push.sh ROLE BUNDLE [WHO] <bundle: applies a set of configuration files completely, or leaves the server unchanged.
#
#   ROLE    load-balancer, database, witness, store, storage, app-server or host; see roles.sh
#   BUNDLE  files (not confidential) or secrets; each is pushed separately. "packages" takes the files of a new server,
#           and only installs the packages that they need.
#   WHO     the author of the change, for the server's push history
#
# Validates the new files with the server's own daemons, saves the current files, renames the new ones into place, then
# reloads and health-checks the affected daemons. On failure, it rolls back and exits with 1. Pushing the same bundle
# again only starts or reloads daemons that are stopped or out of date. Runs as root; see bundle.sh for the format.
set -eu
umask 077
# Changing an IP address can drop the SSH connection, and this script must still finish.
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/bundle.sh"
. "$HERE/roles.sh"
. "$HERE/validate.sh"
. "$HERE/differences.sh"

UNREPORTED_ROLLBACK=$STATE/taken-back # exists if an interrupted push was rolled back and that has not been reported yet

usage() {
    echo "usage: push.sh ROLE files|secrets|packages [WHO] <bundle" >&2
    exit 2
}

lock_server_and_prepare_dirs() {
    mkdir -p "$STATE"
    chmod 0700 "$STATE"
    mkdir -p "${REASON%/*}"
    lock_server
    files_require_disk_space "$STATE"
}

recover_interrupted_push() {
    local interrupted
    interrupted=$(files_undo_interrupted_push)
    rm -rf "$INCOMING"
    mkdir -p "$INCOMING/files"
    if [ -n "$interrupted" ]; then
        printf '%s\n' "$interrupted" >"$INCOMING/carried"
        RECOVERY_PENDING=yes
        : >"$UNREPORTED_ROLLBACK"
    fi
    # Output is hidden while secrets are pushed, so the next push of configuration files reports the rollback.
    if [ "$BUNDLE" = files ] && [ -e "$UNREPORTED_ROLLBACK" ]; then
        rm "$UNREPORTED_ROLLBACK"
        log "An earlier push was interrupted. The previous files were restored."
    fi
}

receive_bundle() {
    local path
    timeout 60 cat >"$INCOMING/bundle" || fail "The bundle was not received within 60 s. Run pulumi up again."
    list_bundle_files "$INCOMING/bundle" >"$INCOMING/list"
    if [ -e "$STATE/owned/$OTHER_BUNDLE" ]; then
        path=$(cut -d ' ' -f 3 "$INCOMING/list" | grep -xF -m 1 -f "$STATE/owned/$OTHER_BUNDLE") || path=
        [ -z "$path" ] || fail "$path already belongs to the $OTHER_BUNDLE bundle"
    fi
    unpack_bundle "$INCOMING/bundle" "$INCOMING/list" "$INCOMING/files"
}

register_all_secrets() {
    local path
    if [ "$BUNDLE" = secrets ]; then register_secrets "$INCOMING/files"; fi
    cat "$STATE/owned/secrets" "$OBSOLETE_SECRETS" 2>/dev/null | while read -r path; do register_secrets "$path"; done
}

compare_bundle_with_disk() {
    call_role_hook prepare_files
    add_boot_network_files "$INCOMING/list" "$INCOMING/files"
    set_bundle_permissions "$INCOMING/list" "$INCOMING/files"
    files_list_changes "$BUNDLE" "$INCOMING/list" "$INCOMING/files" >"$INCOMING/changes"
    list_boot_network_file_changes "$INCOMING/list" >>"$INCOMING/changes"
    [ "$BUNDLE" = secrets ] || files_list_unused_secrets "$INCOMING/list" "$INCOMING/files" >>"$INCOMING/changes"
    call_role_hook filter_changes
}

# A new server receives its secrets before any configuration, so there is nothing to validate or reload yet.
is_initial_secrets_push() { [ "$BUNDLE" = secrets ] && [ ! -s "$STATE/owned/files" ]; }

# show_differences: on the first push to an adopted host, prints a diff of its original files, with passwords redacted.
show_differences() {
    local kind path
    if ! has_saved_original_files || [ -e "$HOST_MANAGED_MARKER" ] || [ "$BUNDLE" != files ]; then return 0; fi
    if uses_original_config; then return 0; fi # the operator's own files contain secrets in unknown places
    while read -r kind path; do
        [ "$kind" = changed ] || continue
        print_file_difference "$path" <"$INCOMING/files$path" || :
    done <"$INCOMING/changes" | redact
}

run_pre_install_checks() {
    validate_bundle "$INCOMING/list" "$INCOMING/files"
    call_role_hook pre_install
}

# apply_previous_files: applies the restored files, and restores the previous package versions; see plan_package_version_changes.
apply_previous_files() {
    ROLLING_BACK=yes
    update_running_daemons
}

install_and_apply_files() {
    install_files "$BUNDLE" "$INCOMING/list" "$INCOMING/files" "$INCOMING/changes"
    is_initial_secrets_push || update_running_daemons
}

# A server that has begun a push of its files may be in service, so its packages wait for the next one.
install_packages_of_new_server() {
    if [ -s "$STATE/owned/files" ] || [ -e "$JOURNAL" ]; then return 0; fi
    trap 'packages_allow_daemon_starts; rm -rf "$INCOMING"' EXIT
    trap 'exit 143' INT TERM
    recover_interrupted_push
    run_push_step receive_bundle
    [ -z "$STEP_FAILED" ] || reject_push "the bundle is malformed"
    run_push_step install_packages
    [ -z "$STEP_FAILED" ] || reject_push "required packages could not be installed"
}

[ $# -eq 2 ] || [ $# -eq 3 ] || usage
ROLE=$1 BUNDLE=$2 WHO=${3:-} ROLLING_BACK=
is_known_role || usage
case $BUNDLE in files | packages) BUNDLE=files OTHER_BUNDLE=secrets ;; secrets) OTHER_BUNDLE=files ;; *) usage ;; esac
RUN_START_TIME=$(uptime_centiseconds)

lock_server_and_prepare_dirs
if [ "$2" = packages ]; then
    install_packages_of_new_server
    exit 0
fi
trap clean_up_push_on_exit EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
packages_allow_daemon_starts
cancel_leaving_service
recover_interrupted_push

run_push_step receive_bundle
register_all_secrets
[ -z "$STEP_FAILED" ] || reject_push "the bundle is malformed"
run_push_step install_packages
[ -z "$STEP_FAILED" ] || reject_push "required packages could not be installed"
run_push_step compare_bundle_with_disk
[ -z "$STEP_FAILED" ] || reject_push "the bundle is incompatible with this server"

if [ ! -s "$INCOMING/changes" ]; then
    PUSH_OUTCOME='nothing to change'
    finish_interrupted_push_rollback
    if [ -z "$STEP_FAILED" ]; then
        files_record_managed_paths "$BUNDLE" "$INCOMING/list"
        files_prune_obsolete_secret_list
    fi
    if [ -z "$STEP_FAILED" ] && [ "$BUNDLE" = files ]; then repair_running_state; fi
    [ -n "$STEP_FAILED" ] || log "$ROLE $BUNDLE: $PUSH_OUTCOME ($(seconds_since "$RUN_START_TIME") s)"
    [ -z "$STEP_FAILED" ] || exit 1
    exit 0
fi
# shellcheck disable=SC2046 # one word per path; paths contain no spaces
run_push_step files_require_disk_space $(cut -d ' ' -f 2 "$INCOMING/changes")
[ -z "$STEP_FAILED" ] || reject_push "a disk is full"
if [ "$BUNDLE" = files ]; then
    run_push_step write_running_config_drift "$INCOMING/unapplied"
    [ -z "$STEP_FAILED" ] || reject_push "the state of this server could not be determined"
fi
if ! is_initial_secrets_push; then
    run_push_step run_pre_install_checks
    [ -z "$STEP_FAILED" ] || reject_push "the new files failed validation"
fi

log "$ROLE $BUNDLE: $(wc -l <"$INCOMING/changes") of $(grep '^removed ' "$INCOMING/changes" | cat "$INCOMING/list" - | wc -l) files differ"
while read -r line; do log "  $line"; done <"$INCOMING/changes"
show_differences
{
    cut -d ' ' -f 2- "$INCOMING/changes"
    [ -z "$RECOVERY_PENDING" ] || cat "$INCOMING/carried"
    [ "$BUNDLE" = secrets ] || cat "$INCOMING/unapplied"
} | sort -u >"$INCOMING/paths"
files_save_for_rollback "$BUNDLE" "$INCOMING/changes"
record_pre_push_config_dirs "$STATE/previous/$BUNDLE/root"
record_unmanaged_network_entries
files_begin_push_journal "$BUNDLE" "$INCOMING/paths"
CHANGE_IN_PROGRESS=yes
run_push_step install_and_apply_files
if [ "$STEP_FAILED" = "$EXIT_STILL_RUNNING" ]; then
    end_push_without_rollback
    exit 1
fi
if [ -n "$STEP_FAILED" ]; then
    roll_back_push
    exit 1
fi
CHANGE_IN_PROGRESS=
files_remove_push_journal
files_prune_obsolete_secret_list
rm -rf "$STATE/refused/$BUNDLE"
append_to_push_history changed
log "$ROLE $BUNDLE: done in $(seconds_since "$RUN_START_TIME") s"
