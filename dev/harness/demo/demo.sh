#!/usr/bin/env bash
# npm run demo: prepares this machine, builds a dual-stack cluster and shows that it survives losing a load balancer.
set -euo pipefail
# shellcheck source=dev/setup.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../setup.sh"

require_root
started_at=$SECONDS
prepare_machine
echo "toolchain, packages and cloud are ready after $((SECONDS - started_at)) s"
cd "$root"
exec node dev/harness/demo/demo.ts
