#!/bin/sh
# create-export-folder.sh EXPORT FOLDER: creates a group's folder on the operator's NFS export, and tests that the
# application can write there. The temporary mount is in a private namespace, so it ends with the command.
set -eu

# shellcheck disable=SC2016 # expanded by the inner shells
errors=$(timeout -s KILL 60 unshare --mount sh -ec 'mount -t nfs4 -o soft,retry=0,nosuid,nodev "$1" /mnt
    setpriv --reuid=www-data --regid=www-data --clear-groups sh -ec "$3" sh "/mnt/$2"' \
    sh "$1" "$2" 'mkdir -p -m 0755 "$1"; rm "$(mktemp -p "$1")"' 2>&1 9>&-) && exit 0
echo "storage.nfs: cannot write to $2 in $1: ${errors:-no response within 60 s}
The server must offer NFS version 4 to this cluster's addresses, and let user ID 33 write there. See docs/storage.md." >&2
exit 1
