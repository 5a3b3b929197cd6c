#!/bin/sh
# Runtime hooks for Python applications on gunicorn. Sourced by role-app-server.sh, which describes the hooks.
set -eu

GUNICORN_CONFIG=/etc/gunicorn.conf.py

python_packages() { printf '%s\n' gunicorn python3-flask "$(app_database_driver python3-pymysql python3-psycopg2)"; }

python_config_files() { echo $GUNICORN_CONFIG; }

# Checks only the syntax. python_check_release later imports the application in a separate process.
python_validate_config() {
    local path
    while read -r path; do
        case $path in
        *.py) validate_with_command python3 python3 -c 'import sys; compile(open(sys.argv[1]).read(), sys.argv[1], "exec")' "$VIEW$path" ;;
        esac
    done <"$INCOMING/view-paths"
}

python_prepare_startup() { :; }

# gunicorn 20.1 exits if its workers fail to start, sometimes only after 30 s. This check keeps a release that cannot be
# imported away from the running gunicorn.
python_check_release() {
    [ -e "$CURRENT_LINK/wsgi.py" ] || return 0
    app_run_in_release_dir /usr/bin/python3 -B /usr/bin/gunicorn --check-config --config $GUNICORN_CONFIG wsgi:application
}
