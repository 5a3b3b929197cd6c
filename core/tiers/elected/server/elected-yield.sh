#!/bin/sh
# elected-yield.sh ROLE: if this server is the writer, hands the writer role to a peer and continues as a replica.
# elected-watch.pl runs this when the server cannot reach the load balancer.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

ROLE=$1
# Do not wait for another operation to release the server lock: by then, the load balancer may be reachable again.
exec 9>"$STATE/lock"
flock -n 9 || fail "Cannot hand over the writer role while a push, an update or a restore is running on this server."
call_role_hook step_down
