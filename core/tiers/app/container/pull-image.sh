#!/bin/sh
# Reads images from registries. Sourced after unpack-image.sh.
set -eu

REGISTRY_FILE=/etc/ha-cluster/registry # HOST and USER of the group's login; absent if it has none
REGISTRY_PASSWORD_FILE=/etc/ha-cluster/secrets/registry-password
REGISTRY_DIR=$RUN/registry
PULL_MOUNT_POINT=/run/app-pull
PULL_LIMIT_SECONDS=600
MAX_INDEX_DEPTH=8

require_image_reference() {
    case $1 in '' | [!A-Za-z0-9]* | *[!A-Za-z0-9._:/@-]*) fail "invalid image reference: $1" ;; esac
}

# Prints the login in the format of containers-auth.json(5). printf is a builtin, so no process list shows it.
print_registry_login() {
    [ -e $REGISTRY_FILE ] || { echo '{}' && return; }
    printf '{"auths":{"%s":{"auth":"%s"}}}\n' "$(setting $REGISTRY_FILE HOST)" \
        "$(printf %s:%s "$(setting $REGISTRY_FILE USER)" "$(cat $REGISTRY_PASSWORD_FILE)" | base64 -w 0)"
}

# run_skopeo_for_image REFERENCE FOLDER ARGUMENT…: runs skopeo as a temporary user, who alone can read the login. If FOLDER
# is not empty, it is mounted at $PULL_MOUNT_POINT.
run_skopeo_for_image() {
    local reference="$1" layout="$2" status=0
    shift 2
    systemctl stop app-pull 2>/dev/null || :
    install -d -m 0700 "$REGISTRY_DIR"
    print_registry_login >"$REGISTRY_DIR/login"
    systemd-run -q --wait --collect --pipe --unit app-pull -p DynamicUser=yes -p RuntimeMaxSec=$PULL_LIMIT_SECONDS \
        -p CPUWeight=20 -p OOMScoreAdjust=500 -p LoadCredential="login:$REGISTRY_DIR/login" \
        ${layout:+"--property=BindPaths=$layout:$PULL_MOUNT_POINT" "--property=ReadWritePaths=$PULL_MOUNT_POINT"} \
        --setenv HOME=/var/tmp --setenv REGISTRY_AUTH_FILE=/run/credentials/app-pull.service/login \
        skopeo "$@" </dev/null 2>"$REGISTRY_DIR/errors" || status=$?
    rm "$REGISTRY_DIR/login"
    [ $status -eq 0 ] || fail "cannot get $reference from its registry:
$(sed 's/^time=.* msg="\(.*\)"$/\1/; s/\\"/"/g' "$REGISTRY_DIR/errors" | summarize_app_output)
Check the image's name, and that this server reaches the registry. A private image needs appServers.<name>.registry."
}

# resolve_image_digest REFERENCE: prints the digest that the registry has for a tag.
resolve_image_digest() {
    require_image_reference "$1"
    run_skopeo_for_image "$1" '' inspect --raw --retry-times 2 "docker://$1" >"$STATE/image-manifest"
    echo "sha256:$(sha256sum <"$STATE/image-manifest" | cut -c 1-64)"
}

# list_image_layers REFERENCE: writes the output of read-manifest.py to $INCOMING/layers.
list_image_layers() {
    run_skopeo_for_image "$1" '' inspect --raw --retry-times 2 "docker://$1" >"$INCOMING/manifest"
    "$HERE/read-manifest.py" "$(dpkg --print-architecture)" <"$INCOMING/manifest" >"$INCOMING/layers" 2>"$INCOMING/why" ||
        fail "cannot get $1, because $(tail -n 1 "$INCOMING/why") Push it in the OCI format, or deploy it as an archive from \`docker save\`."
}

# pull_image LAYOUT: downloads the image that the file LAYOUT/reference names, except for the layers that this server has.
pull_image() {
    local reference source blob bytes kib depth=0 staging="$BUILD_DIR/release"
    reference=$(head -c 500 "$1/reference")
    require_image_reference "$reference"
    source=$reference
    list_image_layers "$source"
    # skopeo is given the manifest, because it cannot follow nested indexes, and might choose another variant.
    while grep -qx 'sha256:[0-9a-f]*' "$INCOMING/layers"; do
        [ $((depth += 1)) -le $MAX_INDEX_DEPTH ] || fail "cannot get $reference, because it has more than $MAX_INDEX_DEPTH levels of nested indexes. Push the image again."
        source=${reference%@*}@$(cat "$INCOMING/layers")
        list_image_layers "$source"
    done
    mkdir -p "$staging/blobs/sha256"
    # skopeo skips the layers that its destination has.
    kib=$(sed -n 's/^sha256:\([0-9a-f]* [0-9]*\)$/\1/p' "$INCOMING/layers" | while read -r blob bytes; do
        ln -f "$LAYER_STORE/$blob" "$staging/blobs/sha256" 2>/dev/null || echo "$bytes"
    done | awk '{ sum += $1 } END { printf "%.0f", sum / 1024 }')
    require_room_for_image "$kib"
    chmod 0777 "$staging" "$staging/blobs" "$staging/blobs/sha256"
    run_skopeo_for_image "$reference" "$staging" copy --quiet --retry-times 2 --remove-signatures "docker://$source" "oci:$PULL_MOUNT_POINT:image"
    # The temporary user has ended with its service.
    chown -hR root:root "$staging"
    chmod -R u=rwX,go=rX "$staging"
    rm -rf "${1:?}/blobs"
    mv -t "$1" "$staging/blobs" "$staging/oci-layout"
    sync -f "$1"
    mv -t "$1" "$staging/index.json"
    rmdir "$staging"
    log "| pulled $reference: $kib KiB of new layers"
}
