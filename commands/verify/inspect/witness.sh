#!/bin/sh
# Adds a quorum witness's health to the output of inspect.sh, using the health check that is installed on the server.
set -eu

print_role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh witness serves 2>&1 </dev/null || :
    echo @required-restarts
    /opt/ha-cluster/patch.sh witness restarts 2>/dev/null </dev/null || :
}
