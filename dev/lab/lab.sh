#!/usr/bin/env bash
# Controls the lab cloud. `lab.sh help` lists the commands, and README.md explains them.
set -euo pipefail

here=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)

if [ "$(id -u)" != 0 ]; then
  echo "lab: the lab cloud needs root (namespaces, mounts, cgroups). Run it as root." >&2
  exit 1
fi

# Uses the system's Python, because a version manager's shim may not be available to the services.
python=/usr/bin/python3
if ! [ -x "$python" ]; then
  apt-get update -qq || true
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends python3 >/dev/null
fi

if ! "$python" -S -c 'import sys; sys.exit(sys.version_info < (3, 11))'; then
  echo "lab: $python is $("$python" -V); the lab cloud needs Python 3.11 or newer (Debian 12 has it)." >&2
  exit 1
fi

# Tests run this script hundreds of times, so let Python cache its bytecode.
unset PYTHONDONTWRITEBYTECODE
export PYTHONPATH=$here PYTHONWARNINGS=ignore
exec "$python" -m cloudlab "$@"
