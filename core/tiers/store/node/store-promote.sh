#!/bin/sh
# store-promote.sh ADDRESS…: has this server go on with what it has, where all others are lost and so there is no majority. For operators,
# who name those: one that is only cut off would go on as well.
set -eu
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

lock_server
[ -e "$STORE_FACTS" ] || fail "this server never had the data: nothing was changed"
command -v "$(store_fact STORE)_force_quorum" >/dev/null || fail "$(store_fact STORE) needs no majority: nothing was changed"
for peer in $(store_fact PEERS); do
    [ "$("$HERE/ask.sh" tcp "$peer" "$(store_fact PORT)" 3)" != open ] || fail "$peer answers, and may have more: nothing was changed"
done
for peer in $(store_fact PEERS); do
    case " $* " in
    *" $peer "*) ;;
    *) fail "$peer may only be stopped or cut off, and what it alone has would be lost: nothing was changed.
See to it in the cloud that the others can't come back (docs/$(store_fact STORE).md), and say so: $0 $(store_fact PEERS)" ;;
    esac
done
# One that is cut short may have stopped them.
trap '[ $? -lt 128 ] || store_resume_service' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
call_store_hook force_quorum
