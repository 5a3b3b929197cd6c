#!/bin/sh
# Manages app-static.service: the HAProxy and nginx in front of the application; see proxy/proxyFiles.ts. Sourced by
# role-app-server.sh.
set -eu

STATIC_UNIT=/etc/systemd/system/app-static.service
STATIC_NGINX_CONFIGS='/etc/app/nginx.conf /etc/app/nginx-shared.conf'
STATIC_HAPROXY_CONFIG=/etc/app/haproxy.cfg
STATIC_SITE_CONFIG=/etc/app/nginx-site.conf # for serve-site.sh
UPLOAD_SPOOL=/var/cache/app-uploads

static_config_files() { echo "$STATIC_UNIT $STATIC_NGINX_CONFIGS $STATIC_HAPROXY_CONFIG $STATIC_SITE_CONFIG"; }

static_validate_config() {
    local config
    validate_has_staged_file $STATIC_UNIT || return 0
    mkdir -p "$INCOMING/nginx"
    for config in $STATIC_NGINX_CONFIGS; do
        validate_has_staged_file "$config" || continue
        # nginx -t binds its addresses and creates its temporary folders, so the tested copy uses a scratch folder.
        sed -E "s#/run/app-static|$UPLOAD_SPOOL#$INCOMING/nginx#; s#listen [0-9.:]+#listen unix:$INCOMING/nginx/socket#" "$VIEW$config" >"$INCOMING/nginx.conf"
        validate_with_command nginx nginx -q -t -c "$INCOMING/nginx.conf"
    done
    app_disable_default_service nginx
    validate_has_staged_file $STATIC_HAPROXY_CONFIG || return 0
    app_disable_default_service haproxy
    validate_with_command haproxy env APP_PORT=1 LISTEN_ADDRESS=127.0.0.1 LISTEN_PORT=1 REQUEST_LIMIT=1 QUEUE_LIMIT=1 SPOOL_FILE_LIMIT=1 \
        haproxy -c -f "$VIEW$STATIC_HAPROXY_CONFIG"
}

# Stops the service, even if its unit file was just removed. Starting app.service starts it again if it is configured.
static_stop_server() { ! systemctl -q is-active app-static || systemctl stop app-static; }
