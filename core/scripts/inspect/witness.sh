#!/bin/sh
# The additional section of inspect.sh for a witness. Runs the same installed health check as a push or a patch.
set -eu

print_role_sections() {
    echo @store
    /opt/ha-cluster/patch.sh witness serves 2>&1 </dev/null || :
}
