#!/bin/sh
# start-gunicorn.sh ARGUMENT…: runs Debian's gunicorn with the first Python in PATH, which may be the release's virtual
# environment. A gunicorn in the requirements is not used, because /etc/gunicorn.conf.py patches gunicorn's internals.
set -eu

exec python3 -c 'import sys
sys.path.insert(0, "/usr/lib/python3/dist-packages")
from gunicorn.app.wsgiapp import run
del sys.path[0]
run()' "$@"
