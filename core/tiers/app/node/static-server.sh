#!/bin/sh
# Manages nginx, which serves the group's `static` folders; see staticFiles.ts. Sourced by role-app-server.sh.
set -eu

STATIC_CONFIG=/etc/app/nginx.conf
# shellcheck disable=SC2034 # for role-app-server.sh
STATIC_UNIT=/etc/systemd/system/app-static.service

# nginx -t binds the listen address and creates its temporary folders, so the tested copy uses a scratch folder for both.
static_validate_config() {
    validate_has_staged_file $STATIC_CONFIG || return 0
    app_disable_default_service nginx
    mkdir -p "$INCOMING/nginx"
    sed "s|/run/app-static|$INCOMING/nginx|; s|^ *listen [^ ]*|listen unix:$INCOMING/nginx/socket|" "$VIEW$STATIC_CONFIG" >"$INCOMING/nginx.conf"
    validate_with_command nginx nginx -q -t -c "$INCOMING/nginx.conf"
}

# Stops nginx, even if its unit file was just removed. Starting app.service starts nginx again if it is configured.
static_stop_server() { ! systemctl -q is-active app-static || systemctl stop app-static; }
