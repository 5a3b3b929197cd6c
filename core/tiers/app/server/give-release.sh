#!/bin/sh
# Serves releases over HTTP to a peer in the same group. Run by app-release@.service (Accept=yes, StandardInput=socket).
# Peers may run other script versions: keep responses stable.
#
#   GET /running?KEY     the running release (the target of /srv/app/current), as a tar stream. The stream is omitted
#                        for the sample application, which every push includes
#   POST /files/PATH?KEY the release PATH, as a tar stream.
#                        With ?DIGEST before ?KEY, the library folder is omitted if it has that checksum
#   POST /build/PATH?KEY the build record of that release; see build-record.sh
#   POST /time           the time of the running release's files, in plain text; see file-times.sh
#   GET /alive           shows an election that this server is running; see job-election.sh
#
# KEY is an age(1) public key that the peer has generated for this request.
#
#   200  The header "Release" has the running release's path relative to /srv/app, and "Told" has the stack file's
#        release that this server last applied. The body is compressed with zstd and encrypted for KEY. The line
#        "==> end" follows, to show that it is complete.
#   403  The client is not a peer.
#   409  The release cannot be served. The body has the reason.
#   503  No release is running.
#
# bridge-assets.py answers the requests for /assets.
set -eu

HERE=${0%/*}
. "$HERE/app-user.sh"
. "$HERE/build-record.sh"

APP_PEERS_FILE=/etc/ha-cluster/neighbours
APPLIED_RELEASE_FILE=/var/lib/ha-cluster/followed-release
APP_ROOT=/srv/app
RELEASE_PORT='@RELEASE_TRANSFER_PORT@'

# Reads all headers, and prints the request line. Closing a socket with unread bytes resets the connection, which may
# lose the response.
read_request() {
    local carriage_return line
    carriage_return=$(printf '\r')
    read -r line || return 0
    printf '%s\n' "$line"
    while read -r line && [ "${line%"$carriage_return"}" != "" ]; do :; done
}

# send_headers STATUS TYPE [HEADER…]: prints the HTTP status line and headers. TYPE is the Content-Type.
send_headers() {
    printf 'HTTP/1.1 %s\r\nContent-Type: %s\r\nConnection: close\r\n' "$1" "$2"
    shift 2
    [ $# -eq 0 ] || printf '%s\r\n' "$@"
    printf '\r\n'
}

# send_error STATUS TEXT: sends an HTTP error response with TEXT as its body.
send_error() {
    send_headers "$1" text/plain
    printf '%s\n' "$2"
    exit 0
}

# Prints the working directory as a tar stream, or kills this script, because a pipeline would hide the failure. The
# application's user packs what it can write to, and root the rest. head removes the first archive's end marker.
# shellcheck disable=SC2086 # one word per argument
pack_release() {
    local omitted='' digest
    digest=$(read_release_record . $LIBRARY_DIGEST_FILE)
    case $request in *"?${digest:-none}?"*) omitted="-path ./$LIBRARY_FOLDER -prune -o" ;; esac
    # tar exits with 1 if a file changes while it is read.
    { find . $omitted $APP_WRITABLE -prune -print0 || kill $$; } |
        { as_app_user tar -c --blocking-factor=1 --ignore-failed-read --null -T - || [ $? -eq 1 ] || kill $$; } | head -c -1024
    { find . $omitted $APP_WRITABLE -prune -o -print0 || kill $$; } | tar -c --no-recursion --null -T - || kill $$
}

if [ "${1-}" = hear ]; then
    read_request
    exit 0
fi
request=$(timeout 5 "$0" hear) || exit 0

grep -qsxF -e "${REMOTE_ADDR:-nobody}" $APP_PEERS_FILE ||
    send_error '403 Forbidden' "${REMOTE_ADDR:-nobody} is no neighbour of this server ($APP_PEERS_FILE)"
case $request in 'GET /alive '*) send_error '200 OK' alive ;; esac
release=$(readlink -e $APP_ROOT/current) || send_error '503 Service Unavailable' "no release runs here: $APP_ROOT/current leads nowhere"
[ ! -e /etc/ha-cluster/asset-folders ] || case $request in
'POST /assets '*) exec python3 "$HERE/bridge-assets.py" send ;;
'POST /assets/fetch '*) exec python3 "$HERE/bridge-assets.py" fetch $RELEASE_PORT "$REMOTE_ADDR" ;;
esac
root=$(readlink -e $APP_ROOT)
running=${release#"$root"/}
target=${request% *}
if [ "$target" = 'POST /time' ]; then
    send_headers '200 OK' text/plain "Release: $running"
    read_release_record "$release" "$FILE_TIME_RECORD"
    echo '==> end'
    exit 0
fi
# Only a native key is accepted, because other recipients make age run a plugin.
key=$(printf '%s\n' "$target" | sed -n 's/.*?\(age1[02-9a-z]\{58\}\)$/\1/p')
target=${target%%\?*}
case ${key:+encrypted}:$target in
'encrypted:POST /files/releases/'* | 'encrypted:POST /build/releases/'*) path=${target#POST /*/} ;;
'encrypted:GET /running') path=$running ;;
*) send_error '409 Conflict' 'this server cannot answer that request' ;;
esac
case $path in
/* | .* | */.* | *[!A-Za-z0-9._@+/-]* | releases)
    send_error '409 Conflict' "its release is $path, and only a folder below $APP_ROOT/releases with a plain name is given"
    ;;
esac
cd -P "$root/$path" 2>/dev/null || send_error '409 Conflict' "its release $root/$path is no folder"
# Detect a folder that was replaced with a symlink after its path was resolved.
[ "$(pwd -P)" = "$root/$path" ] || send_error '409 Conflict' "its release $root/$path leads to $(pwd -P)"
[ "$running" != current ] || running=releases/current

encode_body() { { zstd -q -1 || kill $$; } | age -r "$key"; }

send_headers '200 OK' application/octet-stream "Release: $running" "Told: $(cat $APPLIED_RELEASE_FILE 2>/dev/null || :)"
case $target in
'POST /build/'*) read_build_record . | encode_body ;;
*) [ "$path" = releases/sample ] || pack_release | encode_body ;;
esac
echo '==> end'
