#!/bin/sh
# Preserves the runtime state of backend servers across a reload of the operator's own haproxy.cfg, which usually has
# no `server-state-file`. Sourced by own-config.sh.
set -eu

# Prefers the master socket, because the host's original haproxy.cfg may not define the runtime socket.
query_haproxy_worker() {
    if [ -S "$HAPROXY_MASTER" ]; then
        "$HERE/ask.sh" unix "$HAPROXY_MASTER" "@1 $1"
    else
        "$HERE/ask.sh" unix "$HAPROXY_STATS" "$1"
    fi 2>/dev/null
}

print_current_worker_pid() { query_haproxy_worker 'show info' | sed -n 's/^Pid: //p'; }

is_new_worker_running() { print_current_worker_pid | grep -qvxF "$OLD_WORKER_PID"; }

# A rollback reuses the state from before the failed reload.
save_own_server_state() {
    OLD_WORKER_PID=$(print_current_worker_pid)
    [ -e "$INCOMING/old-servers" ] || query_haproxy_worker 'show servers state' >"$INCOMING/old-servers" || :
}

restore_own_server_state() {
    local command answer
    [ -s "$INCOMING/old-servers" ] || return 0
    wait_for 20 is_new_worker_running || log "haproxy: the new worker does not respond, so disabled servers may be in service again"
    query_haproxy_worker 'show servers state' | list_server_state_commands | while read -r command; do
        answer=$(query_haproxy_worker "$command") || answer="no response"
        log "haproxy: $command${answer:+ failed: $answer}"
    done
}

# Reads the new worker's "show servers state", and prints the commands that restore the old worker's state. A changed
# `disabled` or `weight` in haproxy.cfg takes precedence. Only a server with a health check is marked as down.
list_server_state_commands() {
    awk '
        function has(flags, bit) { return int(flags / bit) % 2 }
        function set(value) { print "set server", server, value }
        BEGIN {
            OP_STATE = 6; ADMIN = 7; WEIGHT = 8; CONFIGURED_WEIGHT = 9; CHECK = 14 # columns
            MAINT = 1; CONFIGURED_MAINT = 4; DRAIN = 8; CHECK_ENABLED = 4          # flags
        }
        /^#/ || NF < CHECK { next }
        { server = $2 "/" $4 }
        FILENAME == ARGV[1] { saved[server] = $0; next }
        server in saved {
            split(saved[server], old)
            if (has(old[ADMIN], CONFIGURED_MAINT) != has($ADMIN, CONFIGURED_MAINT)) next
            if (has(old[ADMIN], DRAIN) && !has(old[ADMIN], MAINT)) set("state drain")
            else if (has(old[ADMIN], MAINT) != has($ADMIN, MAINT)) set(has(old[ADMIN], MAINT) ? "state maint" : "state ready")
            if (old[OP_STATE] == 0 && old[ADMIN] == 0 && has($CHECK, CHECK_ENABLED)) set("health down")
            if (old[WEIGHT] != $WEIGHT && old[CONFIGURED_WEIGHT] == $CONFIGURED_WEIGHT) set("weight " old[WEIGHT])
        }
    ' "$INCOMING/old-servers" -
}
