#!/bin/sh
# release-room.sh NAME PACKED KIB FILE: refuses a release that would fill a disk, before it is copied here as FILE. Touches nothing.
#
#   PACKED  KiB that FILE takes; 0 when it is here
#   KIB     that /srv/app/releases/NAME takes
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/take-release.sh"

SPARE=102400 # KiB that the machine keeps: an application that runs on a full disk fails

[ $# -eq 4 ] || {
    echo 'usage: release-room.sh NAME PACKED KIB FILE' >&2
    exit 2
}
packed=$2 size=$3 file=$(realpath -m "$4")
[ ! -d "$APP/releases/$1" ] || size=0
for folder in "$APP" "${APP%/*}" /; do
    if [ -d "$folder" ]; then break; fi
done
missing=$({
    df -Pk "${file%/*}/" | awk -v takes="$packed" 'NR == 2 { print $6, $4, takes }'
    df -Pk "$folder" | awk -v takes=$((size + SPARE)) 'NR == 2 { print $6, $4, takes }'
} | awk '
    { left[$1] = $2; takes[$1] += $3 }
    END { for (disk in left) if (takes[disk] > left[disk]) printf "    %s: %.0f KiB, beside %.0f that are left\n", disk, takes[disk] - left[disk], left[disk] }
')
[ -z "$missing" ] || fail "no room for the release: it takes $size KiB, $packed more while it is packed, and $SPARE have to stay free. $(uname -n) lacks
$missing
Make some (du -sk $APP/releases/* $file; apt-get clean; journalctl --vacuum-size=50M), or give it a larger disk; then pulumi up again"
