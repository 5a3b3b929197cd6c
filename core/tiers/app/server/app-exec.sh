#!/bin/sh
# app-exec.sh COMMAND…: runs COMMAND in the release that is the working directory. If the release's build created a
# Python virtual environment or installed a package manager, its programs come first in PATH.
set -eu

# Resolve /srv/app/current, so that a running process never loads files from the next release.
cd -P .
# A release with an unpacked image exists only where that runtime's scripts are installed.
[ ! -d "/srv/app/images/${PWD##*/}" ] || exec "${0%/*}/run-in-image.py" run "$@"
if [ -e .ha-cluster-built ] && [ -d .venv/bin ]; then export VIRTUAL_ENV="$PWD/.venv" PATH="$PWD/.venv/bin:$PATH"; fi
[ ! -d .ha-cluster-tools/bin ] || export PATH="$PWD/.ha-cluster-tools/bin:$PATH"
exec "$@"
