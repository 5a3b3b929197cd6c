#!/bin/sh
# haproxy: reload, and proof that it runs on the files on the disk. Sourced by push.sh.
set -eu

HAPROXY_CONFIG=/etc/haproxy/haproxy.cfg
HAPROXY_STATS=/run/haproxy/admin.sock # "stats socket" in haproxy.cfg
HAPROXY_MASTER=/run/haproxy-master.sock # -S in Debian's unit
KEPT_SECONDS=10                       # for connections on which clients may ask again (plan/timers.ts: httpKeepAlive)
LISTENERS=/etc/ha-cluster/listeners   # lines "ADDRESS PORT"

haproxy_apply() {
    if ! file_owned $HAPROXY_CONFIG; then
        systemctl -q disable --now haproxy
        return
    fi
    if ! systemctl -q is-active haproxy; then
        haproxy_start
    elif package_changed haproxy || file_changed '/etc/haproxy/*'; then # the master starts its program anew
        haproxy_served >"$INCOMING/served"
        haproxy_remember_servers
        haproxy_reload
        haproxy_forget_servers
        if [ -z "$WAY_BACK" ] && asks_otherwise; then still_served; fi
    elif [ -n "$HANDED_OVER" ] && file_owned "$RELAY_UNIT"; then # without a relay the handover has ended them
        haproxy_remember_servers
        haproxy_finish_kept
        haproxy_forget_servers
    fi
    wait_for 15 haproxy_listens || fail "haproxy does not listen on: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
    haproxy_drain_again
}

# asks_otherwise: whether the new file asks servers for something else, or other servers.
asks_otherwise() {
    local tree
    while read -r tree; do
        if [ -e "$tree$HAPROXY_CONFIG" ] && [ "$(asked_in "$tree$HAPROXY_CONFIG")" != "$(asked_in $HAPROXY_CONFIG)" ]; then return 0; fi
    done <"$INCOMING/old-trees"
    return 1
}

asked_in() { grep -E '^backend |^ +(option httpchk|http-check|timeout check|server) ' "$1" | sed -E 's/ maxconn [0-9]+//'; }

# still_served: the checks of before count until the new ones have failed, and by then every load balancer would ask like this one.
still_served() {
    local lost
    sleep "$(haproxy_fall_seconds <$HAPROXY_CONFIG)"
    lost=$(haproxy_unserved | paste -s -d ' ')
    [ -z "$lost" ] || fail "no server of $lost answers the health check as it is now: see its path, host, status and timeout in the stack file"
}

# haproxy_fall_seconds <haproxy.cfg: how long the slowest backend takes to mark a hanging server as down, plus one second.
haproxy_fall_seconds() {
    awk '
        function finish(    seconds) {
            if (section == "defaults") { default_inter = inter; default_fall = fall; default_timeout = timeout }
            seconds = fall * (inter + timeout)
            if (seconds > longest) longest = seconds
            inter = default_inter; fall = default_fall; timeout = default_timeout
        }
        function in_seconds(text) { return text ~ /ms$/ ? text / 1000 : text + 0 }
        /^[a-z]/ { finish(); section = $1 }
        $1 == "timeout" && $2 == "check" { timeout = in_seconds($3) }
        $1 == "default-server" {
            for (i = 2; i < NF; i++) {
                if ($i == "inter") inter = in_seconds($(i + 1))
                if ($i == "fall") fall = $(i + 1)
            }
        }
        END { finish(); print int(longest) + 1 }
    '
}

# haproxy_finish_forgotten: servers that are asked no more may be deleted as soon as all load balancers have been pushed to, but workers from before
# the reload still ask them for the clients that they have.
haproxy_finish_forgotten() {
    forgotten_servers >"$INCOMING/forgotten"
    if [ -n "$WAY_BACK" ] || [ ! -s "$INCOMING/forgotten" ]; then return 0; fi
    wait_for "$KEPT_SECONDS" nobody_earlier || wait_for "$DRAIN_SECONDS" nobody_on_forgotten ||
        log "haproxy: connections to servers that get no new ones ($(paste -s -d ' ' "$INCOMING/forgotten")), cut when those go: $(forgotten_connections)"
}

forgotten_servers() {
    local tree
    while read -r tree; do
        [ ! -e "$tree$HAPROXY_CONFIG" ] || servers_in "$tree$HAPROXY_CONFIG"
    done <"$INCOMING/old-trees" | sort -u >"$INCOMING/asked"
    servers_in "$HAPROXY_CONFIG" | grep -vxF -f - "$INCOMING/asked" || :
}

servers_in() { sed -n 's/^ *server [^ ]* \([0-9.]*\):.*/\1/p' "$1"; }

nobody_earlier() { [ -z "$(haproxy_earlier_peers)" ]; }

nobody_on_forgotten() { [ "$(forgotten_connections)" -eq 0 ]; }

forgotten_connections() { haproxy_earlier_peers | sed 's/:[0-9]*$//' | grep -cxF -f "$INCOMING/forgotten" || :; }

# haproxy_earlier_peers: "ADDRESS:PORT" of the client or server at the other end of each connection that workers from before a reload still have.
haproxy_earlier_peers() {
    local worker
    worker=$(haproxy_worker)
    ss -tnp state established | awk -v worker="pid=$worker," '/"haproxy"/ && !index($0, worker) { print $4 }'
}

haproxy_start() {
    keep_running_at_boot haproxy
    # A unit that failed too often in a row is not started any more.
    systemctl reset-failed haproxy 2>/dev/null || :
    haproxy_forget_servers
    systemctl restart haproxy || fail "haproxy does not start:
$(recent_logs haproxy)"
    log "haproxy: started"
}

# "systemctl reload" is content once the signal is sent: a worker that can't bind a port dies, the old
# one goes on, and nobody hears of it. The master counts both.
haproxy_reload() {
    if ! original_understands HAPROXY_MASTER; then
        reload_their_haproxy
        return
    fi
    wait_for 10 count_reloads || fail "haproxy's master does not answer on $HAPROXY_MASTER: systemctl restart haproxy"
    systemctl reload haproxy || fail "haproxy does not reload:
$(recent_logs haproxy)"
    wait_for 20 haproxy_reloaded "$RELOADS" || fail "haproxy goes on with its old files, the new ones do not work:
$(recent_logs haproxy)"
    keep_running_at_boot haproxy
    log "haproxy: reloaded"
}

# haproxy_finish_kept: on a machine whose VIPs have gone. By itself haproxy goes on with connections that clients keep until they break; after
# a reload each ends with its next answer, and the client opens the next one where the VIPs are now. Whoever is down is taken for well
# for a second or two, unless it is remembered: nobody asks a machine without VIPs.
haproxy_finish_kept() {
    systemctl -q is-active haproxy || return 0
    if ! systemctl --job-mode=fail reload haproxy; then # not in the place of a stop that waits for the drain
        log "haproxy does not reload: connections that clients keep will break with the drain"
        return 0
    fi
    # systemd ends a unit that is still reloading without its ExecStop, which waits for the drain.
    wait_for 5 haproxy_has_reloaded || :
}

haproxy_has_reloaded() { [ "$(unit_property haproxy ActiveState)" = active ]; }

# count_reloads: RELOADS. A master that has just reloaded is a new program, which does not answer at once.
count_reloads() {
    RELOADS=$(haproxy_master | master_reloads)
    [ -n "$RELOADS" ]
}

haproxy_master() { "$HERE/ask.sh" unix $HAPROXY_MASTER 'show proc' 2>/dev/null; }

# master_reloads and newest_worker: of "show proc". Before 2.5 it has a column "<relative PID>" before "<reloads>".
master_reloads() {
    awk '
        /^#<PID>/ { columns = split($0, name, ">"); for (i = 1; i <= columns; i++) if (name[i] ~ /<reloads$/) column = i }
        column && $2 == "master" { print $column }
    '
}

newest_worker() { awk '/^#/ { current = $0 == "# workers" } current && $2 == "worker" { print $1; exit }'; }

# haproxy_reloaded BEFORE: the master has reloaded more than BEFORE times and the newest worker answers on the
# statistics socket; 2 when the reload failed.
haproxy_reloaded() {
    local count worker
    haproxy_master >"$INCOMING/haproxy-master" || return 1
    count=$(master_reloads <"$INCOMING/haproxy-master")
    [ "${count:-0}" -gt "$1" ] || return 1
    if grep -q 'failed: [1-9]' "$INCOMING/haproxy-master"; then return 2; fi
    worker=$(newest_worker <"$INCOMING/haproxy-master")
    [ -n "$worker" ] && [ "$(haproxy_worker)" = "$worker" ]
}

haproxy_worker() { "$HERE/ask.sh" unix $HAPROXY_STATS 'show info' 2>/dev/null | sed -n 's/^Pid: //p'; }

haproxy_listens() {
    systemctl -q is-active haproxy && [ -n "$(haproxy_worker)" ] && [ -z "$(haproxy_missing_listeners)" ]
}

haproxy_missing_listeners() {
    local places any listening place
    [ -s $LISTENERS ] || return 0
    places=$(awk '{ print ($1 ~ /:/ ? "[" $1 "]" : $1) ":" $2 }' $LISTENERS | sort -u)
    # One question for all of them, as a rule: each matches one local address.
    any=$(echo "$places" | awk '{ printf "%ssrc %s", sep, $1; sep = " or " }')
    listening=$(tcp_listeners "$any" | awk '/"haproxy"/ { print $4 }' | sort -u | wc -l)
    [ "$listening" -ne "$(echo "$places" | wc -l)" ] || return 0
    echo "$places" | while read -r place; do
        tcp_listeners "src $place" | grep -q '"haproxy"' || echo "$place"
    done
}
