#!/bin/sh
# Shared helpers for logging, locking, polling and redacting secrets. Sourced by other scripts, never executed.
set -eu

STATE=/var/lib/ha-cluster # ha-cluster's state directory; root-only, because it contains copies of secret files
INCOMING=$STATE/incoming  # working directory of the current configuration push
# shellcheck disable=SC2034 # used by the scripts that source this file
RUN=/run/ha-cluster # marker files that must not survive a reboot
export TMPDIR="${TMPDIR:-/var/tmp}" # Debian 13 keeps /tmp in memory

# log TEXT…: prints a line for the operator. Write errors are ignored: an address change can drop the SSH session that
# started the push, and the push must still finish.
log() { printf '%s\n' "$*" 2>/dev/null || :; }

# fail TEXT…: prints an error for the operator and aborts the current step.
fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

# lock_server: takes the lock that serializes changes to this server. Descriptor 9 holds it until this shell exits.
lock_server() {
    [ -z "${SERVER_LOCK_HELD-}" ] || return 0 # inherited from deploy-session.sh
    exec 9>"$STATE/lock"
    flock -w 120 9 || fail "Cannot lock $(uname -n): a push or deployment has been running for two minutes. Wait for it to finish, then try again."
}

# uptime_centiseconds: prints the hundredths of a second since boot. The wall clock is unsuitable for timing, because it
# jumps when a new server first synchronizes with NTP.
uptime_centiseconds() {
    local uptime
    read -r uptime _ </proc/uptime
    echo $((${uptime%.*} * 100 + 1${uptime#*.} - 100))
}

# seconds_since START: prints the seconds elapsed since an uptime_centiseconds value, such as "1.2".
seconds_since() {
    local tenths
    tenths=$((($(uptime_centiseconds) - $1) / 10))
    echo "$((tenths / 10)).$((tenths % 10))"
}

# wait_for SECONDS COMMAND…: polls until COMMAND succeeds. Returns 1 on timeout. Returns 2 as soon as COMMAND returns 2,
# which signals a permanent failure.
wait_for() {
    local wait_limit wait_start waited exit_code
    wait_limit=$1 wait_start=$(uptime_centiseconds)
    shift
    while :; do
        exit_code=0
        "$@" || exit_code=$?
        case $exit_code in
        0 | 2) return "$exit_code" ;;
        esac
        waited=$((($(uptime_centiseconds) - wait_start) / 100))
        [ $waited -lt "$wait_limit" ] || return 1
        # Frequent polls would take CPU time from a daemon that starts slowly.
        if [ $waited -ge 1 ] && [ "$wait_limit" -ge 30 ]; then sleep 0.4; else sleep 0.1; fi
    done
}

# setting FILE KEY: prints the unquoted value of a KEY=VALUE line, or nothing if the key is absent.
setting() {
    sed -n -e "/^$2=/h; \$!d; x; s/^$2=//; T" -e 's/^"\(.*\)"$/\1/' -e "s/^'\(.*\)'\$/\1/; p" "$1" || :
}

# journal_cursor: prints the current position in the systemd journal.
# journal_after CURSOR UNIT: prints what UNIT has logged since that position.
journal_cursor() { journalctl -q -n 1 -o cat --show-cursor | sed -n 's/^-- cursor: //p'; }
journal_after() { journalctl -q -o cat --after-cursor="$1" -u "$2"; }

# unit_property UNIT PROPERTY: prints a property of a systemd unit. systemd 229 (Ubuntu 16.04) has no --value.
unit_property() { systemctl show -p "$2" "$1" | sed 's/^[^=]*=//'; }

# tcp_listeners [FILTER]: lists listening sockets in ss(8) format, with the local address in column 4.
# sed removes the header, because iproute2 4.3 (Ubuntu 16.04) has no -H.
# The stderr of sed is discarded because configuration pushes ignore SIGPIPE. Otherwise, sed would print "Broken pipe"
# when a reader exits early, as in `tcp_listeners | grep -q`.
tcp_listeners() { ss -ltnp "$@" | sed 1d 2>/dev/null; }

# recent_logs UNIT [MATCH…]: prints the last log lines, for an error message. A busy journald can lag by seconds, and
# before systemd 254 `--sync` flushes only what journald has already read. So this logs a marker and waits for it.
recent_logs() {
    local marker
    marker="collecting recent logs of $1, $(uptime_centiseconds)"
    logger -t ha-cluster -p daemon.notice "$marker"
    wait_for 10 is_text_in_journal "$marker" || :
    journalctl -q -o cat -n 12 -u "$@" | sed 's/^/    /'
}

is_text_in_journal() { journalctl -q -o cat -n 50 -t ha-cluster | grep -qF "$1"; }

# register_secrets PATH: records the secrets in a file or directory tree, so that redact hides them. A secret is the
# value of a KEY=VALUE line, or any other word except keepalived's keywords. Strings under six characters are ignored.
register_secrets() {
    [ ! -e "$1" ] || find "$1" -type f -exec awk '
        FILENAME ~ /\/app\.env$/ && /^DATABASE_(NAME|USER)=/ { next }
        FILENAME ~ /\/expanded-environment$/ { next } # its secrets are in other files too
        sub(/^[A-Za-z0-9_]+=/, "") {
            # Unescape the value, because daemons print it unescaped.
            if (gsub(/^["\047]|["\047]$/, "")) { gsub(/\\"/, "\""); gsub(/\\\$/, "$"); gsub(/\\`/, "`"); gsub(/\\\\/, "\\") }
            if (length($0) >= 6) print
            next
        }
        { for (i = 1; i <= NF; i++) if (length($i) >= 6 && $i !~ /^auth(entication|_type|_pass)$/) print $i }
    ' {} + >>"$INCOMING/secret-words"
}

# strip_control_characters: copies stdin to stdout without anything that could control the operator's terminal. Removes
# whole color sequences, and turns the carriage returns of progress bars into line feeds.
strip_control_characters() {
    LC_ALL=C sed -E 's/\x1b\[[0-9;?]*[A-Za-z]//g; s/\r+$//; s/\r/\n/g; s/[\x00-\x08\x0b-\x1f\x7f]//g; s/\xc2[\x80-\x9f]/?/g'
}

# redact: copies stdin to stdout with every registered secret masked, and without control characters. Daemons quote
# invalid lines in their errors.
redact() {
    [ -e "$INCOMING/secret-words" ] || { strip_control_characters && return; }
    strip_control_characters | awk -v words="$INCOMING/secret-words" '
        BEGIN { while ((getline word < words) > 0) secret[word] }
        {
            for (word in secret) {
                redacted = ""
                while (position = index($0, word)) {
                    redacted = redacted substr($0, 1, position - 1) "***"
                    $0 = substr($0, position + length(word))
                }
                $0 = redacted $0
            }
            print
        }
    '
}
