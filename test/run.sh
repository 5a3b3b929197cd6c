#!/usr/bin/env bash
# Installs what the tests need, then runs test/run.ts. With --unit, neither root nor the lab is needed.
set -euo pipefail
# shellcheck source=dev/setup.sh
. "$(dirname "${BASH_SOURCE[0]}")/../dev/setup.sh"

if [[ " $* " =~ \ (--unit|--list|--help|-h)\  ]]; then
    install_node_packages
else
    require_root
    began=$SECONDS
    prepare_machine
    echo "toolchain, packages and cloud are ready after $((SECONDS - began)) s"
    # Opened after the lab has started, because its services would inherit the lock. Node's children do not.
    exec 9>/run/ha-cluster-test.lock
    flock --nonblock 9 || {
        echo "Another test run is using the lab's project \"test\". Wait until it has finished." >&2
        exit 1
    }
fi
cd "$root"
export NODE_COMPILE_CACHE=$root/node_modules/.cache/node
exec node test/run.ts "$@"
