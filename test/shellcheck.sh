#!/usr/bin/env bash
# Runs ShellCheck on every shell script in the checkout. The shebang line selects the shell dialect.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# SC3043: POSIX has no `local`, but Debian requires /bin/sh to support it (Debian Policy 10.4).
git ls-files --cached --others --exclude-standard -z -- '*.sh' .ci/run | xargs -0 shellcheck --exclude=SC3043 --external-sources --source-path=SCRIPTDIR
