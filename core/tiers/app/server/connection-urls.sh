#!/bin/sh
# Generates the environment file with DATABASE_URL and the other connection URLs. Sourced by role-app-server.sh.
set -eu

CONNECTION_URLS_TEMPLATE=/etc/ha-cluster/secrets/url-templates # see core/tiers/app/connectionUrls.ts

has_connection_urls() { grep -qsxF "EnvironmentFile=$CONNECTION_URLS_FILE" "$APP_ENV_DROP_IN"; }

# Prints the URLs with the address and port from app.env. DATABASE_HOST is the internal VIP.
render_connection_urls() {
    sed "s/{vip}/$(setting "$APP_ENV" DATABASE_HOST)/; s/{port}/$(setting "$APP_ENV" DATABASE_PORT)/" $CONNECTION_URLS_TEMPLATE
}

are_connection_urls_current() { ! has_connection_urls || render_connection_urls | cmp -s - "$CONNECTION_URLS_FILE"; }

# Writes the file if it is outdated, or deletes it if the application no longer loads it.
update_connection_urls() {
    has_connection_urls || rm -f "$CONNECTION_URLS_FILE"
    ! are_connection_urls_current || return 0
    (umask 077 && render_connection_urls >"$CONNECTION_URLS_FILE.new")
    sync "$CONNECTION_URLS_FILE.new"
    mv "$CONNECTION_URLS_FILE.new" "$CONNECTION_URLS_FILE"
}
