#!/bin/sh
# confirm-network.sh [TOKEN]: tells a push that SSH still works after its network change; see network.sh.
#
# Without a TOKEN, waits a few seconds for such a change and prints its token. A connection that is opened after that,
# and passes the token, must have come through the new network configuration.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

if [ $# -eq 0 ]; then
    ! wait_for 5 test -s "$RUN/network-changed" || cat "$RUN/network-changed"
elif [ "$1" = "$(cat "$RUN/network-changed")" ]; then
    rm -f "$RUN/network-changed"
fi
