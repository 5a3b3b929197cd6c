#!/bin/sh
# For verify: says so where this server refuses what applications log in with; see NAME_rejects_login in role-store.sh. It only reads.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

! store_refuses || echo "it refuses the applications' account"
