#!/bin/sh
# Applications in Python, under gunicorn. Sourced by roles.sh.
set -eu

PYTHON_SETTINGS=/etc/gunicorn.conf.py

python_packages() { printf '%s\n' gunicorn python3-flask "$(app_driver python3-pymysql python3-psycopg2)"; }

python_settings() { echo $PYTHON_SETTINGS; }

# Whether a release also loads shows beside the running one, see python_loads.
python_validate() {
    local path
    while read -r path; do
        case $path in
        *.py) validate_by python3 python3 -c 'import sys; compile(open(sys.argv[1]).read(), sys.argv[1], "exec")' "$VIEW$path" ;;
        esac
    done <"$INCOMING/view-paths"
}

python_prepare() { :; }

# gunicorn 20.1 dies of workers that don't start, now and then only after 30 s: it never gets to see such a release.
python_loads() {
    [ -e "$CURRENT/wsgi.py" ] || return 0
    beside_app /usr/bin/python3 -B /usr/bin/gunicorn --check-config --config $PYTHON_SETTINGS wsgi:application
}
