#!/bin/sh
# Prepares a release before it is activated: runs its build, and creates its writable and shared folders. Sourced by
# role-app-server.sh.
set -eu

BUILD_SCRIPT=/etc/ha-cluster/build # installs `dependencies` and runs `build`; absent if the group has neither key
BUILD_DIR=$APP_ROOT/.ha-cluster-build # accessible only to root, so the running application cannot alter a build
BUILD_SOURCE_FILE=.ha-cluster-source.tar # in a built release: its files before the build
BUILD_OUTPUT_MAX_LINES=1000 # Pulumi keeps the output of a push in its state
WRITABLE_FOLDERS_FILE=/etc/ha-cluster/writable-folders # one path per line, relative to the release

# build_release PATH: makes sure that a release that is not running has the group's build, by copying it from a peer or
# else by building. If COPY_ONLY is set, another server has just built the release, and this one must not.
build_release() {
    local release="$APP_ROOT/$1" own chosen started node_version
    [ -e $BUILD_SCRIPT ] || return 0
    started=$(uptime_centiseconds)
    own=$(read_build_record "$release")
    chosen=$(choose_release_build "$1")
    if is_build_for_this_platform "$own"; then
        [ "${chosen% *}" != "${own%% *}" ] || return 0
    else
        record_unfinished_build "$release"
    fi
    discard_release_build
    install -d -m 0700 "$BUILD_DIR"
    if [ -n "$chosen" ]; then
        copy_release_build "$1" "${chosen#* }"
        replace_release_folder "$release" "$DOWNLOAD_STAGING_DIR"
        data_drop_from_copy "$release"
        log "release: copied the build of $1 from ${chosen#* } ($(seconds_since "$started") s)"
        return
    fi
    [ -z "${COPY_ONLY-}" ] || fail "cannot copy the build of $1, because no other server offers it:
$(cat "$INCOMING/silent-peers")
Ask the operator to run ha-cluster verify --repair, and to finish any interrupted pulumi up."
    node_version=$(choose_release_node_version "$1" "$own")
    if [ -s "$INCOMING/silent-peers" ]; then
        log "warning: these servers did not answer, and may have another build of $1:$(cut -d : -f 1 "$INCOMING/silent-peers" | tr -s '\n ' ' ')"
    fi
    log "release: building $1"
    run_release_build "$1" "$BUILD_DIR/release" "$node_version"
    replace_release_folder "$release" "$BUILD_DIR/release"
    log "release: built $1 ($(seconds_since "$started") s)"
}

# run_release_build PATH COPY NODE_VERSION: builds the release's sources in the folder COPY, so a failed build leaves the
# release intact. COPY is mounted at the release's path, because virtual environments and caches record absolute paths.
run_release_build() {
    local release="$APP_ROOT/$1" copy="$2" source="$BUILD_DIR/source.tar"
    prepare_build_home
    install -d -o www-data -g www-data "$copy"
    { pack_release_source "$release" >"$source" && (cd "$copy" && as_app_user tar -xp --warning=no-timestamp) <"$source"; } ||
        fail "cannot copy $1 for its build. Check that www-data can read all of its files, and that the disk is not full."
    [ -z "$3" ] || echo "$3" | (cd "$copy" && as_app_user tee "$NODE_VERSION_FILE" >/dev/null)
    run_build_steps "$1" "$copy"
    detach_release_build "$copy"
    record_finished_build "$copy"
    chmod 0600 "$source"
    rm -rf "${copy:?}/$BUILD_SOURCE_FILE"
    mv -T "$source" "$copy/$BUILD_SOURCE_FILE"
    # Hide the release from other users, because a build may write secrets to its files.
    install -d -g www-data -m 0750 "$copy"
    sync -f "$copy"
}

# pack_release_source RELEASE_DIR: prints the files that were uploaded, as a tar stream. An older version's build has
# replaced them, so it is packed instead.
pack_release_source() {
    if has_release_record "$1" $BUILD_SOURCE_FILE; then
        cat "$1/$BUILD_SOURCE_FILE"
    else
        (cd "$1" && as_app_user tar -c --anchored --exclude='./.ha-cluster-*' .)
    fi
}

# follow_release_build_output PID LOG: prints the build's lines until that process exits. Their prefix is a protocol token; see
# rollOutRelease.ts. This polls a file, so a slow or lost connection cannot disturb the build.
follow_release_build_output() {
    local output="$INCOMING/script-output" shown=0 count is_running=yes
    while [ -n "$is_running" ] && [ "$shown" -lt $BUILD_OUTPUT_MAX_LINES ]; do
        sleep 0.3
        kill -0 "$1" 2>/dev/null || { is_running= && echo >>"$output"; }
        count=$(head -n $BUILD_OUTPUT_MAX_LINES "$output" | wc -l)
        [ "$count" -eq "$shown" ] || sed -n "$((shown + 1)),${count}p" "$output" | redact |
            awk 'sub(/^ha-cluster warning:/, "warning:") { print; next } NF { print "| " substr($0, 1, 1000) }' 2>/dev/null || :
        shown=$count
    done
    [ "$shown" -lt $BUILD_OUTPUT_MAX_LINES ] || log "| (the rest of the output goes to $2)"
}

replace_release_folder() {
    data_keep_from_release "$1"
    mv -T "$1" "$BUILD_DIR/unbuilt"
    mv -T "$2" "$1"
}

strip_rebuild_suffix() { echo "$1" | sed -E 's/\.r[0-9]+$//'; }

# create_release_for_rebuild PATH: if PATH is a missing release NAME.rNUMBER, creates it with the sources of NAME.
create_release_for_rebuild() {
    local base from new="$BUILD_DIR/release"
    base=$(strip_rebuild_suffix "$1")
    [ "$base" != "$1" ] && [ ! -d "$APP_ROOT/$1" ] || return 0
    [ -e $BUILD_SCRIPT ] || fail "there is nothing to rebuild, because the group has neither \`dependencies\` nor \`build\`."
    from=$(readlink "$CURRENT_LINK")
    [ "$(strip_rebuild_suffix "$from")" = "$base" ] || from=$base
    if [ ! -d "$APP_ROOT/$from" ] || [ "$from" = "$SAMPLE_RELEASE" ]; then fail "this server has no release to rebuild. Deploy one first."; fi
    discard_release_build
    install -d -m 0700 "$BUILD_DIR"
    mkdir "$new"
    (umask 077 && pack_release_source "$APP_ROOT/$from" >"$new/$BUILD_SOURCE_FILE") ||
        fail "cannot copy $from for its build. Check that the disk is not full."
    record_unfinished_build "$new"
    mv -T "$new" "$APP_ROOT/$1"
}

# Builds share a home folder for caches and installed dependencies, but code that one build leaves there can run in the
# next. So the folder is emptied when another deploy key builds, and whenever the group's keys have changed.
prepare_build_home() {
    local user
    user="key ${DEPLOYER-} $(sha256sum "$DEPLOY_KEYS_FILE" 2>/dev/null || :)"
    grep -qsxF -e "$user" "$BUILD_DIR/home-user" || rm -rf "${BUILD_DIR:?}/home" "$INSTALL_HOME_DIR"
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

# Stops an interrupted build, and deletes the temporary copies of the release.
discard_release_build() {
    [ -d "$BUILD_DIR" ] || return 0
    systemctl stop app-build 2>/dev/null || :
    rm -rf "$BUILD_DIR/release" "$BUILD_DIR/unbuilt" "$BUILD_DIR/built.tar" "$BUILD_DIR/source.tar" "$BUILD_DIR/step"
}

# prepare_release_folders RELEASE_DIR: creates the release's shared and writable folders.
prepare_release_folders() {
    app_run_optional_hook prepare_release "$1"
    shared_link_release "$1"
    prepare_writable_folders "$1"
}

# prepare_writable_folders RELEASE_DIR: creates each `writable` folder if necessary, and makes www-data its owner.
prepare_writable_folders() {
    local folder
    data_record_shipped_files "$1"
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

# The official Node.js needs this library. It is not in $APP_PACKAGES_FILE, because changing that restarts the application.
list_release_build_packages() { ! grep -qsx nodejs "$INCOMING/files$APP_PACKAGES_FILE" || echo libatomic1; }
