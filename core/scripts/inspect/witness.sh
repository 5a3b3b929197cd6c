#!/bin/sh
# What inspect.sh sees of a witness alone: by its own scripts, as a push and an update judge it.
set -eu

role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh witness serves 2>&1 </dev/null || :
}
