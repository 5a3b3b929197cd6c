#!/bin/sh
# store-promote.sh ADDRESS…: makes this server a quorum on its own, after all of its peers are permanently lost.
# The operator confirms the loss by listing their addresses, because peers that are only partitioned would keep running.
set -eu
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

lock_server
[ -e "$STORE_FACTS" ] || fail "This server never had the store's data, so nothing was changed. Promote a server that has the data."
command -v "$(store_setting STORE)_force_quorum" >/dev/null || fail "$(store_setting STORE) does not use a quorum and needs no promotion, so nothing was changed."
for peer in $(store_setting PEERS); do
    [ "$("$HERE/ask.sh" tcp "$peer" "$(store_setting PORT)" 3)" != open ] || fail "Cannot promote this server: $peer still answers and may have more recent data. Nothing was changed."
done
for peer in $(store_setting PEERS); do
    case " $* " in
    *" $peer "*) ;;
    *) fail "Cannot promote this server: $peer may only be stopped or partitioned, and any data that only it has would be lost. Nothing was changed.
Make sure in the cloud that the other servers cannot return (docs/recover-a-database.md), then confirm with: $0 $(store_setting PEERS)" ;;
    esac
done
# An interrupted promotion may leave the daemons stopped, so start them again.
trap '[ $? -lt 128 ] || store_resume_service' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
call_store_hook force_quorum
