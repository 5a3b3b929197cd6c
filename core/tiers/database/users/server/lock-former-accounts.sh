#!/bin/sh
# lock-former-accounts.sh ENGINE: locks the accounts of the databases that no application group names any more. It runs
# at the end of a rollout, because the applications use their previous account until they are updated.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/database-users.sh"

STATE_LINES=$("$1_users_actual_state") || fail "Cannot query the database for its users. To find the cause, run: ha-cluster verify"
for ACCOUNT in $(printf '%s\n' "$STATE_LINES" | sed -n 's/^login \(.*_owner\)$/\1/p'); do
    [ -z "$(users_setting "WRITES_$ACCOUNT")" ] || continue
    "$1_users_remove" login "$ACCOUNT"
    log "users: locked $ACCOUNT"
done
