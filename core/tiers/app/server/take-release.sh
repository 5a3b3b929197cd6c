#!/bin/sh
# Gets the initial release for a server that has none: from a peer in its group (see give-release.sh), or from the push
# itself in the group's first deployment. Sourced by role-app-server.sh and the standalone release scripts.
#
# The release is downloaded and staged before any live file changes. The apply step then links it.
set -eu

APP_ROOT=/srv/app
CURRENT_LINK=$APP_ROOT/current
SAMPLE_RELEASE=releases/sample
APP_PEERS_FILE=/etc/ha-cluster/neighbours
RELEASE_PORT='@RELEASE_TRANSFER_PORT@'
SAMPLE_ALLOWED_MARKER=$STATE/may-serve-sample # allows the sample application until the first successful start
PENDING_RELEASE_FILE=$STATE/taken-release # the initial release's path; exists until the push that linked it succeeds
DOWNLOAD_ARCHIVE=$APP_ROOT/.ha-cluster-taken.tar.gz
DOWNLOAD_KEY=/run/ha-cluster-download-key # decrypts one download
DOWNLOAD_PRIVATE_DIR=$APP_ROOT/.ha-cluster-taken # accessible only to root, because a release may have writable folders
DOWNLOAD_STAGING_DIR=$DOWNLOAD_PRIVATE_DIR/release
PEER_RETRY_SECONDS=15
NO_RELEASE_DOCS='docs/recover.md of ha-cluster, "A new server cannot get a release"'

# Whether /srv/app/current links to a release, not counting a link that an unfinished configuration push created.
release_is_linked() { file_exists $CURRENT_LINK && ! is_pending_release_linked; }

is_pending_release_linked() { [ -s "$PENDING_RELEASE_FILE" ] && [ "$(readlink $CURRENT_LINK)" = "$(cat "$PENDING_RELEASE_FILE")" ]; }

# Selects and stages the initial release, if one is needed, and writes its path to $INCOMING/release.
stage_initial_release() {
    local uploaded peers_file
    release_discard_download
    if [ "$BUNDLE" = files ] && [ ! -e "$INCOMING/files$APP_UNIT" ]; then return 0; fi
    if release_is_linked; then
        require_incoming_release
        return 0
    fi
    # The application release that was uploaded for this deployment, if any.
    uploaded=$(read_incoming_release)
    [ -d "$APP_ROOT/${uploaded:-none}" ] || uploaded=
    if [ -e "$SAMPLE_ALLOWED_MARKER" ]; then
        echo "${uploaded:-$SAMPLE_RELEASE}" >"$INCOMING/release"
        return 0
    fi
    peers_file=$INCOMING/files$APP_PEERS_FILE
    [ -e "$peers_file" ] || peers_file=$APP_PEERS_FILE
    : >"$INCOMING/answers"
    # Retry, because peers may still be booting.
    if wait_for $PEER_RETRY_SECONDS fetch_release_from_peers; then return 0; fi
    if [ -n "$uploaded" ]; then
        log "release: using $uploaded from the stack file, because no peer provided a release"
        echo "$uploaded" >"$INCOMING/release"
        return 0
    fi
    # A recreated cloud server has lost its group's only copy. An existing host may be replacing one that still serves.
    if ! grep -qs . "$peers_file" && [ -e "$INCOMING/files/etc/network/interfaces" ]; then
        log "warning: $(uname -n) is the only server of its group, and has no release. Deploy the application again."
        echo $SAMPLE_RELEASE >"$INCOMING/release"
        return 0
    fi
    fail "this server has no release, and cannot copy one from a peer in its group:
$(cat "$INCOMING/answers")
Repair one of the peers (systemctl status app app-release.socket), then run pulumi up again. If no peer is left, see
$NO_RELEASE_DOCS."
}

# Tries to download the release from each peer in turn, and returns 2 if there are no peers. Prefers a real release to
# the sample application, which only a new application group runs. Reads the caller's `peers_file` and `uploaded`.
fetch_release_from_peers() {
    local sample_peer peer_has_release peer code path
    : >"$INCOMING/answers"
    if ! grep -qs . "$peers_file"; then
        echo "    this is the only server of its group" >"$INCOMING/answers"
        return 2
    fi
    sample_peer='' peer_has_release=''
    while read -r peer; do
        [ -n "$peer" ] || continue
        code=0
        path=$(fetch_release "$peer" 'GET /running' "$uploaded" 2>"$INCOMING/why") || code=$?
        if [ $code -eq 0 ] && [ -n "$uploaded" ] && [ "$path" = "$uploaded" ]; then
            echo "$path" >"$INCOMING/release"
            return 0
        fi
        if [ $code -eq 0 ] && [ "$path" = $SAMPLE_RELEASE ]; then
            sample_peer=$peer
            continue
        fi
        if [ $code -eq 0 ] && unpack_release "$path" >"$INCOMING/why" 2>&1; then
            echo "$path" >"$INCOMING/release"
            log "release: copied $path from $peer"
            return 0
        fi
        release_discard_download
        [ $code -eq 1 ] || peer_has_release=yes
        echo "    $peer: $(head -n 3 "$INCOMING/why")" >>"$INCOMING/answers"
    done <"$peers_file"
    if [ -z "$sample_peer" ] || [ -n "$peer_has_release" ]; then return 1; fi
    echo $SAMPLE_RELEASE >"$INCOMING/release"
    log "release: using the sample application, which $sample_peer also runs"
}

# fetch_release ADDRESS REQUEST [UPLOADED]: downloads the answer to one of give-release.sh's requests to
# $DOWNLOAD_ARCHIVE, and prints the path of the peer's running release.
# Returns 1 if the peer is not known to run a release, and 2 if it runs one but the download failed.
# Prints UPLOADED (the stack file's release) instead if the peer runs it too, or has not applied it yet. A peer that has
# applied it but runs another release was rolled back by an operator, so the peer's release takes precedence.
fetch_release() {
    local request status path told
    (umask 022 && mkdir -p $APP_ROOT)
    (umask 077 && age-keygen >$DOWNLOAD_KEY 2>/dev/null && : >$DOWNLOAD_ARCHIVE) || return 1
    request="$2?$(age-keygen -y $DOWNLOAD_KEY)"
    if [ -n "${3-}" ]; then
        read -r status path told <<END
$(request_release_service "$1" "$request" /dev/null --head)
END
        [ "$status" != 000 ] || return 1
        if [ "$status" = 200 ] && { [ "$path" = "$3" ] || [ "$told" != "$3" ]; }; then echo "$3" && return; fi
    fi
    read -r status path _ <<END
$(request_release_service "$1" "$request" $DOWNLOAD_ARCHIVE)
END
    if [ "$status" != 200 ]; then
        head -c 1000 $DOWNLOAD_ARCHIVE | tr -c ' -~' ' ' >&2
        case $status in '' | 000 | 403 | 503) return 1 ;; *) return 2 ;; esac
    fi
    if [ "$(tail -c 8 $DOWNLOAD_ARCHIVE | tr -d '\0')" != '==> end' ]; then
        echo "incomplete transfer of $path: received only $(wc -c <$DOWNLOAD_ARCHIVE) bytes" >&2
        return 2
    fi
    truncate -s -8 $DOWNLOAD_ARCHIVE
    if [ -s $DOWNLOAD_ARCHIVE ] && ! head -n 1 $DOWNLOAD_ARCHIVE | grep -q '^age-'; then
        echo "its scripts predate ha-cluster 0.3.0. First run pulumi up without adding or replacing a server" >&2
        return 2
    fi
    echo "$path"
}

# request_release_service ADDRESS "METHOD PATH" FILE [CURL_OPTION…]: saves the body of a peer's response in FILE, and
# prints "STATUS RELEASE TOLD"; see give-release.sh.
request_release_service() {
    local method="${2% *}" url="http://$1:$RELEASE_PORT${2#* }" file="$3"
    shift 3
    curl -qsSg --noproxy '*' --connect-timeout 5 --speed-limit 1 --speed-time 30 -X "$method" -o "$file" \
        -w '%{http_code} %header{release} %header{told}' "$@" "$url"
}

decode_release_download() { age -d -i $DOWNLOAD_KEY $DOWNLOAD_ARCHIVE | zstd -dq; }

# unpack_release PATH: checks the path of a peer's running release, and unpacks its download.
unpack_release() {
    case /$1/ in
    */.* | *//* | /releases/ | /current/ | *[!A-Za-z0-9._@+/-]*)
        echo "the peer's release has an invalid path: $1"
        return 1
        ;;
    esac
    if file_exists "$APP_ROOT/$1" && [ "$1" != "$(cat "$PENDING_RELEASE_FILE" 2>/dev/null)" ]; then
        echo "the peer's release $APP_ROOT/$1 already exists on this server: remove it, or point $CURRENT_LINK to it"
        return 1
    fi
    unpack_release_download
}

# Unpacks the last download to $DOWNLOAD_STAGING_DIR. tar prevents members from being written outside that folder.
unpack_release_download() {
    local special_file failed=$DOWNLOAD_PRIVATE_DIR/failed
    rm -rf $DOWNLOAD_PRIVATE_DIR
    mkdir -m 0700 $DOWNLOAD_PRIVATE_DIR && mkdir -m 0755 $DOWNLOAD_STAGING_DIR &&
        { decode_release_download || : >"$failed"; } | tar -xpi -C $DOWNLOAD_STAGING_DIR && [ ! -e "$failed" ] || return 1
    rm -f $DOWNLOAD_ARCHIVE
    special_file=$(find $DOWNLOAD_STAGING_DIR ! -type f ! -type d ! -type l | head -n 1)
    if [ -n "$special_file" ]; then
        echo "${special_file#"$DOWNLOAD_STAGING_DIR"/} in the peer's release is not a regular file, folder or symlink" >&2
        return 1
    fi
    # Clear setuid and setgid bits: files from another server must not let the application (www-data) become root.
    find $DOWNLOAD_STAGING_DIR -type f -perm /6000 -exec chmod ug-s {} + && sync -f $DOWNLOAD_STAGING_DIR
}

# Points /srv/app/current to this server's first release, unless an operator has created that link in the meantime.
link_initial_release() {
    local path record is_copy=''
    if release_is_linked; then return 0; fi
    # Keep the /srv/app/current link during a rollback, because there is no earlier release to return to.
    if [ -n "$ROLLING_BACK" ] && file_exists $CURRENT_LINK; then return 0; fi
    [ -s "$INCOMING/release" ] || fail "this server has no release: $CURRENT_LINK is missing"
    release_discard_pending
    path=$(cat "$INCOMING/release")
    echo "$path" >"$PENDING_RELEASE_FILE"
    sync "$PENDING_RELEASE_FILE"
    if [ -d $DOWNLOAD_STAGING_DIR ]; then
        (umask 022 && mkdir -p "$APP_ROOT/${path%/*}")
        mv -T $DOWNLOAD_STAGING_DIR "$APP_ROOT/$path"
        is_copy=yes
    fi
    if [ "$path" = "$(cat "$RELEASE_FILE" 2>/dev/null)" ]; then
        prepare_configured_release "$path"
    else
        record=$(read_build_record "$APP_ROOT/$path")
        [ -z "$record" ] || is_build_for_this_platform "$record" || build_release "$path"
        prepare_release_folders "$APP_ROOT/$path"
    fi
    [ -n "$is_copy" ] || stamp_release_files "$path"
    ln -s "$path" $CURRENT_LINK
    release_record_applied
    release_record_rollout ''
    log "release: linked $CURRENT_LINK to $path"
}

# Removes the initial release that an unfinished push linked, so that the next push queries the peers again.
release_discard_pending() {
    local path
    [ -s "$PENDING_RELEASE_FILE" ] || return 0
    path=$(cat "$PENDING_RELEASE_FILE")
    if is_pending_release_linked; then rm -f $CURRENT_LINK; fi
    if [ "$path" != $SAMPLE_RELEASE ] && ! file_exists $CURRENT_LINK && ! release_was_uploaded "$path"; then rm -rf "${APP_ROOT:?}/$path"; fi
    rm -f "$PENDING_RELEASE_FILE"
}

finalize_release_activation() {
    rm -f "$PENDING_RELEASE_FILE" "$SAMPLE_ALLOWED_MARKER"
    release_commit_switch
    release_record_applied
    release_prune_old
}

# Deletes a downloaded release that was never activated.
release_discard_download() {
    [ -d $APP_ROOT ] || return 0
    rm -rf $DOWNLOAD_ARCHIVE $DOWNLOAD_KEY $DOWNLOAD_PRIVATE_DIR
    rmdir $APP_ROOT 2>/dev/null || :
}
