#!/bin/sh
# Gives a release's files the time at which its group activated it. Web servers derive ETag and Last-Modified from that
# time, so it must change with every switch, and be the same on every server. Sourced by role-app-server.sh.
set -eu

# stamp_release_files PATH: skips Python, Ruby and PHP sources, whose compiled caches depend on their times.
stamp_release_files() {
    local time
    [ "$1" != "$SAMPLE_RELEASE" ] || return 0
    time=$(ask_peers_for_file_time "$1" | head -n 1)
    time=${time:-$(date +%s)}
    # shellcheck disable=SC2086 # one word per argument
    find "$APP_ROOT/$1" -xdev $APP_WRITABLE -prune -o -type f ! -name '*.py' ! -name '*.rb' ! -name '*.php' \
        -exec touch -chm -d "@$time" {} +
    write_release_record "$APP_ROOT/$1" "$FILE_TIME_RECORD" 0600 "$time"
}

# ask_peers_for_file_time PATH: prints a line for each peer that runs the release. Those that are down must not delay a
# rollback, so all are asked at once.
ask_peers_for_file_time() {
    local peer
    [ -e "$APP_PEERS_FILE" ] || return 0
    while read -r peer; do
        {
            [ "$(request_release_service "$peer" 'POST /time' "$INCOMING/time-$peer" --max-time 2)" = "200 $1 " ] &&
                grep -qxF '==> end' "$INCOMING/time-$peer" && grep -xE '[0-9]{1,11}' "$INCOMING/time-$peer"
        } 2>/dev/null 9>&- &
    done <"$APP_PEERS_FILE"
}
