#!/bin/sh
# Keeps the files that the application writes, when its release changes or is deleted. Sourced by role-app-server.sh.
#
# They move from release to release while the application is stopped. A symlink to a common folder would not do, because
# a writable folder also holds caches and the release's own files. app-data.py does the work, as the application's user.
set -eu

DATA_RELEASES_FILE=$STATE/data-releases # the releases that were linked since the data last moved, oldest first
KEPT_DATA_DIR=$APP_ROOT/kept
SHIPPED_FILE=.ha-cluster-shipped # in a release; see app-data.py
UPLOAD_FOLDERS_FILE=/etc/ha-cluster/upload-folders # exists if an image's data must be shared; see uploadFolders.ts

data_packages() { [ ! -e "$INCOMING/files$WRITABLE_FOLDERS_FILE" ] || echo python3; }

run_app_data() {
    install -d -o www-data -g www-data -m 0700 "$KEPT_DATA_DIR"
    as_app_user env FOLDER_LISTS="$(grep -Hs . /etc/ha-cluster/*-folders)" "$HERE/app-data.py" "$@" </dev/null
}

is_app_image() { [ -d "$APP_ROOT/images/$(basename "$(readlink -e "$1")")" ]; }

has_data_folders() { [ -e "$WRITABLE_FOLDERS_FILE" ] || is_app_image "$1"; }

# data_record_shipped_files RELEASE_DIR: call it before the release's folders become writable.
data_record_shipped_files() {
    local shipped
    has_data_folders "$1" || return 0
    shipped=$(run_app_data record "$1")
    [ "$shipped" = "$(read_release_record "$1" $SHIPPED_FILE)" ] || write_release_record "$1" $SHIPPED_FILE 0644 "$shipped"
}

# data_require_shared_volumes PATH: refuses a new image that would keep different files on each server. A release that
# has served here before is exempt, so that neither an upgrade nor a rollback is blocked.
data_require_shared_volumes() {
    local folders
    [ -e $UPLOAD_FOLDERS_FILE ] && [ "$1" != "$(readlink "$CURRENT_LINK")" ] || return 0
    ! grep -qsxF -e "$1" "$SERVED_RELEASES_FILE" || return 0
    # A new server only joins its group.
    release_is_linked || [ -e "$SAMPLE_ALLOWED_MARKER" ] || return 0
    folders=$(run_app_data unshared "$APP_ROOT/$1")
    folders=$(printf %s "$folders" | paste -s -d , | sed 's/,/, /g')
    [ -z "$folders" ] || fail "the image of ${1##*/} keeps its data in $folders, so each server of the group would have different files.
Add \`shared: [$folders]\` to the group (see docs/storage.md), or \`disposable: [$folders]\` if those files may be lost."
}

# data_lend_to_release RELEASE_DIR: links to the running release's files until they move. A migration needs them, and so
# does a running application that reaches them through /srv/app/current.
data_lend_to_release() {
    has_data_folders "$1" && [ -d "$CURRENT_LINK" ] && [ "$(readlink -e "$CURRENT_LINK")" != "$(readlink -e "$1")" ] || return 0
    run_app_data lend "$1" "$CURRENT_LINK"
}

# Call it before /srv/app/current changes.
data_record_linked_release() { ! readlink -e "$CURRENT_LINK" >>"$DATA_RELEASES_FILE" || sync "$DATA_RELEASES_FILE"; }

is_data_move_due() { [ -s "$DATA_RELEASES_FILE" ] && has_data_folders "$CURRENT_LINK"; }

# Workers and jobs stay in their release, where they would miss the files that move. An open log follows its file.
data_stop_background_writers() {
    local others
    is_data_move_due || return 0
    others=$(grep -vxF -e "$(readlink -e "$CURRENT_LINK")" "$DATA_RELEASES_FILE") || return 0
    # shellcheck disable=SC2086 # one word per release
    [ -n "$(run_app_data list $others)" ] || return 0
    data_stop_workers_and_jobs
}

data_stop_workers_and_jobs() {
    systemctl stop 'app-worker-*' 'app-election-*'
    wait_for "$DRAIN_SECONDS" are_jobs_finished || log "warning: a scheduled job is still running, and no longer sees the application's files"
}

# Moves the data into the linked release. The application must be stopped. An interrupted move can be repeated.
data_move_to_linked_release() {
    if is_data_move_due; then
        # shellcheck disable=SC2046 # one word per release
        run_app_data move "$CURRENT_LINK" $(cat "$DATA_RELEASES_FILE")
        sync -f "$APP_ROOT"
    fi
    rm -f "$DATA_RELEASES_FILE"
}

# data_keep_from_release RELEASE_DIR: call it before a release is deleted, and don't delete it if this fails.
data_keep_from_release() {
    [ -d "$1" ] || return 0
    is_app_image "$1" || [ -n "$(find "$1" -user www-data -type f -print -quit)" ] || return 0
    run_app_data keep "$1" && sync -f "$APP_ROOT"
}

# data_drop_from_copy RELEASE_DIR: a peer's data must not mix with this server's.
data_drop_from_copy() { ! has_release_record "$1" $SHIPPED_FILE || run_app_data reset "$1"; }
