#!/bin/sh
# store-passwords.sh <accepted: has this server accept these passwords beside those that were pushed, and no others; see render/stores.ts.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

lock_server
cat >"$STORE_ACCEPTED.new"
[ "$(wc -l <"$STORE_ACCEPTED.new")" = 2 ] || fail "the passwords were cut on their way: pulumi up again"
sync "$STORE_ACCEPTED.new"
mv "$STORE_ACCEPTED.new" "$STORE_ACCEPTED"
# Where it has stopped for them, it serves again whatever becomes of this.
trap '[ $? -eq 0 ] || store_resume_service' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
call_store_hook apply_passwords only
