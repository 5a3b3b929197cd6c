#!/usr/bin/env bash
# Prints the environment that `pulumi` needs for stack dev in the lab. Usage: eval "$(npm run --silent env)"
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

"$root/toolchain/env.sh"
"$root/dev/lab/lab.sh" env dev
echo "export PULUMI_BACKEND_URL=file://$(dirname "${HA_CLUSTER_LAB_STATE:-/var/lib/ha-cluster/lab}")/dev-stack"
echo "export PULUMI_CONFIG_PASSPHRASE=lab"
