#!/bin/sh
# What inspect.sh sees of a store alone: by its own scripts, as a push and an update judge it.
set -eu

role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh store serves 2>&1 </dev/null || :
    /opt/ha-cluster/store-account.sh 2>/dev/null </dev/null || :
    echo @store-warnings
    /opt/ha-cluster/store-warnings.sh 2>/dev/null </dev/null || :
}
