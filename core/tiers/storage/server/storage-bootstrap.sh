#!/bin/sh
# Permits this data node to create the shared file system. Only the first deployment of the storage runs this script.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

is_managed_file "$STORAGE_SETTINGS" || : >"$DRBD_BOOTSTRAP_PERMIT"
