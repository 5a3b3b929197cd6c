#!/bin/sh
# A machine that serves no more for a while: what it keeps of its farewell, gone with a reboot, and how an application is taken
# from those who ask it. Sourced by roles.sh.
set -eu

# shellcheck disable=SC2034 # for farewell.sh and role-app-server.sh
DRAIN_SECONDS=60 # for connections that are open; downloads that take longer are cut
# shellcheck disable=SC2034 # for role-app-server.sh
SEEN_SECONDS=3 # until every load balancer has read the agent's new weight (plan/timers.ts: inter)
# shellcheck disable=SC2034 # likewise
START_SECONDS=120 # for an application to come up; most take some seconds
# shellcheck disable=SC2034 # likewise
WRONG_SECONDS=20 # for one that answers, to answer as it should
HEARD_SECONDS=1.3 # until they have asked its agent (plan/timers.ts: inter)

LEAVING_MARK=/run/ha-cluster/leaving # a database's status service says no, and an application's agent "0%", while it is there
# shellcheck disable=SC2034 # for the roles
STOPPED=/run/ha-cluster/stopped      # its daemon was, by the farewell that runs
LEAVING_TABLE=ha_cluster_leaving     # of nftables: refuses new connections to the application

# leaving_refuse_new PORT…: load balancers drain it. Then new connections are refused, which one that has not heard takes to another server;
# those that are there go on.
leaving_refuse_new() {
    mkdir -p "${LEAVING_MARK%/*}"
    if [ ! -e "$LEAVING_MARK" ]; then
        : >"$LEAVING_MARK"
        sleep $HEARD_SECONDS
    fi
    nft -f - <<NFT
table inet $LEAVING_TABLE {}
delete table inet $LEAVING_TABLE
table inet $LEAVING_TABLE {
    chain input {
        type filter hook input priority -10; policy accept;
        iifname != "lo" tcp dport { $(echo "$@" | tr ' ' ',') } ct state new reject with tcp reset
    }
}
NFT
}

leaving_accept_new() {
    rm -f "$LEAVING_MARK"
    nft delete table inet $LEAVING_TABLE 2>/dev/null || :
}

leaving_clients() {
    local port
    for port in "$@"; do ss -tn state established "sport = :$port" not src 127.0.0.0/8 | sed 1d; done | wc -l
}

leaving_nobody_on() { [ "$(leaving_clients "$@")" -eq 0 ]; }

# It stayed after all.
cancel_leaving() {
    [ -e "$LEAVING_MARK" ] || return 0
    leaving_accept_new
    log "this machine was about to be stopped, and serves again"
}
