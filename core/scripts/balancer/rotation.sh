#!/bin/sh
# Servers that an operator takes out of rotation, and back, on this load balancer; `npm run server` asks all of them.
#
#   rotation.sh show                   haproxy's statistics of its servers, who is drained, and connections that earlier workers still have
#   rotation.sh drain SERVER SINCE WHO MACHINE [force]
#                                      no new requests go there until it is ready, whatever restarts. Exit code 3, and nothing is done, where a
#                                      backend would have no other server that is up
#   rotation.sh ready SERVER           requests go there again, once checks find it well
#
#   MACHINE  tells one server from the next of the same name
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

# While a push has haproxy reload, what is set would be lost.
lock() {
    mkdir -p "$STATE"
    lock_server
    [ -n "$(haproxy_worker)" ] || fail "haproxy does not answer: systemctl status haproxy"
}

show() {
    echo @servers
    haproxy_statistics
    echo @drained
    cat "$DRAINED" 2>/dev/null || :
    echo @earlier
    earlier_connections
    echo @end
}

# earlier_connections: "SERVER NUMBER" of workers from before a reload, which the statistics leave out.
earlier_connections() {
    haproxy_earlier_peers | awk '
        files == 1 { if ($1 == "server") server[$3] = $2; next }
        $1 in server { count[server[$1]]++ }
        END { for (name in count) print name, count[name] }
    ' files=1 "$HAPROXY_CONFIG" files=2 -
}

# last_of SERVER: backends in which it is up, and no other one is.
last_of() {
    haproxy_statistics | haproxy_statuses | awk -v server="$1" '
        / (UP|no check)/ { if ($2 == server) its[$1]; else others[$1] }
        END { for (backend in its) if (!(backend in others)) print backend }
    ' | paste -s -d ' '
}

# note [LINE]: in the place of what was noted of the server.
note() {
    { grep -v "^$server " "$DRAINED" 2>/dev/null || :; } >"$DRAINED.new"
    [ $# -eq 0 ] || echo "$*" >>"$DRAINED.new"
    sync "$DRAINED.new"
    mv "$DRAINED.new" "$DRAINED"
    haproxy_forget_servers
    # A reload that has begun, as after a handover, may have read what was there before.
    wait_for 20 haproxy_has_reloaded || fail "haproxy's reload does not end: systemctl status haproxy"
}

# end_sessions: where they end when the server is down, as a database's do: they would go on writing beside those on the next one.
end_sessions() {
    local backend
    awk -v server="$server" '
        $1 == "backend" { backend = $2 }
        $1 == "server" && $2 == server && /on-marked-down shutdown-sessions/ { print backend }
    ' "$HAPROXY_CONFIG" | while read -r backend; do
        haproxy_command "shutdown sessions server $backend/$server" >/dev/null
    done
}

# release_writer: haproxy keeps sending connections to a drained server that has open connections or that a stick table names (see
# render/stickyWriter.ts). Maintenance mode blocks new connections while both are removed.
release_writer() {
    local backend
    for backend in $(haproxy_backends_with "$server"); do
        haproxy_command "show table $backend" | grep -q ' server_key=' || continue
        haproxy_command "set server $backend/$server state maint; shutdown sessions server $backend/$server" >/dev/null
        if haproxy_command "show table $backend" | grep -qE " server_key=$server( |\$)"; then haproxy_command "clear table $backend" >/dev/null; fi
    done
}

haproxy_command() { "$HERE/ask.sh" unix "$HAPROXY_STATS" "$1"; }

drain() {
    local last
    [ -n "$(haproxy_backends_with "$server")" ] || fail "haproxy has no server $server"
    last=$(last_of "$server")
    if [ -n "$last" ] && [ "${4-}" != force ]; then
        echo "no other server is up for $last" >&2
        exit 3
    fi
    note "$server" "$1" "$2" "$3"
    release_writer
    haproxy_set_server "$server" drain
    end_sessions
}

server=${2-}
case "${1-} $#" in
'show 1') show ;;
'drain 5' | 'drain 6')
    lock
    shift 2
    drain "$@"
    ;;
'ready 2')
    lock
    note
    haproxy_set_server "$server" ready
    ;;
*) usage ;;
esac
