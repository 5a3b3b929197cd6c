#!/bin/sh
# A read-only check for `ha-cluster verify`: prints a line if this server rejects the application's login.
# See NAME_rejects_login in role-store.sh.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

! store_rejects_login || echo "the server rejects the application's login"
