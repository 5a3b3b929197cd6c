#!/bin/sh
# bring-release.sh NAME KIND SHA256 KIB FILE: unpacks the uploaded archive FILE to /srv/app/releases/NAME, and deletes
# FILE. The running release is not affected; the next push activates the new one.
#
#   KIND    tar (optionally compressed), zip, or jar, which is installed as app.jar without unpacking
#   SHA256  the checksum of FILE on the operator's machine
#   KIB     the unpacked size
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/files.sh"
. "$HERE/take-release.sh"
. "$HERE/follow-release.sh"

UPLOAD_STAGING_DIR=$APP_ROOT/.ha-cluster-brought

# unpack_archive KIND FILE: puts the release's files into the staging directory.
unpack_archive() {
    case $1 in
    tar) tar -xf "$2" --touch --no-same-owner --no-same-permissions -C "$UPLOAD_STAGING_DIR" ;;
    zip) python3 "$HERE/unzip-release.py" "$2" "$UPLOAD_STAGING_DIR" ;;
    jar) cp "$2" "$UPLOAD_STAGING_DIR/app.jar" ;;
    esac
}

# Pulumi repeats a completed upload only if its resource is replaced.
REUPLOAD_HINT="To upload it again, run pulumi up --replace '**::ID-release-copy', where ID is this server's id, such as app-dc1-1."

[ $# -eq 5 ] || {
    echo 'usage: bring-release.sh NAME tar|zip|jar SHA256 KIB FILE' >&2
    exit 2
}
release=$APP_ROOT/releases/$1 kind=$2 checksum=$3 size=$4 file=$5
mkdir -p "$STATE"
chmod 0700 "$STATE"
lock_server

if [ -d "$release" ]; then
    rm -f "$file"
    release_record_upload "$1"
    log "$release is already installed"
    exit 0
fi
[ -e "$file" ] || fail "$release and its uploaded archive are both missing from this server.
$REUPLOAD_HINT"
trap 'rm -rf "$UPLOAD_STAGING_DIR"' EXIT
rm -rf "$UPLOAD_STAGING_DIR"
mkdir -p "$UPLOAD_STAGING_DIR" "$APP_ROOT/releases"
"$HERE/release-room.sh" "$1" 0 "$size" "$file"
echo "$checksum  $file" | sha256sum --check --status || fail "the uploaded release is incomplete or corrupt (checksum mismatch).
$REUPLOAD_HINT"
unpack_archive "$kind" "$file" || fail "cannot unpack the release. Check that it is a valid $kind archive."
special_file=$(find "$UPLOAD_STAGING_DIR" ! -type f ! -type d ! -type l | head -n 1)
[ -z "$special_file" ] || fail "${special_file#"$UPLOAD_STAGING_DIR"/} is not a regular file, folder or symlink. Remove it from the release."
# Override the modes from the operator's machine: the application runs as another user and needs read-only access.
chmod -R u=rwX,go=rX "$UPLOAD_STAGING_DIR"
sync -f "$UPLOAD_STAGING_DIR"
release_record_upload "$1"
mv -T "$UPLOAD_STAGING_DIR" "$release"
rm -f "$file"
log "$release is unpacked; the next push activates it"
