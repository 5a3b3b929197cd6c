#!/bin/sh
# Probes the local HAProxy on every VIP and port, even if another server holds the VIP. A temporary routing rule
# delivers connections from the loopback address locally, so they never reach the network. Sourced by push.sh.
set -eu

PROBE_ROUTING_TABLE=6803 # the routing table number, also used as the preference of its rules
PROBES=/etc/ha-cluster/probes # the HAProxy listeners to probe, as lines "ADDRESS PORT http|https|tcp [CERTIFICATE]"
PROBE_TIMEOUT_SECONDS=10 # timeout per test request; HAProxy retries its backend servers for this long
PROBE_CONCURRENCY=16
PROBE_TIMED_OUT='none: no answer within' # how `ask.pl status` reports a timeout
OPENSSL=$(command -v openssl || :)

# Probes every listener, and prints "ADDRESS PORT KIND RESULT" lines. RESULT is "none: REASON" on failure, otherwise:
#
#   http    the response status, such as 200
#   https   "ok", after a TLS handshake with the expected certificate
#   tcp     "ok", when the connection is accepted
probe_all_listeners() {
    local number address port kind certificate
    [ -s $PROBES ] || return 0
    change_probe_routing add
    rm -rf "$INCOMING/answers"
    mkdir "$INCOMING/answers"
    number=100000 # a fixed width makes the result files sort in order
    while read -r address port kind certificate; do
        number=$((number + 1))
        probe_listener "$address" "$port" "$kind" "$certificate" >"$INCOMING/answers/$number" &
        [ $((number % PROBE_CONCURRENCY)) -ne 0 ] || wait
    done <$PROBES
    wait
    change_probe_routing del
    cat "$INCOMING"/answers/*
}

probe_listener() {
    local answer
    if ! has_tcp_listener "$1" "$2"; then
        answer="none: nothing listens there"
    else
        case $3 in
        http) answer=$(probe_http "$1" "$2") ;;
        https) answer=$(probe_tls "$1" "$2" "$4") ;;
        *) answer=$(probe_tcp "$1" "$2") ;;
        esac
    fi
    echo "$1 $2 $3 $answer"
}

# has_tcp_listener ADDRESS PORT: succeeds if any process listens there. The kernel cannot refuse a connection to an IPv4
# address that this server does not hold, so probing a closed port would only time out.
has_tcp_listener() {
    local endpoint
    case $1 in *:*) endpoint="[$1]:$2" ;; *) endpoint=$1:$2 ;; esac
    [ -n "$(tcp_listeners "src $endpoint or src 0.0.0.0:$2 or src [::]:$2")" ]
}

# change_probe_routing add|del: adds or deletes the routing rules that deliver probes to the local HAProxy. Other
# traffic is unaffected, because nothing else sends from a loopback address to a non-local one.
change_probe_routing() {
    local family source
    for family in 4 6; do
        case $family in 4) source=127.0.0.1 ;; 6) source=::1 ;; esac
        while ip "-$family" rule del pref $PROBE_ROUTING_TABLE 2>/dev/null; do :; done
        ip "-$family" route flush table $PROBE_ROUTING_TABLE 2>/dev/null || :
        [ "$1" = add ] || continue
        # A machine without IPv6 has no IPv6 VIP either.
        ip "-$family" route add local default dev lo table $PROBE_ROUTING_TABLE 2>/dev/null || continue
        ip "-$family" rule add from "$source" lookup $PROBE_ROUTING_TABLE pref $PROBE_ROUTING_TABLE
    done
}

# loopback_address_for ADDRESS: prints the loopback address of the same IP family.
loopback_address_for() { case $1 in *:*) echo ::1 ;; *) echo 127.0.0.1 ;; esac }

probe_http() { "$HERE/ask.sh" status "$1" "$2" / "$PROBE_TIMEOUT_SECONDS" "$(loopback_address_for "$1")" 2>&1 || :; }

probe_tcp() {
    case $("$HERE/ask.sh" tcp "$1" "$2" 3 "$(loopback_address_for "$1")") in
    open) echo ok ;;
    closed) echo "none: the connection is refused" ;;
    *) echo "none: the connection is not accepted within 3 s" ;;
    esac
}

# probe_tls ADDRESS PORT CERTIFICATE: checks the served certificate. Without openssl, only checks that the port is open.
probe_tls() {
    local endpoint source output
    if [ -z "$OPENSSL" ]; then
        probe_tcp "$1" "$2"
        return
    fi
    case $1 in *:*) endpoint="[$1]:$2" source='[::1]:0' ;; *) endpoint="$1:$2" source=127.0.0.1:0 ;; esac
    output=$(timeout $PROBE_TIMEOUT_SECONDS openssl s_client -connect "$endpoint" -bind "$source" </dev/null 2>&1) || {
        echo "none: no TLS handshake: $(printf '%s\n' "$output" | grep -i -m 1 -e error -e errno || echo "timed out after $PROBE_TIMEOUT_SECONDS s")"
        return
    }
    if [ ! -f "$3" ] || [ "$(printf '%s\n' "$output" | first_certificate)" = "$(first_certificate <"$3")" ]; then
        echo ok
    else
        echo "none: the certificate served is not the one in $3"
    fi
}

# Prints the first certificate of the PEM text on standard input, as one line of base64.
first_certificate() {
    awk '
        /^-----END / { if (inside) exit }
        inside { gsub(/[^A-Za-z0-9+\/=]/, ""); printf "%s", $0 }
        /^-----BEGIN (X509 )?CERTIFICATE-----/ { inside = 1 }
    '
}

# Probes HAProxy's listeners before a configuration change, and saves the results for comparison.
probe_listeners_before_change() { probe_all_listeners >"$INCOMING/probe-before"; }

# Probes HAProxy's listeners again after a configuration change. A timeout or gateway error (502 to 504) fails the push
# only if the listener responded before. Any other HTTP status passes, and any other connection error fails.
probe_listeners_after_change() {
    local started address port kind answer family failures
    [ -e $PROBES ] || return 0
    started=$(uptime_centiseconds)
    probe_all_listeners >"$INCOMING/probe-after"
    failures=$(while read -r address port kind answer; do
        case $answer in
        "$PROBE_TIMED_OUT"* | 50[234]) did_respond_before_push "$address" "$port" || continue ;;
        none:*) ;;
        *) continue ;;
        esac
        case $address in *:*) family=IPv6 ;; *) family=IPv4 ;; esac
        echo "    $address port $port ($family, $kind): ${answer#none: }$(describe_probe_baseline "$address" "$port")"
    done <"$INCOMING/probe-after")
    [ -z "$failures" ] || fail "haproxy on this server failed the probes of these listeners:
$failures
$(recent_logs haproxy)"
    log "probe: $(wc -l <"$INCOMING/probe-after") of $(wc -l <$PROBES) listeners answer ($(seconds_since "$started") s)"
    if [ -z "$OPENSSL" ] && grep -q ' https' $PROBES; then
        log "probe: certificates were not checked, because openssl is not installed"
    fi
}

# baseline_probe_result ADDRESS PORT: prints the listener's probe result from before the change.
baseline_probe_result() { sed -n "s/^$1 $2 [a-z]* //p" "$INCOMING/probe-before"; }

did_respond_before_push() {
    case $(baseline_probe_result "$1" "$2") in
    '' | none:* | 50[234]) return 1 ;;
    esac
}

describe_probe_baseline() {
    local baseline
    baseline=$(baseline_probe_result "$1" "$2")
    case $baseline in '' | none:*) ;; *) echo "; before the push: $baseline" ;; esac
}
