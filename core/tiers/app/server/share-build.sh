#!/bin/sh
# Copies a release's build from a peer, so that all servers run the same files. Builds of the same sources can differ:
# Next.js, for example, generates new action IDs. Sourced by role-app-server.sh.
set -eu

SHARED_BUILDS_MARKER=/etc/ha-cluster/build-once # absent with `buildOnEachServer`

# choose_release_build PATH: prints "ID HOLDER" for the build that this server should use, or nothing if it must build.
# HOLDER is a peer's address, or "local". A build that already serves comes first, and then the oldest, so every server
# makes the same choice. Writes the peers that did not answer to $INCOMING/silent-peers.
choose_release_build() {
    : >"$INCOMING/silent-peers"
    : >"$INCOMING/peer-builds"
    {
        print_usable_build idle "$(read_build_record "$APP_ROOT/$1")" local
        # The first server of a new group has nobody to ask.
        [ ! -e $SHARED_BUILDS_MARKER ] || [ -e "$SAMPLE_ALLOWED_MARKER" ] || list_peer_builds "$1"
    } | LC_ALL=C sort | sed -n '1s/^[^ ]* //p'
}

list_peer_builds() {
    local peer running code record
    while read -r peer; do
        [ -n "$peer" ] || continue
        code=0
        running=$(fetch_release "$peer" "POST /build/$1" 2>"$INCOMING/why") &&
            record=$(decode_release_download 2>"$INCOMING/why") || code=$?
        [ $code -ne 1 ] || echo "    $peer: $(head -n 1 "$INCOMING/why")" >>"$INCOMING/silent-peers"
        [ $code -eq 0 ] || continue
        [ -z "$record" ] || echo "$([ "$running" = "$1" ] && echo active || echo idle) $record" >>"$INCOMING/peer-builds"
        if [ "$running" = "$1" ] && is_build_for_this_platform "$record"; then
            print_usable_build active "$record" "$peer"
            return
        fi
        print_usable_build idle "$record" "$peer"
    done <"$APP_PEERS_FILE"
}

# choose_release_node_version PATH OWN_RECORD: prints the Node.js version of the release's other builds, even of those
# that this server cannot use, or nothing for its first build. Call it after choose_release_build.
choose_release_node_version() {
    local record
    grep -q '^install_dependencies_for_javascript ' "$BUILD_SCRIPT" || return 0
    [ -e $SHARED_BUILDS_MARKER ] || [ -e "$SAMPLE_ALLOWED_MARKER" ] || list_peer_builds "$1" >/dev/null
    [ -z "$2" ] || echo "idle $2" >>"$INCOMING/peer-builds"
    record=$(LC_ALL=C sort "$INCOMING/peer-builds" | sed -n '1s/^[^ ]* //p')
    [ -z "$record" ] || print_build_node_version "$record"
}

# print_usable_build active|idle RECORD HOLDER
print_usable_build() {
    is_build_for_this_platform "$2" || return 0
    if [ "$1" = active ] || ! is_build_stale "$2"; then echo "$1 ${2%% *} $3"; fi
}

# copy_release_build PATH PEER: downloads the peer's build to $DOWNLOAD_STAGING_DIR.
copy_release_build() {
    local libraries="$CURRENT_LINK/$LIBRARY_FOLDER" digest
    digest=$(read_release_record "$CURRENT_LINK" "$LIBRARY_DIGEST_FILE" 2>/dev/null)
    # Root must not copy what the application can write to.
    # shellcheck disable=SC2086 # one word per argument
    [ -z "$digest" ] || [ -z "$(find "$libraries" $APP_WRITABLE -print -quit 2>&1)" ] || digest=
    { fetch_release "$2" "POST /files/$1${digest:+?$digest}" >/dev/null && unpack_release_download && add_omitted_libraries; } 2>"$INCOMING/why" ||
        fail "cannot copy the build of $1 from $2: $(head -n 3 "$INCOMING/why")
Check this server's disk space and that server's log (journalctl -u 'app-release@*'), then deploy again."
}

# Completes a download from the running release. Reads the caller's `libraries` and `digest`.
add_omitted_libraries() {
    [ -n "$digest" ] && [ "$digest" = "$(read_release_record "$DOWNLOAD_STAGING_DIR" "$LIBRARY_DIGEST_FILE")" ] || return 0
    file_exists "$DOWNLOAD_STAGING_DIR/$LIBRARY_FOLDER" || { cp -a "$libraries" "$DOWNLOAD_STAGING_DIR" && sync -f "$DOWNLOAD_STAGING_DIR"; }
}
