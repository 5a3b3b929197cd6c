#!/usr/bin/env bash
# Every shell script of the checkout, in the shell that its first line names.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# SC3043: POSIX has no `local`, but every /bin/sh of Debian must (Debian Policy 10.4).
git ls-files --cached --others --exclude-standard -z -- '*.sh' .ci/run | xargs -0 shellcheck --exclude=SC3043 --external-sources --source-path=SCRIPTDIR
