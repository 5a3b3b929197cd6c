#!/bin/sh
# start-gunicorn.sh ARGUMENT…: runs Debian's gunicorn in the release's virtual environment, if it has one.
# A gunicorn in the requirements is not used, because /etc/gunicorn.conf.py patches gunicorn's internals.
set -eu

exec "${VIRTUAL_ENV:-/usr}/bin/python3" -c 'import sys
sys.path.insert(0, "/usr/lib/python3/dist-packages")
from gunicorn.app.wsgiapp import run
del sys.path[0]
run()' "$@"
