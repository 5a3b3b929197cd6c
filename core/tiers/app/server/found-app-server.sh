#!/bin/sh
# Hooks that make a pre-existing host an application server, and later restore it. Sourced by role-app-server.sh.
#
#   original/folder  names the runtime's cache folder, which did not exist before adoption and is deleted on release
set -eu

# Marks the application folder that an earlier release of this host left behind.
RELEASED_APP_MARKER=.ha-cluster-released

# app_server_check_adoptable FACTS: checks the address, and looks for path and port conflicts, before the first push.
app_server_check_adoptable() {
    local path address conflicts
    ! has_saved_original_files || return 0
    for path in "$APP_ROOT" "$APP_UNIT" $(setting "$1" FOLDER); do
        [ ! -e "$path/$RELEASED_APP_MARKER" ] || continue
        ! file_exists "$path" || fail "this host already has $path, which the deployment would overwrite. Move it away, or use another host."
    done
    address=$(setting "$1" ADDRESS)
    [ -n "$(ip -o addr show to "$address")" ] || fail "this host does not have the address $address. Correct its \`internal\` key in the stack file.
The host's addresses are: $(ip -4 -o addr show scope global | awk '{ print $4 }' | paste -s -d ' ')"
    conflicts=$(list_port_listeners "$address" "$(setting "$1" PORTS)")
    [ -z "$conflicts" ] || fail "another process listens on a port that the application or its helper services need:
$conflicts
Stop that process. If it uses the application's port, you can instead choose another \`port\` for the group."
}

app_server_record_original_state() {
    local kept
    setting "$ORIGINAL/facts.new" FOLDER >"$ORIGINAL/folder"
    [ -e "$APP_ROOT/$RELEASED_APP_MARKER" ] || return 0
    # Its releases may be outdated or belong to another group, so they must not run again.
    kept=$APP_ROOT.$(date -u +%Y%m%dT%H%M%SZ)
    mv -T "$APP_ROOT" "$kept"
    log "moved the files of this host's previous application from $APP_ROOT to $kept"
}

# list_port_listeners ADDRESS "PORT…": prints the listeners on those ports of ADDRESS or a wildcard address.
list_port_listeners() {
    tcp_listeners | awk -v address="$1" -v ports=" $2 " '
        {
            port = bind_address = $4
            sub(/.*:/, "", port)
            sub(/(%[^:]*)?:[0-9]+$/, "", bind_address)
            if (index(ports, " " port " ") && (bind_address == address || bind_address ~ /^(\*|0\.0\.0\.0|\[::\])$/)) print "    " $4, $6
        }'
}

# Load balancers no longer send requests to this host. Lets open requests finish, then stops the managed units.
app_server_before_host_release() {
    local unit
    if systemctl -q is-active app && [ -e "$APP_ENV" ]; then app_server_leave_service; fi
    systemctl stop 'app-release@*' 2>/dev/null || :
    sed -n 's|^/etc/systemd/system/\([^/@]*\)$|\1|p' "$ORIGINAL/kept" | while read -r unit; do
        systemctl stop "$unit" 2>/dev/null || :
        systemctl -q disable "$unit" 2>/dev/null || :
        systemctl reset-failed "$unit" 2>/dev/null || :
    done
}

app_server_restore_original_state() {
    systemctl daemon-reload
    leaving_accept_connections
    # The build folder holds only caches and the package managers' credentials.
    rm -rf "${APP_ROOT:?}/.ha-cluster-build" "${UPLOAD_SPOOL:?}"
    if [ -d "$APP_ROOT" ]; then
        : >"$APP_ROOT/$RELEASED_APP_MARKER"
        log "kept the application's files in $APP_ROOT"
    fi
    [ ! -e "$ORIGINAL/folder" ] || xargs rm -rf <"$ORIGINAL/folder"
    # Installing nginx creates this page and its folders, and purging it does not remove them.
    if ! is_original_host_package nginx-common; then
        rm -f /var/www/html/index.nginx-debian.html
        dpkg-query -S /var/www/html >/dev/null 2>&1 || rmdir /var/www/html /var/www 2>/dev/null || :
    fi
    originals_purge_new_packages
}

# app_disable_default_service PACKAGE: disables the package's default service, which would otherwise start at the next
# boot in addition to the application. A package that was installed before adoption has other users and is left alone.
app_disable_default_service() {
    ! is_original_host_package "$1" || return 0
    # Disabling reloads systemd, which is too slow to repeat in every push.
    if [ -L "/etc/systemd/system/multi-user.target.wants/$1.service" ] || systemctl -q is-active "$1"; then
        systemctl -q disable --now "$1" 2>/dev/null || :
    fi
}
