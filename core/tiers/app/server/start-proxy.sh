#!/bin/sh
# start-proxy.sh APP_PORT: runs HAProxy and nginx in front of the application; see proxy/proxyFiles.ts. The working
# directory is the current release.
set -eu

HERE=${0%/*}
MAX_SPOOLED_BYTES=1073741824

is_listening() { [ -n "$(ss -Hltn "$@")" ]; }

# start_helper COMMAND…: runs COMMAND in the background. When it exits, so does this service, which systemd restarts.
start_helper() {
    {
        "$@" || :
        kill $$ 2>/dev/null
    } &
}

# start_nginx CONFIG SOCKET
start_nginx() {
    start_helper nginx -p "$(pwd -P)" -c "$1"
    until [ -S "$RUNTIME_DIRECTORY/$2" ]; do sleep 0.05; done
}

find "$CACHE_DIRECTORY" -mindepth 1 -delete
start_nginx /etc/app/nginx.conf uploads.sock
[ ! -e /etc/app/nginx-shared.conf ] || start_nginx /etc/app/nginx-shared.conf shared.sock

# An image chooses its own port; see run-in-image.py.
until APP_PORT=$(grep -s . /run/app-workers/port || echo "$1") && is_listening "sport = :$APP_PORT or sport = :$LISTEN_PORT"; do sleep 0.2; done
if [ "$("$HERE/ask.sh" tcp "$LISTEN_ADDRESS" "$LISTEN_PORT" 1)" = open ]; then
    echo "The application listens on port $LISTEN_PORT itself, so requests are not queued and \`static\` has no effect. Make it listen on \$PORT, or change the group's \`port\`."
    exec sleep infinity
fi

# The file is missing if a drop-in has replaced the application's ExecStart.
REQUEST_LIMIT=$(cat /run/app-workers/for-requests 2>/dev/null || echo 22)
QUEUE_LIMIT=$((REQUEST_LIMIT > 25 ? REQUEST_LIMIT * 20 : 500))
free_bytes=$(($(stat --file-system -c '%a * %S' "$CACHE_DIRECTORY")))
SPOOL_FILE_LIMIT=$((free_bytes / 8 < MAX_SPOOLED_BYTES ? free_bytes / 8 : MAX_SPOOLED_BYTES))
export APP_PORT REQUEST_LIMIT QUEUE_LIMIT SPOOL_FILE_LIMIT

start_helper "$HERE/limit-spool.pl" "$CACHE_DIRECTORY" "$RUNTIME_DIRECTORY/admin.sock"
exec haproxy -db -f /etc/app/haproxy.cfg
