#!/bin/bash
# Prints the environment for Pulumi. Usage: eval "$(toolchain/env.sh)". The eval fails if Pulumi is not installed.
# shellcheck disable=SC1091,SC2016
set -euo pipefail
toolchain=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$toolchain/lib/places.sh"

if [ -z "$(find_user_pulumi)" ]; then
  install_folder=$(private_toolchain_folder)
  if [ ! -x "$install_folder/bin/pulumi" ]; then
    echo "toolchain: Pulumi is not installed. Run toolchain/install.sh" >&2
    echo false
    exit 1
  fi
  printf 'export PATH=%q:"$PATH"\n' "$install_folder/bin"
  printf 'export PULUMI_HOME=%q\n' "$install_folder/home"
  # Store Pulumi's logins outside the toolchain folder, so that they survive a toolchain upgrade.
  printf 'export PULUMI_CREDENTIALS_PATH=%q\n' "$(cache_folder)/pulumi"
fi
echo 'export PULUMI_SKIP_UPDATE_CHECK=true'
# By default, the engine and plugins spend a fifth of their time on garbage collection. GOGC makes it less frequent,
# and GOMEMLIMIT limits the additional memory use.
echo 'export GOGC=400 GOMEMLIMIT=2GiB'
# Pulumi writes the whole state after each step, and zstd shrinks it to a fifth. Pulumi refuses to run with both zstd
# and gzip enabled, and the shell may still have the gzip variable set.
echo 'unset PULUMI_DIY_BACKEND_GZIP'
echo 'export PULUMI_DIY_BACKEND_ZSTD=true'
