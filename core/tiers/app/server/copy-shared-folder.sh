#!/bin/sh
# copy-shared-folder.sh RELEASE_DIR FOLDER STORAGE_DIR: copies RELEASE_DIR/FOLDER to STORAGE_DIR/FOLDER, without
# overwriting any file. Runs as the application's user, so that symlinks give no additional access.
#
# Each path is copied only once, so that a deleted file does not return with the next release or server. The copied paths
# are recorded on the storage. Each run writes its own record, because appending over NFS is not atomic.
set -eu
umask 022
export LC_ALL=C

folder=$2 storage=$3 records=$3/.ha-cluster-copied
cd "$1"
mkdir -p "$storage/$folder" "$records"
[ -d "$folder" ] || exit 0
work=$(mktemp -d -p /tmp)
trap 'rm -rf "$work"' EXIT

# The trailing slash follows FOLDER itself if it is a symlink. Symlinks inside FOLDER are copied as symlinks.
find "$folder/" -mindepth 1 -type d,f,l -print0 >"$work/local"
find "$records" -name '*.paths' -exec cat {} + >"$work/copied"
sort -z -o "$work/local" "$work/local"
sort -z -o "$work/copied" "$work/copied"
comm -z -23 "$work/local" "$work/copied" >"$work/new"

# Report conflicts. Only files that differ in size or time are read, so that resuming a large copy is fast.
# --modify-window=-1 compares the times in nanoseconds instead of whole seconds.
rsync --dry-run --existing --modify-window=-1 --links --8-bit-output --out-format='%n' \
    --from0 --files-from="$work/local" . "$storage" |
    rsync --dry-run --existing --checksum --links --out-format='%i %n' --files-from=- . "$storage" |
    sed -n 's/^>f[^ ]* \(.*\)/shared: did not copy \1, because the storage has a different file with that name/p'

[ -s "$work/new" ] || exit 0
# rsync renames each complete file into place, so an interrupted copy can be repeated.
rsync --ignore-existing --links --times --omit-dir-times --chmod=u+rwX --from0 --files-from="$work/new" . "$storage"
record=$(mktemp -p "$records" XXXXXXXX)
cat "$work/new" >"$record"
mv "$record" "$record.paths"
