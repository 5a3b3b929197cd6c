#!/bin/sh
# store-passwords.sh <accepted: has this server accept these passwords beside those that were pushed, and no others; see render/stores.ts.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

hold_machine
cat >"$STORE_ACCEPTED.new"
[ "$(wc -l <"$STORE_ACCEPTED.new")" = 2 ] || fail "the passwords were cut on their way: pulumi up again"
sync "$STORE_ACCEPTED.new"
mv "$STORE_ACCEPTED.new" "$STORE_ACCEPTED"
# Where it has stopped for them, it serves again whatever becomes of this.
trap '[ $? -eq 0 ] || store_stays' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
store_does passwords only
