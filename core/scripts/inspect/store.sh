#!/bin/sh
# The additional sections of inspect.sh for a store server. Runs the same installed health check as a push or a patch.
set -eu

print_role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh store serves 2>&1 </dev/null || :
    /opt/ha-cluster/store-account.sh 2>/dev/null </dev/null || :
    echo @store-warnings
    /opt/ha-cluster/store-warnings.sh 2>/dev/null </dev/null || :
}
