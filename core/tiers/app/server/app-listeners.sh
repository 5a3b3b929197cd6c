#!/bin/sh
# Explains why requests do not reach an application that opens its own port. Sourced by role-app-server.sh.
set -eu

# Prints "ADDRESS:PORT" for each socket on which the application listens.
listeners_list_own() {
    local pid
    # shellcheck disable=SC2009 # pgrep can't match a part of a cgroup's path
    ps -ww -e -o pid=,cgroup= | grep '/app\.service' | while read -r pid _; do echo "pid=$pid,"; done >"$INCOMING/app-pids"
    tcp_listeners | grep -F -f "$INCOMING/app-pids" | awk '{ print $4 }' | sort -u
}

# is_fastcgi_server ADDRESS PORT: sends FCGI_GET_VALUES, which runs no script, and expects FCGI_GET_VALUES_RESULT.
is_fastcgi_server() {
    perl -MIO::Socket::INET -e 'alarm 5; my $socket = IO::Socket::INET->new($ARGV[0]) or exit 1;
        print $socket pack("CCnnxxCCa*", 1, 9, 0, 17, 15, 0, "FCGI_MPXS_CONNS");
        read($socket, my $reply, 2); exit($reply ne "\1\12")' "$1:$2" 2>/dev/null
}

# Prints nothing if the application answers HTTP where requests go.
listeners_explain_failure() {
    local address port own all fix="Make it listen on 0.0.0.0, on the port in \$PORT."
    address=$(setting "$APP_ENV" LISTEN_ADDRESS) port=$(setting "$APP_ENV" LISTEN_PORT) own=$(listeners_list_own)
    all=$(echo "$own" | paste -s -d , | sed 's/,/, /g')
    if [ -e "$STATIC_UNIT" ] && ! echo "$own" | grep -q ":$port\$"; then
        address=$(setting "$PROXIED_APP_ENV" LISTEN_ADDRESS)
        # An image chooses its own port.
        port=$(as_app_user timeout 5 head -c 5 /run/app-workers/port 2>/dev/null | tr -cd 0-9)
        [ -n "$port" ] || port=$(setting "$PROXIED_APP_ENV" LISTEN_PORT)
    fi
    [ "$address" != 0.0.0.0 ] || address=127.0.0.1
    ! is_app_image "$CURRENT_LINK" || fix="If the image serves HTTP on another port, set PORT in the group's \`environment\`."
    if ! echo "$own" | grep -q ":$port\$"; then
        echo "Requests go to port $port, but the application listens on ${all:-no port}. $fix"
    elif [ "$("$HERE/ask.sh" tcp "$address" "$port" 3)" = closed ]; then
        echo "Requests go to $address:$port, but the application listens only on $all. Make it listen on 0.0.0.0 instead of localhost or another single address."
    elif "$HERE/ask.sh" status "$address" "$port" / 5 '' >/dev/null; then
        return 0
    elif is_fastcgi_server "$address" "$port"; then
        echo "The application speaks FastCGI on port $port, and not HTTP. Run it with a web server, as in an image's \`apache\` variant, or deploy a folder with \`runtime: php\`."
    else
        echo "Requests go to port $port, which does not answer HTTP. The application listens on $all. $fix"
    fi
}
