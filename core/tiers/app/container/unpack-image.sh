#!/bin/sh
# Unpacks the image of a release. Sourced by runtime-container.sh.
#
# A release holds an OCI layout, whose blobs are hard links into LAYER_STORE. Each server unpacks it to IMAGES_DIR/NAME:
#   config.json  the image's entry point, environment and so on
#   root/        its files. They belong to the application, so root never opens them
#   shared       the group's shared folders, which run-in-image.py mounts
#   variables    a hash of the variables with which the entry point has run in root/; see renew-image.sh
set -eu

IMAGE_LAYOUT='@IMAGE_LAYOUT@'
IMAGES_DIR=$APP_ROOT/images
LAYER_STORE=$APP_ROOT/layers
MAX_IMAGE_GIB=10

require_room_for_image() { RETRY_COMMAND='the deployment' "$HERE/release-room.sh" .new 0 "$1" "$APP_ROOT/none"; }

hash_image_variables() { unit_property app EnvironmentFiles | cut -d ' ' -f 1 | xargs -r grep -hs '' | sha256sum; }

record_image_variables() { hash_image_variables | install -m 0600 /dev/stdin "$1/variables"; }

record_image_shared_folders() {
    { cat "$SHARED_FOLDERS_FILE" 2>/dev/null || :; } | install -m 0644 /dev/stdin "$1/shared.new"
    sync "$1/shared.new"
    mv "$1/shared.new" "$1/shared"
}

# unpack_release_image RELEASE_DIR IMAGE_DIR
unpack_release_image() {
    local layout="$1/$IMAGE_LAYOUT" name="${1##*/}" staging="$BUILD_DIR/release" started
    started=$(uptime_centiseconds)
    if [ ! -d "$layout" ] || [ -n "$(find "$layout" -type l)" ]; then
        fail "$name is not an image, but the group has \`runtime: container\`. Deploy an image with the operator's version of ha-cluster."
    fi
    install -d -m 0750 -g www-data "$IMAGES_DIR" "$LAYER_STORE"
    [ -e "$layout/index.json" ] || pull_image "$layout"
    as_app_user "$HERE/select-image.py" "$layout" "$(dpkg --print-architecture)" >"$INCOMING/image" 2>"$INCOMING/why" ||
        fail "cannot run the image of $name, because $(redact <"$INCOMING/why")"
    sed 1,2d "$INCOMING/image" >"$INCOMING/blobs"
    store_image_blobs "$layout/blobs/sha256"
    check_unpacked_image_size "$name"
    install -d -o www-data -g www-data "$staging"
    systemd-run -q --wait --collect --pipe --unit app-build -p User=www-data -p Group="$APP_HELPER_GROUP" \
        -p CPUWeight=20 -p OOMScoreAdjust=500 -p RuntimeMaxSec=600 -p NoNewPrivileges=yes -p RestrictAddressFamilies=AF_UNIX \
        -p ProtectSystem=strict -p BindPaths="$staging:$BUILD_HOME" -p ReadWritePaths="$BUILD_HOME" \
        sh -c "$HERE/unpack-layers.py $layout $(head -n 1 "$INCOMING/image") $BUILD_HOME/root && chmod -R u+rwX,ug-s $BUILD_HOME/root" \
        </dev/null >"$INCOMING/why" 2>&1 || fail "cannot unpack the image of $name:
$(summarize_app_output <"$INCOMING/why")"
    # No process of that service is left, and the application has never had access to this folder.
    chown root:root "$staging"
    sed -n 2p "$INCOMING/image" | install -m 0644 /dev/stdin "$staging/config.json"
    record_image_variables "$staging"
    record_image_shared_folders "$staging"
    sync -f "$staging"
    mv -T "$staging" "$2"
    log "release: unpacked the image of $name ($(seconds_since "$started") s)"
}

# store_image_blobs FOLDER: makes FOLDER hold exactly the blobs in $INCOMING/blobs, as links into LAYER_STORE.
store_image_blobs() {
    local blob
    while read -r blob; do
        if [ ! -e "$LAYER_STORE/$blob" ]; then
            echo "$blob  $1/$blob" | sha256sum --check --status 2>/dev/null ||
                fail "the image's layer sha256:$blob is missing or corrupt. Build the image again, and deploy it."
            ln "$1/$blob" "$LAYER_STORE/$blob"
        elif [ "$(stat -c %i "$LAYER_STORE/$blob")" != "$(stat -c %i "$1/$blob" 2>/dev/null)" ]; then
            ln -f "$LAYER_STORE/$blob" "$1/$blob"
        fi
    done <"$INCOMING/blobs"
    find "$1" -type f -printf '%f\n' | grep -vxF -f "$INCOMING/blobs" | (cd "$1" && xargs -r -d '\n' rm --)
}

# Adds up the layers' listings, which also show the full size of a sparse file. Each file takes whole blocks of 4 KiB.
check_unpacked_image_size() {
    local blob kib limit=$((MAX_IMAGE_GIB * 1048576))
    kib=$(sed 1,2d "$INCOMING/blobs" | while read -r blob; do
        as_app_user tar -tv --numeric-owner -f "$LAYER_STORE/$blob" 2>/dev/null || :
    done | awk -v limit=$limit '(sum += int($3 / 4096) * 4 + 4) > limit { exit } END { printf "%.0f", sum }')
    [ "$kib" -le $limit ] || fail "cannot run the image of $1, because it unpacks to more than $MAX_IMAGE_GIB GiB. Move its data to a shared folder or to object storage."
    require_room_for_image "$kib"
}

# export_image_folder RELEASE_DIR FOLDER: copies a folder of the image into the release, where nginx and the scripts for
# assets, writable and shared folders expect it. run-in-image.py mounts it back.
export_image_folder() {
    local staging="$BUILD_DIR/release" archive="$BUILD_DIR/built.tar"
    (cd "$1" && as_app_user timeout 600 "$HERE/run-in-image.py" export "$2") >"$archive" 2>"$INCOMING/why" ||
        fail "cannot read the folder /$2 of the image: $(redact <"$INCOMING/why")"
    redact <"$INCOMING/why"
    mkdir "$staging"
    tar -xf "$archive" --no-same-owner --no-same-permissions --warning=no-timestamp -C "$staging"
    rm "$archive"
    find "$staging" ! -type f,d,l -delete
    chmod -R u=rwX,go=rX "$staging"
    sync -f "$staging"
    (
        enter_release_folder "$1" "$(dirname "$2")" "copy /$2 from the image" static
        # The folder exists if the group used to list a part of it.
        if [ -d "./${2##*/}" ]; then mv -T --backup=numbered "./${2##*/}" "$1/.ha-cluster-replaced"; fi
        mv -T "$staging" "./${2##*/}"
    )
}

# Deletes the unpacked images and the layers that no release uses.
prune_unused_images() {
    local image
    for image in "$IMAGES_DIR"/*; do
        [ -d "$APP_ROOT/releases/${image##*/}" ] || rm -rf "$image"
    done
    [ ! -d "$LAYER_STORE" ] || find "$LAYER_STORE" -type f -links 1 -delete
}
