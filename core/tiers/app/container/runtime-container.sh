#!/bin/sh
# Runtime hooks for container images. Sourced by role-app-server.sh, which describes the hooks.
set -eu

CONTAINER_SETTINGS=/etc/app/container.json
CONTAINER_FOLDERS_FILE=/etc/ha-cluster/image-folders # the folders that are copied out of an image, one per line
CONTAINER_EXPORTS_FILE=.ha-cluster-exported # in a release: those that it has
CONTAINER_OWN_COMMAND='@CONTAINER_OWN_COMMAND@'

# Loaded on demand, so that the list of packages can be read from this file alone.
container_load_helpers() {
    . "$HERE/unpack-image.sh"
    . "$HERE/pull-image.sh"
    . "$HERE/renew-image.sh"
}

container_packages() { printf '%s\n' busybox-static ca-certificates python3 skopeo umoci; }

container_config_files() { echo $CONTAINER_SETTINGS; }

container_validate_config() { :; }

container_prepare_startup() { update_running_unit app-ports.service; }

container_prepare_release() {
    local release image folder exported
    release=$(readlink -e "$1") || return 0
    [ "${release##*/}" != "${SAMPLE_RELEASE##*/}" ] || return 0
    container_load_helpers
    discard_release_build
    install -d -m 0700 "$BUILD_DIR"
    image=$IMAGES_DIR/${release##*/}
    # Without the record, the unpacked image is left from an earlier release of the same name.
    has_release_record "$release" $CONTAINER_EXPORTS_FILE || rm -rf "${IMAGES_DIR:?}/${release##*/}"
    [ -d "$image" ] || unpack_release_image "$release" "$image"
    if [ -e "$image/shared" ]; then
        record_image_shared_folders "$image"
    elif [ "$image" != "$(locate_linked_image)" ]; then
        # 0.3.0 did not record its variables.
        : >"$image/variables"
        adopt_image_links "$image"
    fi
    has_release_record "$release" $CONTAINER_EXPORTS_FILE || write_release_record "$release" $CONTAINER_EXPORTS_FILE 0600 ''
    container_check_image "$release"
    exported=$(read_release_record "$release" $CONTAINER_EXPORTS_FILE)
    # shellcheck disable=SC2013 # one word per folder
    for folder in $(cat $CONTAINER_FOLDERS_FILE 2>/dev/null); do
        ! is_folder_exported "$folder" "$exported" || continue
        export_image_folder "$release" "$folder"
        exported="$exported $folder"
        write_release_record "$release" $CONTAINER_EXPORTS_FILE 0600 "$exported"
    done
}

container_before_drain() {
    is_app_image "$CURRENT_LINK" || return 0
    container_load_helpers
    discard_release_build
    install -d -m 0700 "$BUILD_DIR"
    prepare_image_renewal
}

container_after_drain() { ! is_app_image "$CURRENT_LINK" || finish_image_renewal; }

# is_folder_exported FOLDER "FOLDER…"
is_folder_exported() {
    local parent
    for parent in $2; do case $1/ in "$parent"/*) return 0 ;; esac; done
    return 1
}

container_check_image() {
    local release="$1"
    if [ "$(app_entry_point command)" = "$CONTAINER_OWN_COMMAND" ]; then set --; else set -- /bin/sh; fi
    (cd "$release" && as_app_user timeout 120 "$HERE/run-in-image.py" check "$@") 2>"$INCOMING/why" ||
        fail "cannot run the image of ${release##*/}. $(redact <"$INCOMING/why")"
}

container_prune_releases() {
    container_load_helpers
    prune_unused_images
}

container_resolve_image() {
    container_load_helpers
    resolve_image_digest "$1"
}
