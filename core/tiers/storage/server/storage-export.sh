#!/bin/sh
# Creates each application group's folder and loads the NFS exports. Runs on the primary, before nfsd starts and after
# the exports have changed.
set -eu
umask 022

# shellcheck source=/dev/null
. /etc/ha-cluster/storage
# Relative paths keep the folders off the root disk if the file system is unmounted meanwhile.
cd /srv/storage
mountpoint -q .
for name in $EXPORTS; do
    [ -d "shared/$name" ] || install -d -o www-data -g www-data "shared/$name"
done
mkdir -p shared
exportfs -r
