#!/bin/bash
# Prints the environment for Pulumi, for: eval "$(toolchain/env.sh)". With no toolchain, the eval fails with a message.
# shellcheck disable=SC1091,SC2016
set -euo pipefail
toolchain=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$toolchain/lib/places.sh"

if [ -z "$(users_pulumi)" ]; then
  own=$(own_folder)
  if [ ! -x "$own/bin/pulumi" ]; then
    echo "toolchain: no Pulumi yet: run toolchain/install.sh" >&2
    echo false
    exit 1
  fi
  printf 'export PATH=%q:"$PATH"\n' "$own/bin"
  printf 'export PULUMI_HOME=%q\n' "$own/home"
  # Logins must outlive a new toolchain.
  printf 'export PULUMI_CREDENTIALS_PATH=%q\n' "$(cache_folder)/pulumi"
fi
echo 'export PULUMI_SKIP_UPDATE_CHECK=true'
# Engine and plugins would collect their garbage for a fifth of their time; GOMEMLIMIT has them do so again where that costs too much memory.
echo 'export GOGC=400 GOMEMLIMIT=2GiB'
# Each step of a run writes the whole state: a fifth of it this way. Both are refused, and a shell may have the other from before.
echo 'unset PULUMI_DIY_BACKEND_GZIP'
echo 'export PULUMI_DIY_BACKEND_ZSTD=true'
