#!/bin/sh
# What haproxy knows of its servers when it starts. By itself it takes all of them for well until their checks have failed:
# one that is down, or listed before it is there, would get requests, each of which then waits for `timeout connect`. And it
# would forget whom an operator drained. Sourced by push.sh, recover.sh and rotation.sh.
set -eu

HAPROXY_SERVERS=$STATE/haproxy-servers # "server-state-file" in haproxy.cfg
DRAINED=$STATE/drained                 # lines "SERVER SINCE WHO MACHINE"; see rotation.sh

# haproxy_forget_servers: for every start but a push's reload. Who is drained stays so.
haproxy_forget_servers() { tell_haproxy /dev/null; }

# haproxy_remember_servers: from the one that runs to the one that comes.
haproxy_remember_servers() {
    # One that starts without, or has none to show, leaves it empty.
    if "$HERE/ask.sh" unix "$HAPROXY_STATS" 'show servers state' >"$INCOMING/servers" 2>/dev/null; then forget_gone; fi
    tell_haproxy "$INCOMING/servers"
}

# tell_haproxy STATE
tell_haproxy() {
    local config
    config=$HAPROXY_CONFIG
    [ -e "$config" ] || config=/dev/null
    known_servers "$1" "$config" >"$HAPROXY_SERVERS.new"
    mv "$HAPROXY_SERVERS.new" "$HAPROXY_SERVERS" # haproxy complains of a file that is not there
}

# forget_gone: that a server was drained which the running haproxy has no longer: the next one of that name is another one. Not on the
# way back, to files that may have it.
forget_gone() {
    if [ -n "$WAY_BACK" ] || [ ! -s "$DRAINED" ]; then return 0; fi
    awk 'FILENAME == ARGV[1] { known[$4]; next } $1 in known' "$INCOMING/servers" "$DRAINED" >"$DRAINED.new"
    mv "$DRAINED.new" "$DRAINED"
}

# haproxy_drain_again: haproxy 1.6.3 (Ubuntu 16.04) reads of its servers everything but that.
haproxy_drain_again() {
    local server since who
    [ -s "$DRAINED" ] || return 0
    while read -r server since who _; do
        [ -n "$(haproxy_backends_with "$server")" ] || continue
        haproxy_set_server "$server" drain
        log "haproxy: $server stays drained (since $since, by $who)"
    done <"$DRAINED"
}

# haproxy_statistics: lines of CSV, one for each server of each backend; the first one names the columns.
haproxy_statistics() { "$HERE/ask.sh" unix "$HAPROXY_STATS" 'show stat -1 4 -1'; }

# haproxy_statuses <statistics: lines "BACKEND SERVER STATUS". Verbs and tests read by it too (operate/backends.ts).
# haproxy says "DRAIN (agent)" of an operator's drain where there is an agent, and "UP" of the agent's own, which is a weight of 0.
haproxy_statuses() { awk -F, '!/^#/ && $2 != "FRONTEND" && NF >= 18 { sub(/ .agent.$/, "", $18); print $1, $2, ($18 ~ /^UP/ && $19 == "0" && $2 != "BACKEND" ? "DRAIN 0%" : $18) }'; }

# haproxy_served: backends with a server that gets requests.
# Not a store's writer, which may be handing over in the same run.
haproxy_served() { haproxy_statistics | haproxy_statuses | awk '$1 !~ /[.]writer$/ && / (UP|no check)/ { print $1 }' | sort -u; }

# haproxy_unserved: those of $INCOMING/served that the file still has, and that have none by now.
haproxy_unserved() {
    haproxy_served >"$INCOMING/serves"
    awk '$1 == "backend" { print $2 }' "$HAPROXY_CONFIG" | grep -xF -f "$INCOMING/served" | grep -vxF -f "$INCOMING/serves" || :
}

haproxy_backends_with() { haproxy_statistics | awk -F , -v server="$1" '$2 == server { print $1 }'; }

# haproxy_set_server SERVER drain|ready: in every backend.
haproxy_set_server() {
    local backend answer
    for backend in $(haproxy_backends_with "$1"); do
        answer=$("$HERE/ask.sh" unix "$HAPROXY_STATS" "set server $backend/$1 state $2") || answer="no answer"
        [ -z "$answer" ] || fail "haproxy does not set $backend/$1 to $2: $answer"
    done
}

# known_servers STATE CONFIG: prints STATE ("show servers state") for the servers that CONFIG has, where it has them. One that is
# unknown comes as down, if another one of its backend is up: where all are, as after a change of names, they are taken for well.
# Ports, and where checks ask, are CONFIG's. Who is drained comes so, known or not.
known_servers() {
    awk -v notes="$DRAINED" '
        BEGIN {
            while ((getline note <notes) > 0) { split(note, word, " "); drained[word[1]] }
            # From 2.4 on these count for more than CONFIG. With "check port" an agent has a port as well, and where there is no agent
            # haproxy complains of it.
            unsaid["srv_check_port"] = unsaid["srv_agent_port"] = 0
            unsaid["srv_check_addr"] = unsaid["srv_agent_addr"] = "-"
        }
        files == 1 && $1 == "#" { for (i = 2; i <= NF; i++) column[$i] = i - 1; header = $0 }
        files == 1 && header != "" && $1 != "#" && NF > 1 {
            known[$column["be_name"], $column["srv_name"]] = $0
            alike[$column["be_name"]] = $0
        }
        files == 2 && $1 ~ /^(backend|frontend|listen|defaults|global)$/ {
            backend = $1 == "backend" ? $2 : ""
            position = 0
            if ($1 !~ /^[dg]/) proxies++
        }
        files == 2 && $1 == "server" && backend != "" {
            total++
            in_backend[total] = backend; named[total] = $2; place[total] = $3; at[total] = ++position; proxy[total] = proxies
            if (is_up(backend, $2, $3)) up[backend] = 1
        }
        END {
            print 1 # the version of the format
            if (header != "") print header
            for (n = 1; n <= total; n++) {
                if (named[n] in drained) tell_drained(n)
                else if (header != "") tell(in_backend[n], named[n], place[n], at[n])
            }
        }
        # The columns that all releases read, from 1.6 on; 8 is drained by force.
        function tell_drained(n,    port) {
            port = place[n]
            sub(/^.*:/, "", port)
            print proxy[n], in_backend[n], at[n], named[n], address_of(place[n]), 2, 8, 1, 1, 0, 1, 0, 3, 6, 0, 0, 0, "-", port, "-"
        }
        function address_of(where) { sub(/:[0-9]+$/, "", where); return where }
        function is_known(backend, name, where) {
            if (!((backend, name) in known)) return 0
            split(known[backend, name], field, " ")
            return field[column["srv_addr"]] == address_of(where)
        }
        function is_up(backend, name, where) {
            return is_known(backend, name, where) && field[column["srv_op_state"]] == 2 && field[column["srv_admin_state"]] == 0
        }
        function tell(backend, name, where, position,    line, i) {
            if (!is_known(backend, name, where)) {
                if (!up[backend]) return
                split(alike[backend], field, " ")
                field[column["srv_id"]] = position
                field[column["srv_name"]] = name
                field[column["srv_check_result"]] = 2 # failed
                field[column["srv_op_state"]] = field[column["srv_admin_state"]] = field[column["srv_check_health"]] = 0
                field[column["srv_addr"]] = address_of(where)
            }
            # Its agent says it again, where it is still asked.
            if (field[column["srv_uweight"]] == "0") field[column["srv_uweight"]] = field[column["srv_iweight"]]
            if ("srv_port" in column) { sub(/^.*:/, "", where); field[column["srv_port"]] = where }
            for (name in unsaid) if (name in column) field[column[name]] = unsaid[name]
            line = ""
            for (i = 1; i in field; i++) line = line (i > 1 ? " " : "") field[i]
            print line
        }
    ' files=1 "$1" files=2 "$2"
}
