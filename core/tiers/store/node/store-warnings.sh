#!/bin/sh
# For verify: what will keep this server from serving, a line each; see NAME_warnings in role-store.sh. It only reads.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

call_store_hook warnings
