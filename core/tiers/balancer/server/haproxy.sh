#!/bin/sh
# Starts or reloads HAProxy, and verifies that it runs the installed configuration. Sourced by push.sh.
set -eu

HAPROXY_CONFIG=/etc/haproxy/haproxy.cfg
HAPROXY_STATS=/run/haproxy/admin.sock # "stats socket" in haproxy.cfg
HAPROXY_MASTER=/run/haproxy-master.sock # the -S option in Debian's systemd unit
HTTP_KEEP_ALIVE_SECONDS='@HTTP_KEEP_ALIVE_SECONDS@' # how long clients may reuse an idle connection
LISTENERS=/etc/ha-cluster/listeners # the endpoints that HAProxy must listen on, as lines "ADDRESS PORT"

haproxy_apply_config() {
    if ! is_managed_file $HAPROXY_CONFIG; then
        systemctl -q disable --now haproxy
        return
    fi
    if ! systemctl -q is-active haproxy; then
        haproxy_start
    elif package_changed haproxy || file_changed '/etc/haproxy/*'; then # a reload also re-executes the binary
        haproxy_list_up_backends >"$INCOMING/served"
        haproxy_save_server_state
        haproxy_reload
        haproxy_reset_server_state
        if [ -z "$ROLLING_BACK" ] && have_health_checks_changed; then check_backends_still_up; fi
    elif [ -n "$VIPS_HANDED_OVER" ] && is_managed_file "$RELAY_UNIT"; then # connections survive a handover only with a relay
        haproxy_save_server_state
        haproxy_end_keep_alive_connections
        haproxy_reset_server_state
    fi
    wait_for 15 haproxy_is_listening || fail "haproxy does not listen on: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
    haproxy_reapply_drains
}

# Succeeds if a backend that existed before has different health checks, or has lost a server. Adding a backend or a
# server can take nothing down.
have_health_checks_changed() {
    local tree
    while read -r tree; do
        [ -e "$tree$HAPROXY_CONFIG" ] || continue
        awk '
            FNR == 1 { version++ }
            /^[a-z]/ { section = $1 == "backend" ? $2 : $1; has[version, section]; sections[section] }
            $1 == "server" { sub(/ maxconn [0-9]+/, ""); if (version == 1) lost[section, $0] = section; else delete lost[section, $0] }
            /^ +(option httpchk|http-check|tcp-check|timeout check) / { checks[version, section] = checks[version, section] $0 }
            END {
                for (each in lost) if ((2, lost[each]) in has) exit 0
                for (each in sections) if ((1, each) in has && (2, each) in has && checks[1, each] != checks[2, each]) exit 0
                exit 1
            }
        ' "$tree$HAPROXY_CONFIG" "$HAPROXY_CONFIG" && return 0
    done <"$INCOMING/old-trees"
    return 1
}

# Fails if the new health checks take a whole backend down. The old results stay in effect until the new checks have
# failed, so without this wait a broken check would be rolled out to every load balancer.
check_backends_still_up() {
    local down_backends
    sleep "$(haproxy_seconds_to_mark_down <$HAPROXY_CONFIG)"
    down_backends=$(haproxy_list_newly_down_backends | paste -s -d ' ')
    [ -z "$down_backends" ] || fail "no server of $down_backends passes the new health check. Check its path, host, status and timeout in the stack file."
}

# haproxy_seconds_to_mark_down <haproxy.cfg: prints the longest time to mark a hanging server as down, plus one second.
haproxy_seconds_to_mark_down() {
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

# Waits for connections to removed servers to close. Those servers may be deleted as soon as every load balancer has
# been updated, but workers from before the reload still send them the requests of existing clients.
haproxy_drain_removed_servers() {
    list_removed_servers >"$INCOMING/forgotten"
    if [ -n "$ROLLING_BACK" ] || [ ! -s "$INCOMING/forgotten" ]; then return 0; fi
    wait_for "$HTTP_KEEP_ALIVE_SECONDS" are_old_workers_idle || wait_for "$DRAIN_SECONDS" are_removed_servers_drained ||
        log "haproxy: open connections that will break when the removed servers ($(paste -s -d ' ' "$INCOMING/forgotten")) are deleted: $(count_removed_server_connections)"
}

list_removed_servers() {
    local tree
    while read -r tree; do
        [ ! -e "$tree$HAPROXY_CONFIG" ] || list_server_addresses "$tree$HAPROXY_CONFIG"
    done <"$INCOMING/old-trees" | sort -u >"$INCOMING/asked"
    list_server_addresses "$HAPROXY_CONFIG" | grep -vxF -f - "$INCOMING/asked" || :
}

list_server_addresses() { sed -n 's/^ *server [^ ]* \([0-9.]*\):.*/\1/p' "$1"; }

are_old_workers_idle() { [ -z "$(haproxy_list_old_worker_remotes)" ]; }

are_removed_servers_drained() { [ "$(count_removed_server_connections)" -eq 0 ]; }

count_removed_server_connections() { haproxy_list_old_worker_remotes | sed 's/:[0-9]*$//' | grep -cxF -f "$INCOMING/forgotten" || :; }

# Prints the remote "ADDRESS:PORT" (client or server) of each connection held by a worker from before a reload.
haproxy_list_old_worker_remotes() {
    local worker
    worker=$(haproxy_worker_pid)
    ss -tnp state established | awk -v worker="pid=$worker," '/"haproxy"/ && !index($0, worker) { print $4 }'
}

haproxy_start() {
    keep_running_at_boot haproxy
    # systemd refuses to start a unit that has hit its start limit.
    systemctl reset-failed haproxy 2>/dev/null || :
    haproxy_reset_server_state
    systemctl restart haproxy || fail "haproxy failed to start:
$(recent_logs haproxy)"
    log "haproxy: started"
}

# `systemctl reload` succeeds as soon as the signal is sent. If the new worker cannot bind a port, it exits and the old
# one silently keeps running. So check the master's counters of reloads and failures.
haproxy_reload() {
    if ! original_daemon_supports HAPROXY_MASTER; then
        reload_original_legacy_haproxy
        return
    fi
    wait_for 10 read_reload_count || fail "the haproxy master process does not respond on $HAPROXY_MASTER. Run: systemctl restart haproxy"
    systemctl reload haproxy || fail "haproxy failed to reload:
$(recent_logs haproxy)"
    wait_for 20 is_haproxy_reload_complete "$RELOAD_COUNT" || fail "haproxy failed to load the new configuration, and is still running the old one:
$(recent_logs haproxy)"
    keep_running_at_boot haproxy
    log "haproxy: reloaded"
}

# Reloads HAProxy after the VIPs have moved away. Otherwise keep-alive connections would stay here until they break.
# After a reload, each one closes with its next response, and the client reconnects to the active load balancer.
# Unless the server state was saved, down servers count as healthy for a second or two, which is harmless without VIPs.
haproxy_end_keep_alive_connections() {
    systemctl -q is-active haproxy || return 0
    if ! systemctl --job-mode=fail reload haproxy; then # must not cancel a stop job that is waiting for the drain
        log "haproxy failed to reload, so keep-alive connections will break when the drain ends"
        return 0
    fi
    # If a unit is stopped while it is reloading, systemd skips its ExecStop, which is what waits for the drain.
    wait_for 5 haproxy_is_unit_active || :
}

haproxy_is_unit_active() { [ "$(unit_property haproxy ActiveState)" = active ]; }

# Sets RELOAD_COUNT to the HAProxy master's number of reloads. Fails briefly after a reload, while the master restarts.
read_reload_count() {
    RELOAD_COUNT=$(haproxy_show_processes | parse_master_reload_count)
    [ -n "$RELOAD_COUNT" ]
}

haproxy_show_processes() { "$HERE/ask.sh" unix $HAPROXY_MASTER 'show proc' 2>/dev/null; }

# The next two functions parse "show proc". Before HAProxy 2.5, it has a "<relative PID>" column before "<reloads>".
parse_master_reload_count() {
    awk '
        /^#<PID>/ { columns = split($0, name, ">"); for (i = 1; i <= columns; i++) if (name[i] ~ /<reloads$/) column = i }
        column && $2 == "master" { print $column }
    '
}

parse_newest_worker_pid() { awk '/^#/ { current = $0 == "# workers" } current && $2 == "worker" { print $1; exit }'; }

# is_haproxy_reload_complete COUNT: succeeds if the master has reloaded more than COUNT times and the newest
# worker responds on the stats socket. Returns 2 if the reload failed.
is_haproxy_reload_complete() {
    local count worker
    haproxy_show_processes >"$INCOMING/haproxy-master" || return 1
    count=$(parse_master_reload_count <"$INCOMING/haproxy-master")
    [ "${count:-0}" -gt "$1" ] || return 1
    if grep -q 'failed: [1-9]' "$INCOMING/haproxy-master"; then return 2; fi
    worker=$(parse_newest_worker_pid <"$INCOMING/haproxy-master")
    [ -n "$worker" ] && [ "$(haproxy_worker_pid)" = "$worker" ]
}

haproxy_worker_pid() { "$HERE/ask.sh" unix $HAPROXY_STATS 'show info' 2>/dev/null | sed -n 's/^Pid: //p'; }

haproxy_is_listening() {
    systemctl -q is-active haproxy && [ -n "$(haproxy_worker_pid)" ] && [ -z "$(haproxy_missing_listeners)" ]
}

haproxy_missing_listeners() {
    local endpoints filter listening endpoint
    [ -s $LISTENERS ] || return 0
    endpoints=$(awk '{ print ($1 ~ /:/ ? "[" $1 "]" : $1) ":" $2 }' $LISTENERS | sort -u)
    # Fast path: query all endpoints with one ss call. Each endpoint matches one local address.
    filter=$(echo "$endpoints" | awk '{ printf "%ssrc %s", sep, $1; sep = " or " }')
    listening=$(tcp_listeners "$filter" | awk '/"haproxy"/ { print $4 }' | sort -u | wc -l)
    [ "$listening" -ne "$(echo "$endpoints" | wc -l)" ] || return 0
    echo "$endpoints" | while read -r endpoint; do
        tcp_listeners "src $endpoint" | grep -q '"haproxy"' || echo "$endpoint"
    done
}
