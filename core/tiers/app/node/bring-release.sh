#!/bin/sh
# bring-release.sh NAME KIND SHA256 KIB FILE: unpacks FILE as /srv/app/releases/NAME, beside the one that runs, and removes it. The push
# after it has the application run it.
#
#   KIND    tar, compressed or not, or zip
#   SHA256  of FILE as the operator's machine has it
#   KIB     that it takes unpacked
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/files.sh"
. "$HERE/take-release.sh"
. "$HERE/follow-release.sh"

BROUGHT_INTO=$APP/.ha-cluster-brought

# unpack KIND FILE
unpack() {
    case $1 in
    tar) tar -xf "$2" --no-same-owner -C "$BROUGHT_INTO" ;;
    zip) python3 "$HERE/unzip-release.py" "$2" "$BROUGHT_INTO" ;;
    esac
}

# What has arrived once Pulumi copies again only when it is told to.
AGAIN="pulumi up --replace '**::ID-release-copy', with the id of this server (app-dc1-1, say), brings it again"

[ $# -eq 5 ] || {
    echo 'usage: bring-release.sh NAME tar|zip SHA256 KIB FILE' >&2
    exit 2
}
release=$APP/releases/$1 kind=$2 sum=$3 size=$4 file=$5
mkdir -p "$STATE"
chmod 0700 "$STATE"
lock_server

if [ -d "$release" ]; then
    rm -f "$file"
    release_brought "$1"
    log "$release is here"
    exit 0
fi
[ -e "$file" ] || fail "$release is not here any more, nor what it was unpacked from:
$AGAIN"
trap 'rm -rf "$BROUGHT_INTO"' EXIT
rm -rf "$BROUGHT_INTO"
mkdir -p "$BROUGHT_INTO" "$APP/releases"
"$HERE/release-room.sh" "$1" 0 "$size" "$file"
echo "$sum  $file" | sha256sum --check --status || fail "the release did not come whole:
$AGAIN"
unpack "$kind" "$file" || fail "the release can't be unpacked"
odd=$(find "$BROUGHT_INTO" ! -type f ! -type d ! -type l | head -n 1)
[ -z "$odd" ] || fail "${odd#"$BROUGHT_INTO"/} of the release is neither file, folder nor link"
# Whatever its modes were on the operator's machine: the application reads it as another user, and writes nothing there.
chmod -R u=rwX,go=rX "$BROUGHT_INTO"
sync -f "$BROUGHT_INTO"
release_brought "$1"
mv -T "$BROUGHT_INTO" "$release"
rm -f "$file"
log "$release is here, and waits for the push"
