#!/bin/sh
# store-passwords.sh <PASSWORDS: makes this server accept the pushed passwords and those on standard input, and revokes
# all others. ../render/files.ts defines the input format.
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

lock_server
cat >"$STORE_EXTRA_PASSWORDS.new"
[ "$(wc -l <"$STORE_EXTRA_PASSWORDS.new")" = 2 ] || fail "The list of store passwords was truncated in transit. Run pulumi up again."
sync "$STORE_EXTRA_PASSWORDS.new"
mv "$STORE_EXTRA_PASSWORDS.new" "$STORE_EXTRA_PASSWORDS"
# Applying passwords may stop the store, so start it again after any failure.
trap '[ $? -eq 0 ] || store_resume_service' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
call_store_hook apply_passwords only
