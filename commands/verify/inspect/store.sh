#!/bin/sh
# Adds a store server's health to the output of inspect.sh, using the health check that is installed on the server.
set -eu

print_role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh store serves 2>&1 </dev/null || :
    /opt/ha-cluster/store-account.sh 2>/dev/null </dev/null || :
    echo @store-warnings
    /opt/ha-cluster/store-warnings.sh 2>/dev/null </dev/null || :
}
