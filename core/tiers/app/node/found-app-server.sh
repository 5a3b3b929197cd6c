#!/bin/sh
# An application on a host that somebody else built: what would be in its way there, and how the host is given back. Sourced by roles.sh.
#
#   original/folder  the runtime's own, which was not there
set -eu

# app_server_check_adoptable FACTS: before anything is ours there.
app_server_check_adoptable() {
    local path address taken
    ! has_originals || return 0
    for path in "$APP" "$APP_UNIT" $(setting "$1" FOLDER); do
        ! file_exists "$path" || fail "this host has $path, which is the name of what would come here: move it away, or take another host"
    done
    address=$(setting "$1" ADDRESS)
    [ -n "$(ip -o addr show to "$address")" ] || fail "this host does not have the address $address, which the stack file says (\`internal\`);
it has: $(ip -4 -o addr show scope global | awk '{ print $4 }' | paste -s -d ' ')"
    taken=$(listeners_on "$address" "$(setting "$1" PORTS)")
    [ -z "$taken" ] || fail "somebody else listens where the application or its release would:
$taken
Stop that, or choose another \`port\` for the group where it is that one"
}

app_server_record_original_state() { setting "$ORIGINAL/facts.new" FOLDER >"$ORIGINAL/folder"; }

# listeners_on ADDRESS "PORT…"
listeners_on() {
    tcp_listeners | awk -v address="$1" -v ports=" $2 " '
        {
            port = place = $4
            sub(/.*:/, "", port)
            sub(/(%[^:]*)?:[0-9]+$/, "", place)
            if (index(ports, " " port " ") && (place == address || place ~ /^(\*|0\.0\.0\.0|\[::\])$/)) print "    " $4, $6
        }'
}

# Load balancers ask it no more by now; what they have begun is answered.
app_server_pre_release() {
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
    leaving_accept_new
    rm -rf "${APP:?}"
    [ ! -e "$ORIGINAL/folder" ] || xargs rm -rf <"$ORIGINAL/folder"
    originals_remove_installed
}

# app_rest_service PACKAGE: Debian's own service of that name would serve beside the application, from the next boot on. One that was there before
# us serves somebody else.
app_rest_service() { is_original "$1" || systemctl -q disable --now "$1" 2>/dev/null || :; }
