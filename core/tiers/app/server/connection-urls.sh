#!/bin/sh
# Generates the environment files that combine secrets with settings, which arrive in separate pushes: the connection
# URLs, such as DATABASE_URL, and the variables that refer to others. Sourced by role-app-server.sh.
set -eu

CONNECTION_URLS_TEMPLATE=/etc/ha-cluster/secrets/url-templates # see core/tiers/app/connectionUrls.ts
PROXIED_APP_ENV=/etc/ha-cluster/app-proxied.env

is_environment_file_loaded() { grep -qsxF "EnvironmentFile=$1" "$APP_ENV_DROP_IN"; }

has_connection_urls() { is_environment_file_loaded "$CONNECTION_URLS_FILE"; }

# Prints the URLs with the address and port from app.env. DATABASE_HOST is the internal VIP.
render_connection_urls() {
    sed "s/{vip}/$(setting "$APP_ENV" DATABASE_HOST)/; s/{port}/$(setting "$APP_ENV" DATABASE_PORT)/" $CONNECTION_URLS_TEMPLATE
}

render_connection_aliases() {
    "$HERE/expand-variables.pl" "$APP_EXPANDED_ENV" "$APP_ENV" "$APP_SECRET_ENV" "$PROXIED_APP_ENV" "$CONNECTION_URLS_FILE" \
        "$APP_CUSTOM_ENV" "$APP_CUSTOM_SECRET_ENV"
}

# is_generated_file_current FILE RENDER_FUNCTION
is_generated_file_current() { ! is_environment_file_loaded "$1" || "$2" | cmp -s - "$1"; }

are_connection_files_current() {
    is_generated_file_current "$CONNECTION_URLS_FILE" render_connection_urls &&
        is_generated_file_current "$APP_EXPANDED_ENV" render_connection_aliases
}

# update_generated_file FILE RENDER_FUNCTION: writes the file if it is outdated, or deletes it if the application no
# longer loads it.
update_generated_file() {
    is_environment_file_loaded "$1" || rm -f "$1"
    ! is_generated_file_current "$@" || return 0
    (umask 077 && "$2" >"$1.new")
    sync "$1.new"
    mv "$1.new" "$1"
}

update_connection_files() {
    update_generated_file "$CONNECTION_URLS_FILE" render_connection_urls
    update_generated_file "$APP_EXPANDED_ENV" render_connection_aliases
}
