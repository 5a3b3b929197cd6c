#!/bin/sh
# release-room.sh NAME PACKED KIB FILE: checks that there is enough disk space for a release, before it is uploaded as
# FILE. Read-only. Prints "layer SHA256" for each part of a running image, which the upload can then omit.
#
#   PACKED  the size of FILE in KiB; 0 if it is already uploaded
#   KIB     the unpacked size of /srv/app/releases/NAME
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/take-release.sh"

RESERVED_KIB=102400 # disk space that must stay free, because applications fail on a full disk

[ $# -eq 4 ] || {
    echo 'usage: release-room.sh NAME PACKED KIB FILE' >&2
    exit 2
}
packed=$2 size=$3 file=$(realpath -m "$4")
[ ! -d "$APP_ROOT/releases/$1" ] || size=0
for folder in "$APP_ROOT" "${APP_ROOT%/*}" /; do
    if [ -d "$folder" ]; then break; fi
done
shortfall=$({
    df -Pk "${file%/*}/" | awk -v needed="$packed" 'NR == 2 { print $6, $4, needed }'
    df -Pk "$folder" | awk -v needed=$((size + RESERVED_KIB)) 'NR == 2 { print $6, $4, needed }'
} | awk '
    { free[$1] = $2; needed[$1] += $3 }
    END { for (disk in free) if (needed[disk] > free[disk]) printf "    %s: needs %.0f KiB more than the %.0f KiB available\n", disk, needed[disk] - free[disk], free[disk] }
')
[ -z "$shortfall" ] || fail "not enough disk space for the release: it needs $size KiB, plus $packed KiB for its archive, and $RESERVED_KIB KiB must stay free. On $(uname -n):
$shortfall
Free some space (du -sk $APP_ROOT/releases/* $file; apt-get clean; journalctl --vacuum-size=50M) or enlarge the disk, then run ${RETRY_COMMAND:-pulumi up} again"
[ "$packed" -eq 0 ] || find "$CURRENT_LINK/.image/blobs" -type f -printf 'layer %f\n' 2>/dev/null || :
