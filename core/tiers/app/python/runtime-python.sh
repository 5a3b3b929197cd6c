#!/bin/sh
# Runtime hooks for Python applications on gunicorn or Uvicorn. Sourced by role-app-server.sh, which describes the hooks.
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
    local asgi wsgi
    asgi=$(app_entry_point asgi) wsgi=$(app_entry_point wsgi)
    if [ -n "$asgi" ]; then
        case $asgi in *:*) ;; *) asgi=$asgi:application ;; esac
        set -- python3 -c 'import sys, uvicorn.importer; uvicorn.importer.import_from_string(sys.argv[1])' "${asgi%'()'}"
    else
        set -- "$HERE/start-gunicorn.sh" --check-config "${wsgi:-wsgi}"
        # The file is missing after a rollback to the files of an early ha-cluster version.
        [ ! -e $GUNICORN_CONFIG ] || set -- "$@" --config $GUNICORN_CONFIG
    fi
    ! app_run_in_release_dir env PYTHONDONTWRITEBYTECODE=1 "$@" || return 0
    if [ -z "$asgi$wsgi" ] && [ ! -e "$CURRENT_LINK/wsgi.py" ]; then
        echo "The release has no wsgi.py. Set appServers.<name>.wsgi (such as mysite.wsgi), asgi or command."
    elif [ -e "$CURRENT_LINK/requirements.txt" ] && [ ! -e "$BUILD_SCRIPT" ]; then
        echo "If a module is missing, set appServers.<name>.dependencies to requirements.txt."
    fi
    return 1
}
