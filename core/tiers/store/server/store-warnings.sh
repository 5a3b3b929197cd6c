#!/bin/sh
# A read-only check for `ha-cluster verify`: prints one line per problem that may cause an outage of this server.
# See NAME_warnings in role-store.sh.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

call_store_hook warnings
