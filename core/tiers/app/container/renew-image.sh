#!/bin/sh
# Gives the application a fresh copy of its image when a variable changes, because an entry point that fills in
# placeholders works only once. Sourced after unpack-image.sh.
set -eu

FRESH_IMAGE_DIR=$IMAGES_DIR/.fresh # see app-data.py

locate_linked_image() { echo "$IMAGES_DIR/$(basename "$(readlink -e "$CURRENT_LINK")")"; }

# is_image_outdated IMAGE_DIR: 0.3.0 kept no record, so only the current push can tell.
is_image_outdated() {
    if [ -e "$1/variables" ]; then
        [ "$(cat "$1/variables")" != "$(hash_image_variables)" ]
    else
        # shellcheck disable=SC2046 # one word per path
        file_changed "$APP_ENV" $(app_startup_env_files)
    fi
}

# Does the slow part while the application still serves.
prepare_image_renewal() {
    local image
    image=$(locate_linked_image)
    rm -rf "$FRESH_IMAGE_DIR"
    if is_image_outdated "$image"; then
        unpack_release_image "$(readlink -e "$CURRENT_LINK")" "$FRESH_IMAGE_DIR"
    elif [ -e "$image/shared" ]; then
        return 0
    fi
    data_stop_workers_and_jobs
}

finish_image_renewal() {
    local image
    image=$(locate_linked_image)
    [ -d "$FRESH_IMAGE_DIR" ] || [ ! -e "$image/shared" ] || return 0
    systemctl stop app
    [ -e "$image/shared" ] || adopt_image_links "$image"
    if [ -d "$FRESH_IMAGE_DIR" ]; then
        [ -e "$image/shared" ] || fail "cannot apply the new variables before the image's files are on the shared storage."
        run_app_data renew "$CURRENT_LINK" 2>&1 || fail "cannot keep the volumes of ${image##*/} for its fresh file system."
        sync -f "$IMAGES_DIR"
        # RENAME_EXCHANGE, so that a power loss leaves one complete image.
        python3 -Ic 'import ctypes, os, sys; sys.exit(ctypes.CDLL(None).renameat2(-100, os.fsencode(sys.argv[1]), -100, os.fsencode(sys.argv[2]), 2))' \
            "$FRESH_IMAGE_DIR" "$image" || fail "cannot replace $image, because its file system cannot exchange two folders."
        sync "$IMAGES_DIR"
        rm -rf "$FRESH_IMAGE_DIR"
        log "app: the variables have changed, so the image gets a fresh file system"
    fi
    record_image_variables "$image"
}

# adopt_image_links IMAGE_DIR: call it while nothing runs in an image of 0.3.0, whose shared folders were symlinks. If
# the entry point has replaced one with a folder, a mount would hide the uploads in it.
adopt_image_links() {
    local folder
    # shellcheck disable=SC2013 # one word per folder
    for folder in $(cat "$SHARED_FOLDERS_FILE" 2>/dev/null); do
        [ "$(as_app_user timeout 5 realpath -qe "$1/root/$folder")" = "$1/root/$folder" ] || continue
        if is_shared_mount_missing || ! timeout -s KILL 600 setpriv --reuid=www-data --regid=www-data --clear-groups \
            "$HERE/copy-shared-folder.sh" "$1/root" "$folder" "$SHARED_MOUNT_POINT" 9>&-; then
            log "warning: cannot copy $1/root/$folder to the shared storage, so it stays on this server until the next restart. Run: ha-cluster verify"
            return 0
        fi
    done
    record_image_shared_folders "$1"
}
