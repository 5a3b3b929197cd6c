#!/bin/sh
# Maintains HAProxy's server state file. Without it, a new HAProxy process treats all servers as healthy until their
# checks fail. Requests sent to a server that is down or not yet created would then wait for `timeout connect`, and
# operator drains would be lost. Sourced by push.sh, recover.sh and rotation.sh.
set -eu

HAPROXY_STATE_FILE=$STATE/haproxy-servers # "server-state-file" in haproxy.cfg
DRAIN_RECORDS=$STATE/drained              # drained backend servers: "SERVER SINCE WHO MACHINE"; see rotation.sh

# Reduces HAProxy's server state file to the drained servers. Every HAProxy start uses this reduced file, except a
# reload during a configuration push.
haproxy_reset_server_state() { write_server_state_file /dev/null; }

# Saves the running HAProxy's server states for the process that replaces it.
haproxy_save_server_state() {
    # If HAProxy has no server state to report, the file stays empty.
    if "$HERE/ask.sh" unix "$HAPROXY_STATS" 'show servers state' >"$INCOMING/servers" 2>/dev/null; then prune_drain_records; fi
    write_server_state_file "$INCOMING/servers"
}

# write_server_state_file STATE: writes HAProxy's server state file from STATE, the saved "show servers state" output.
write_server_state_file() {
    local config
    config=$HAPROXY_CONFIG
    [ -e "$config" ] || config=/dev/null
    render_server_state "$1" "$config" >"$HAPROXY_STATE_FILE.new"
    mv "$HAPROXY_STATE_FILE.new" "$HAPROXY_STATE_FILE" # HAProxy warns if the file is missing
}

# Deletes the drain records of servers that the running HAProxy no longer has, so that a new server with the same name
# does not start drained. Skipped during a rollback, because the restored configuration may contain those servers.
prune_drain_records() {
    if [ -n "$ROLLING_BACK" ] || [ ! -s "$DRAIN_RECORDS" ]; then return 0; fi
    awk 'FILENAME == ARGV[1] { known[$4]; next } $1 in known' "$INCOMING/servers" "$DRAIN_RECORDS" >"$DRAIN_RECORDS.new"
    mv "$DRAIN_RECORDS.new" "$DRAIN_RECORDS"
}

# Drains the recorded servers again, because HAProxy 1.6.3 (Ubuntu 16.04) ignores the drain flag in the state file.
haproxy_reapply_drains() {
    local server since who
    [ -s "$DRAIN_RECORDS" ] || return 0
    while read -r server since who _; do
        [ -n "$(haproxy_backends_of_server "$server")" ] || continue
        haproxy_set_server_state "$server" drain
        log "haproxy: $server stays drained (since $since, by $who)"
    done <"$DRAIN_RECORDS"
}

# Prints HAProxy's statistics as CSV: a header, then one line for each server of each backend.
haproxy_statistics() { "$HERE/ask.sh" unix "$HAPROXY_STATS" 'show stat -1 4 -1'; }

# haproxy_statuses <statistics: prints "BACKEND SERVER STATUS" lines.
haproxy_statuses() { awk -F, '@HAPROXY_STATUS_AWK@'; }

# Prints the backends that have a server in rotation. A store's writer backend is excluded, because the same run may be
# switching the writer.
haproxy_list_up_backends() { haproxy_statistics | haproxy_statuses | awk '$1 !~ /[.]writer$/ && / (UP|no check)/ { print $1 }' | sort -u; }

# Prints the backends that were up before the reload ($INCOMING/served), are still configured, and are now down.
haproxy_list_newly_down_backends() {
    haproxy_list_up_backends >"$INCOMING/serves"
    awk '$1 == "backend" { print $2 }' "$HAPROXY_CONFIG" | grep -xF -f "$INCOMING/served" | grep -vxF -f "$INCOMING/serves" || :
}

haproxy_backends_of_server() { haproxy_statistics | awk -F , -v server="$1" '$2 == server { print $1 }'; }

# haproxy_set_server_state SERVER drain|ready: sets the server's state in every backend.
haproxy_set_server_state() {
    local backend answer
    for backend in $(haproxy_backends_of_server "$1"); do
        answer=$("$HERE/ask.sh" unix "$HAPROXY_STATS" "set server $backend/$1 state $2") || answer="no response"
        [ -z "$answer" ] || fail "haproxy failed to set $backend/$1 to $2: $answer"
    done
}

# render_server_state STATE CONFIG: prints a state file for the servers in CONFIG, based on STATE.
# STATE is the output of "show servers state". A server keeps its state if its name and address are unchanged.
# A new server starts as down if another server in its backend is up. Otherwise, such as after all were renamed, it
# starts as healthy. Ports and check targets come from CONFIG. A server with a drain record always starts drained.
# A server without a health check never starts as down, because nothing would bring it up.
render_server_state() {
    awk -v drain_records="$DRAIN_RECORDS" '
        BEGIN {
            while ((getline record <drain_records) > 0) { split(record, word, " "); drained[word[1]] }
            # Clear these columns, because since HAProxy 2.4 they override CONFIG. Also, "check port" sets an agent
            # port, which causes a warning on servers without an agent.
            unset_value["srv_check_port"] = unset_value["srv_agent_port"] = 0
            unset_value["srv_check_addr"] = unset_value["srv_agent_addr"] = "-"
        }
        files == 1 && $1 == "#" { for (i = 2; i <= NF; i++) column[$i] = i - 1; header = $0 }
        files == 1 && header != "" && $1 != "#" && NF > 1 {
            known[$column["be_name"], $column["srv_name"]] = $0
            sample_row[$column["be_name"]] = $0
        }
        files == 2 && $1 ~ /^(backend|frontend|listen|defaults|global)$/ {
            backend = $1 == "backend" ? $2 : ""
            position = 0
            if ($1 !~ /^[dg]/) proxies++
        }
        files == 2 && $1 == "server" && backend != "" {
            total++
            in_backend[total] = backend; server_name[total] = $2; endpoint[total] = $3; server_id[total] = ++position; proxy[total] = proxies
            is_checked[total] = / check( |$)/
            if (is_up(backend, $2, $3)) up[backend] = 1
        }
        END {
            print 1 # state file format version
            if (header != "") print header
            for (n = 1; n <= total; n++) {
                if (server_name[n] in drained) print_drained(n)
                else if (header != "" && is_checked[n]) print_state(in_backend[n], server_name[n], endpoint[n], server_id[n])
            }
        }
        # Prints only the columns that all versions since 1.6 accept. Admin state 8 means forced drain.
        function print_drained(n,    port) {
            port = endpoint[n]
            sub(/^.*:/, "", port)
            print proxy[n], in_backend[n], server_id[n], server_name[n], address_of(endpoint[n]), 2, 8, 1, 1, 0, 1, 0, 3, 6, 0, 0, 0, "-", port, "-"
        }
        function address_of(address_port) { sub(/:[0-9]+$/, "", address_port); return address_port }
        function is_known(backend, name, address_port) {
            if (!((backend, name) in known)) return 0
            split(known[backend, name], field, " ")
            return field[column["srv_addr"]] == address_of(address_port) || field[column["srv_fqdn"]] == address_of(address_port)
        }
        function is_up(backend, name, address_port) {
            return is_known(backend, name, address_port) && field[column["srv_op_state"]] == 2 && field[column["srv_admin_state"]] == 0
        }
        function print_state(backend, name, address_port, position,    line, i) {
            if (!is_known(backend, name, address_port)) {
                if (!up[backend]) return
                split(sample_row[backend], field, " ")
                field[column["srv_id"]] = position
                field[column["srv_name"]] = name
                field[column["srv_check_result"]] = 2 # 2 means that the health check failed
                field[column["srv_op_state"]] = field[column["srv_admin_state"]] = field[column["srv_check_health"]] = 0
                field[column["srv_addr"]] = address_of(address_port)
            }
            # Reset a weight of 0. If the agent check is still configured, the agent reports that weight again.
            if (field[column["srv_uweight"]] == "0") field[column["srv_uweight"]] = field[column["srv_iweight"]]
            if ("srv_port" in column) { sub(/^.*:/, "", address_port); field[column["srv_port"]] = address_port }
            for (name in unset_value) if (name in column) field[column[name]] = unset_value[name]
            line = ""
            for (i = 1; i in field; i++) line = line (i > 1 ? " " : "") field[i]
            print line
        }
    ' files=1 "$1" files=2 "$2"
}
