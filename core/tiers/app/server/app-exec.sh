#!/bin/sh
# app-exec.sh COMMAND…: runs COMMAND in the release that is the working directory. If the release's build created a
# Python virtual environment or installed Node.js or a package manager, its programs come first in PATH.
set -eu

# Resolve /srv/app/current, so that a running process never loads files from the next release.
cd -P .
# A release with an unpacked image exists only where that runtime's scripts are installed.
[ ! -d "/srv/app/images/${PWD##*/}" ] || exec "${0%/*}/run-in-image.py" run "$@"
if [ -e .ha-cluster-built ] && [ -d .venv/bin ]; then export VIRTUAL_ENV="$PWD/.venv" PATH="$PWD/.venv/bin:$PATH"; fi
# Unlike Debian's Node.js, the official one ignores the server's certificate authorities.
[ ! -e .ha-cluster-tools/bin/node ] || export NODE_EXTRA_CA_CERTS="${NODE_EXTRA_CA_CERTS-/etc/ssl/certs/ca-certificates.crt}"
# Before it runs a script, pnpm would install the dependencies again, because it does not find the installer's store.
[ ! -e .ha-cluster-tools/bin/pnpm ] || export PNPM_CONFIG_VERIFY_DEPS_BEFORE_RUN="${PNPM_CONFIG_VERIFY_DEPS_BEFORE_RUN-false}"
[ ! -d .ha-cluster-tools/bin ] || export PATH="$PWD/.ha-cluster-tools/bin:$PATH"
exec "$@"
