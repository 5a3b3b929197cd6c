#!/bin/sh
# Adds the restarts that a database server needs to the output of inspect.sh. Earlier releases' scripts print none.
set -eu

print_role_sections() {
    echo @required-restarts
    /opt/ha-cluster/patch.sh database restarts 2>/dev/null </dev/null || :
}
