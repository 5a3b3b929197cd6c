#!/bin/sh
# elected-yield.sh ROLE: where this machine is the writer it hands over as for a push, and goes on as a replica. For elected-watch.pl.
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

ROLE=$1
# Not waited for: by then the way may be open again.
exec 9>"$STATE/lock"
flock -n 9 || fail "a push, an update or a restore is running on this machine: nothing is handed over meanwhile"
call_role_hook step_down
