#!/bin/sh
# Adds the health of a host's overlay and guests to the output of inspect.sh, using the installed health check.
set -eu

print_role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh host serves 2>&1 </dev/null || :
}
