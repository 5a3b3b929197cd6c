#!/usr/bin/env bash
# npm run bench: prepares this machine and runs the benchmarks.
set -euo pipefail
# shellcheck source=dev/setup.sh
. "$(dirname "${BASH_SOURCE[0]}")/../setup.sh"

require_root
prepare_machine >&2
cd "$root"
exec node dev/bench/main.ts "$@"
