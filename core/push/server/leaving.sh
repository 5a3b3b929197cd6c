#!/bin/sh
# Helpers for taking a server out of service temporarily: marker files, which a reboot clears, and connection draining.
# Sourced by roles.sh.
set -eu

# shellcheck disable=SC2034 # used by the role scripts
DRAIN_SECONDS=60 # time for open connections to finish; longer downloads are aborted
# shellcheck disable=SC2034 # used by role-app-server.sh
WEIGHT_UPDATE_SECONDS=3 # time for every load balancer to read the new weight by agent check (plan/timers.ts: inter)
# shellcheck disable=SC2034 # used by role-app-server.sh
APP_START_TIMEOUT_SECONDS=120 # time limit for an application to start; most need a few seconds
# shellcheck disable=SC2034 # used by role-app-server.sh
BAD_RESPONSE_SECONDS=20 # how long a started application may keep returning the wrong response
AGENT_POLL_SECONDS=1.3 # time for every load balancer to run one HAProxy agent check (plan/timers.ts: inter)

# While this file exists, a database's status service reports "unavailable", and an application's agent reports "0%".
LEAVING_MARK=/run/ha-cluster/leaving
# shellcheck disable=SC2034 # used by the role scripts
STOPPED=/run/ha-cluster/stopped  # exists once the daemon is stopped to take this server out of service
DRAIN_NFT_TABLE=ha_cluster_leaving # the nftables table that rejects new connections to the application

# leaving_reject_connections PORT…: makes the load balancers drain this server, then rejects new connections.
# A load balancer that has not noticed the drain retries on another server. Established connections continue.
leaving_reject_connections() {
    mkdir -p "${LEAVING_MARK%/*}"
    if [ ! -e "$LEAVING_MARK" ]; then
        : >"$LEAVING_MARK"
        sleep $AGENT_POLL_SECONDS
    fi
    nft -f - <<NFT
table inet $DRAIN_NFT_TABLE {}
delete table inet $DRAIN_NFT_TABLE
table inet $DRAIN_NFT_TABLE {
    chain input {
        type filter hook input priority -10; policy accept;
        iifname != "lo" tcp dport { $(echo "$@" | tr ' ' ',') } ct state new reject with tcp reset
    }
}
NFT
}

leaving_accept_connections() {
    rm -f "$LEAVING_MARK"
    nft delete table inet $DRAIN_NFT_TABLE 2>/dev/null || :
}

leaving_count_connections() {
    local port
    for port in "$@"; do ss -tn state established "sport = :$port" not src 127.0.0.0/8 | sed 1d; done | wc -l
}

are_ports_drained() { [ "$(leaving_count_connections "$@")" -eq 0 ]; }

# Returns the server to service if it was drained but never stopped.
cancel_leaving_service() {
    [ -e "$LEAVING_MARK" ] || return 0
    leaving_accept_connections
    log "This server was drained for a shutdown, and is now back in service."
}
