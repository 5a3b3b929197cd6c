#!/bin/sh
# The first push to a load balancer that somebody else built, and the way back if it fails. Sourced by push.sh.
set -eu

# theirs_concerned: whether the daemons run on somebody else's files, or are to do so again.
theirs_concerned() { has_originals && { [ ! -e "$TAKEN_OVER" ] || ! file_owned "$KEEPALIVED_CONFIG"; }; }

theirs_apply() {
    reload_unit_files
    if file_owned "$KEEPALIVED_CONFIG"; then take_over; else give_back; fi
}

# Restarts, no reloads: their master processes and instances are not ours, and nobody comes by this host any more.
take_over() {
    lower_theirs
    network_apply
    haproxy_start
    wait_for 15 haproxy_listens || fail "haproxy does not listen on: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
    rm -f "$RUN"/group-*
    systemctl -q enable keepalived
    systemctl reset-failed keepalived 2>/dev/null || :
    systemctl restart keepalived || fail "keepalived does not start:
$(recent_logs keepalived)"
    wait_for 20 keepalived_settled || fail "keepalived is not ready to serve ($(keepalived_group_states)):
$(recent_logs keepalived)"
    probe_successor
    : >"$TAKEN_OVER"
    log "taken over: $(keepalived_group_states)"
}

# lower_theirs: their keepalived holds the VIPs, and knows no mark of ours. With the least priority it hands them over
# while it lives, which leaves no gap; stopping it would leave one of more than half a second.
lower_theirs() {
    local theirs
    theirs=$ORIGINAL/root$KEEPALIVED_CONFIG
    if [ ! -e "$theirs" ] || ! systemctl -q is-active keepalived || ! holds_vip; then return 0; fi
    expect_successor
    cp -a "$theirs" "$INCOMING/lowered"
    lower_priorities <"$theirs" >"$INCOMING/lowered"
    place_file "$INCOMING/lowered" "$KEEPALIVED_CONFIG"
    systemctl reload keepalived
    keepalived_await_successor "the others are away, or don't preempt"
    place_file "$INCOMING/files$KEEPALIVED_CONFIG" "$KEEPALIVED_CONFIG"
}

# Each vrrp_instance says "priority 1", in place of its own line or in addition.
lower_priorities() {
    awk '
        $1 == "vrrp_instance" { due = 1 }
        $1 == "priority" { next }
        { print }
        due && /{/ { print "    priority 1"; due = 0 }
    '
}

give_back() {
    keepalived_hand_over
    network_apply
    rm -f "$TAKEN_OVER" "$RUN/master" "$RUN"/group-*
    restore_found_units
}

# reload_their_haproxy: before 2.0 there is no master to ask. The newest worker answers on the statistics socket.
reload_their_haproxy() {
    local before
    before=$(haproxy_worker)
    systemctl reload haproxy || fail "haproxy does not reload:
$(recent_logs haproxy)"
    wait_for 20 another_worker "$before" || fail "haproxy goes on with its old files, the new ones do not work:
$(recent_logs haproxy)"
    log "haproxy: reloaded"
}

another_worker() {
    local worker
    worker=$(haproxy_worker)
    [ -n "$worker" ] && [ "$worker" != "$1" ]
}

# read_their_keepalived: what can be judged without "keepalived -t": braces, and files that are included.
read_their_keepalived() {
    awk '
        { sub(/[#!].*/, "") }
        { depth += gsub(/{/, "{") - gsub(/}/, "}") }
        depth < 0 { print "line " NR ": a } without its {"; bad = 1; exit 1 }
        $1 == "include" && (getline line <$2) < 0 { print "line " NR ": cannot read " $2; bad = 1 }
        END {
            if (depth > 0) print "the end: " depth " blocks are not closed"
            exit (bad || depth > 0)
        }
    ' "$1"
}
