#!/usr/bin/env bash
# Tests the lab: test.sh lint [MORE_PYTHON_FOLDERS] | unit | cloud [PYTEST_OPTIONS].
# `lint` and `unit` take seconds, and need root only to install the Python environment. `cloud` needs a running lab, and
# uses its project "test".
set -euo pipefail

here=$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)
suite=${1:-unit}
[ $# = 0 ] || shift
cd "$here"

export PYTHONPATH=$here PYTHONWARNINGS=ignore
bin=$(/usr/bin/python3 -m cloudlab.install tests)/bin

case $suite in
  lint)
    "$bin/ruff" check .
    [ $# = 0 ] || "$bin/ruff" check --config pyproject.toml --ignore E501,SIM105 "$@"
    shellcheck lab.sh test.sh image/build.sh {bare,qemu,stock}-image/build.sh qemu-image/files/usr/local/sbin/*.sh cloudlab/hypervisor/*.sh
    ;;
  unit) exec "$bin/python" -m pytest tests/unit "$@" ;;
  cloud) exec "$bin/python" -m pytest tests/cloud "$@" ;;
  *)
    echo "usage: test.sh lint | unit | cloud [pytest options]" >&2
    exit 2
    ;;
esac
