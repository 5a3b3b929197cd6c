#!/bin/sh
# Prepares a release before it is activated: runs its build, and creates its writable and shared folders. Sourced by
# role-app-server.sh.
set -eu

BUILD_SCRIPT=/etc/ha-cluster/build # installs `dependencies` and runs `build`; absent if the group has neither key
BUILD_DIR=$APP_ROOT/.ha-cluster-build # accessible only to root, so the running application cannot alter a build
BUILD_HOME=/run/app-build # a build's HOME: a bind mount of $BUILD_DIR/home; see prepare_build_home
BUILD_STATUS_FILE=.ha-cluster-built # in a release: the Debian version that it was built for, or "unfinished"
WRITABLE_FOLDERS_FILE=/etc/ha-cluster/writable-folders # one path per line, relative to the release

# build_release PATH: builds a release that is not running, unless it was already built for this Debian version.
# The build changes a copy, so a failed build leaves the uploaded files intact for the next attempt. The copy is mounted
# at the release's path, because virtual environments and caches record absolute paths.
build_release() {
    local release="$APP_ROOT/$1" copy="$BUILD_DIR/release" version started errors
    [ -e $BUILD_SCRIPT ] || return 0
    version=$(setting /etc/os-release VERSION_ID)
    [ "$(read_release_build_status "$release")" != "$version" ] || return 0
    log "release: building $1"
    started=$(uptime_centiseconds)
    discard_release_build
    install -d -m 0700 "$BUILD_DIR"
    prepare_build_home
    install -d -o www-data -g www-data "$copy"
    (cd "$copy" && as_app_user find "$release/" -mindepth 1 -maxdepth 1 ! -name '.ha-cluster-*' -exec cp -a -t . {} +) ||
        fail "cannot copy $1 for its build. Check that www-data can read all of its files, and that the disk is not full."
    write_release_build_status "$release" unfinished
    # The running application takes precedence if CPU or memory is short.
    errors=$(run_release_script $BUILD_SCRIPT "$release" --unit app-build -p CPUWeight=20 -p OOMScoreAdjust=500 \
        -p Group="$APP_HELPER_GROUP" -p SupplementaryGroups=www-data \
        -p BindPaths="$copy:$release $BUILD_DIR/home:$BUILD_HOME" --setenv HOME=$BUILD_HOME) ||
        fail "the build failed, so $1 was not activated:
$errors"
    detach_release_build "$copy"
    write_release_build_status "$copy" "$version"
    # Hide the release from other users, because a build may write secrets to its files.
    install -d -g www-data -m 0750 "$copy"
    sync -f "$copy"
    mv -T "$release" "$BUILD_DIR/unbuilt"
    mv -T "$copy" "$release"
    log "release: built $1 ($(seconds_since "$started") s)"
}

# Builds share a home folder for the download caches, but code that one build leaves there can run in the next. So the
# folder is emptied when another deploy key builds, and whenever the group's keys have changed.
prepare_build_home() {
    local user
    user="${DEPLOYER-} $(sha256sum "$DEPLOY_KEYS_FILE" 2>/dev/null || :)"
    grep -qsxF -e "$user" "$BUILD_DIR/home-user" || rm -rf "${BUILD_DIR:?}/home"
    printf '%s\n' "$user" >"$BUILD_DIR/home-user"
    [ -d "$BUILD_DIR/home" ] || install -d -o www-data -g www-data "$BUILD_DIR/home"
}

# detach_release_build FOLDER: replaces a finished build with a copy that belongs to root. Changing the owner would not
# be safe, because the build may have passed its open files and folders to another process.
detach_release_build() {
    local archive="$BUILD_DIR/built.tar"
    (cd "$1" && as_app_user chmod -R u+rwX . && as_app_user tar -c .) >"$archive"
    rm -rf "$1"
    mkdir "$1"
    tar -xf "$archive" --no-same-owner -C "$1"
    rm "$archive"
    find "$1" ! -type f,d,l -delete
    chmod -R u=rwX,go=rX "$1"
}

# write_release_record RELEASE_DIR NAME MODE TEXT: replaces one of ha-cluster's own files in a release, even if it is a
# symlink. A manually installed release that belongs to the application gets no such files.
write_release_record() { is_app_writable "$1" || { rm -rf "${1:?}/$2" && echo "$4" | install -m "$3" /dev/stdin "$1/$2"; }; }

write_release_build_status() { write_release_record "$1" $BUILD_STATUS_FILE 0644 "$2"; }

read_release_build_status() { is_app_writable "$1" || find "$1/" -maxdepth 1 -name $BUILD_STATUS_FILE -type f -exec cat {} +; }

has_unfinished_release_build() { [ "$(read_release_build_status "$1")" = unfinished ]; }

# Stops an interrupted build, and deletes the temporary copies of the release.
discard_release_build() {
    [ -d "$BUILD_DIR" ] || return 0
    systemctl stop app-build 2>/dev/null || :
    rm -rf "$BUILD_DIR/release" "$BUILD_DIR/unbuilt" "$BUILD_DIR/built.tar"
}

# prepare_release_folders RELEASE_DIR: creates the release's shared and writable folders.
prepare_release_folders() {
    shared_link_release "$1"
    prepare_writable_folders "$1"
}

# prepare_writable_folders RELEASE_DIR: creates each `writable` folder if necessary, and makes www-data its owner.
prepare_writable_folders() {
    local folder
    [ -e $WRITABLE_FOLDERS_FILE ] || return 0
    while read -r folder; do
        (
            enter_release_folder "$(readlink -e "$1")" "$folder" "make $folder writable" writable
            give_folder_to_app_user
        )
    done <$WRITABLE_FOLDERS_FILE
}

# enter_release_folder RELEASE_DIR FOLDER ACTION KEY: changes to FOLDER, and creates it if necessary. Checks each path
# component, because this runs as root and a symlink could point outside the release. ACTION and the stack file's KEY
# appear in the error message.
enter_release_folder() {
    local expected="$1" part
    cd -P "$1"
    [ "$2" != . ] || return 0
    for part in $(echo "$2" | tr / ' '); do
        expected=$expected/$part
        if ! file_exists "./$part"; then
            if is_app_writable .; then as_app_user install -d -g www-data "./$part"; else mkdir -m 0755 "./$part"; fi
        fi
        if ! cd -P "./$part" 2>/dev/null || [ "$PWD" != "$expected" ]; then
            fail "cannot $3: $expected is a symlink or a file. Make it a folder, or change appServers.<name>.$4."
        fi
    done
}
