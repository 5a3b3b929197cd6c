#!/bin/sh
# Takes backend servers out of rotation, or back in, on this load balancer. `ha-cluster server` runs it on each one.
#
#   rotation.sh show          prints HAProxy's server statistics, the drain records, and the connections of old workers
#   rotation.sh drain SERVER SINCE WHO MACHINE [force]
#                             stops new requests to SERVER until `ready`, even across restarts. Without `force`, exits
#                             with 3 and changes nothing if a backend would have no healthy server left
#   rotation.sh ready SERVER  returns SERVER to rotation once it passes its health checks
#
#   MACHINE  an ID that distinguishes the server from a replacement with the same name
set -eu
umask 077
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/haproxy.sh"
. "$HERE/haproxy-state.sh"

usage() {
    echo 'usage: rotation.sh show | drain SERVER SINCE WHO MACHINE [force] | ready SERVER' >&2
    exit 2
}

# Waits for a running push, because a state change made while the push reloads HAProxy would be lost.
lock_and_check_haproxy() {
    mkdir -p "$STATE"
    lock_server
    [ -n "$(haproxy_worker_pid)" ] || fail "haproxy does not answer on its stats socket. See: systemctl status haproxy"
}

show_rotation_state() {
    echo @servers
    haproxy_statistics
    echo @drained
    cat "$DRAIN_RECORDS" 2>/dev/null || :
    echo @earlier
    count_old_worker_connections
    echo @end
}

# Prints "SERVER COUNT" lines for connections held by workers from before a reload, which the statistics omit.
count_old_worker_connections() {
    haproxy_list_old_worker_remotes | awk '
        files == 1 { if ($1 == "server") server[$3] = $2; next }
        $1 in server { count[server[$1]]++ }
        END { for (name in count) print name, count[name] }
    ' files=1 "$HAPROXY_CONFIG" files=2 -
}

# list_backends_served_only_by SERVER: prints the backends in which SERVER is the only server that is up.
list_backends_served_only_by() {
    haproxy_statistics | haproxy_statuses | awk -v server="$1" '
        / (UP|no check)/ { if ($2 == server) server_up[$1]; else others_up[$1] }
        END { for (backend in server_up) if (!(backend in others_up)) print backend }
    ' | paste -s -d ' '
}

# update_drain_record [LINE]: replaces the drain record of $server with LINE, or deletes it if LINE is omitted.
update_drain_record() {
    { grep -v "^$server " "$DRAIN_RECORDS" 2>/dev/null || :; } >"$DRAIN_RECORDS.new"
    [ $# -eq 0 ] || echo "$*" >>"$DRAIN_RECORDS.new"
    sync "$DRAIN_RECORDS.new"
    mv "$DRAIN_RECORDS.new" "$DRAIN_RECORDS"
    haproxy_reset_server_state
    # A reload that is in progress, such as after a handover, may have read the old state file.
    wait_for 20 haproxy_is_unit_active || fail "haproxy did not finish reloading within 20 s. See: systemctl status haproxy"
}

# Closes the sessions of $server in backends that also close them on failure, such as the database's. Otherwise those
# sessions would keep writing while new ones write to another node.
shut_down_server_sessions() {
    local backend
    awk -v server="$server" '
        $1 == "backend" { backend = $2 }
        $1 == "server" && $2 == server && /on-marked-down shutdown-sessions/ { print backend }
    ' "$HAPROXY_CONFIG" | while read -r backend; do
        send_haproxy_command "shutdown sessions server $backend/$server" >/dev/null
    done
}

# HAProxy keeps sending connections to a drained server that has open connections or a stick table entry (see
# render/stickyWriter.ts). Maintenance mode blocks new connections while both are removed.
clear_sticky_writer() {
    local backend
    for backend in $(haproxy_backends_of_server "$server"); do
        send_haproxy_command "show table $backend" | grep -q ' server_key=' || continue
        send_haproxy_command "set server $backend/$server state maint; shutdown sessions server $backend/$server" >/dev/null
        if send_haproxy_command "show table $backend" | grep -qE " server_key=$server( |\$)"; then send_haproxy_command "clear table $backend" >/dev/null; fi
    done
}

send_haproxy_command() { "$HERE/ask.sh" unix "$HAPROXY_STATS" "$1"; }

drain_server() {
    local sole_backends
    [ -n "$(haproxy_backends_of_server "$server")" ] || fail "haproxy has no server $server"
    sole_backends=$(list_backends_served_only_by "$server")
    if [ -n "$sole_backends" ] && [ "${4-}" != force ]; then
        echo "no other server is up for $sole_backends" >&2
        exit 3
    fi
    update_drain_record "$server" "$1" "$2" "$3"
    clear_sticky_writer
    haproxy_set_server_state "$server" drain
    shut_down_server_sessions
}

server=${2-}
case "${1-} $#" in
'show 1') show_rotation_state ;;
'drain 5' | 'drain 6')
    lock_and_check_haproxy
    shift 2
    drain_server "$@"
    ;;
'ready 2')
    lock_and_check_haproxy
    update_drain_record
    haproxy_set_server_state "$server" ready
    ;;
*) usage ;;
esac
