#!/bin/sh
# Elects the server that runs one occurrence of a scheduled job, by rules that elect-worker.sh shares. Sourced after
# common.sh.
#
# Each server's app-agent.pl reports its job state to its peers. A server first publishes a claim and then reads its
# peers' claims, so of two competing servers at least one sees the other. The address that sorts first wins a tie.
# Do not rename "peer", "claimed", "running" or "started" in the agent's response: peers with older scripts parse them.
set -eu

JOB_SETTINGS=/etc/ha-cluster/job-settings # see ../render/jobs.ts
PEER_RELEASE_PORT='@RELEASE_TRANSFER_PORT@'
LEADER_STATUS_LINE='@STATUS_FIRST_MEMBER@'
# The script installer also loads this file on a new server, where these files do not exist yet.
OWN_ADDRESS=$(setting /etc/ha-cluster/app.env LISTEN_ADDRESS 2>/dev/null) || :
AGENT_PORT=$(setting $JOB_SETTINGS AGENT_PORT 2>/dev/null) || :
JOB_PEERS=$(cat /etc/ha-cluster/neighbours 2>/dev/null) || :

# win_job_election JOB OCCURRENCE CLAIM_FILE: whether this server must run the occurrence.
win_job_election() {
    local status=0
    # Without the agent, peers cannot see this server's claim.
    wait_for 5 systemctl -q is-active app-agent || fail "Skipped on this server: app-agent is not running. Run: ha-cluster verify --repair"
    wait_for 40 run_election_round "$@" || status=$?
    [ $status -ne 1 ] || fail "Skipped on this server: ${ELECTION_OBSTACLE:-the election did not finish within 40 s. Run: ha-cluster verify}"
    return $status
}

# One round of win_job_election. Returns 0 if this server won, 1 if another round is needed, and 2 if it lost.
run_election_round() {
    local job="$1" occurrence="$2" claim_file="$3"
    JOB_PEER_STATES=$(job_read_peer_states)
    [ -z "$(job_peers_reporting "started $job $occurrence")" ] || return 2
    if [ -n "$(job_peers_reporting "running $job")" ]; then
        log "Skipped: the previous run has not finished on $(job_peers_reporting "running $job")."
        return 2
    fi
    ELECTION_OBSTACLE=$(job_describe_lost_membership)
    if [ -n "$ELECTION_OBSTACLE" ]; then
        log "Skipped on this server: $ELECTION_OBSTACLE"
        return 2
    fi
    # The load balancers need a few seconds to notice that a peer has died, so this only postpones the decision.
    ELECTION_OBSTACLE=$(job_describe_hidden_peer)
    if [ -n "$ELECTION_OBSTACLE" ]; then
        rm -f "$claim_file"
        return 1
    fi
    JOB_PEERS=$(job_peers_reporting peer)
    job_advance_claim "$job" "$claim_file"
}

# job_advance_claim JOB CLAIM_FILE: makes or withdraws this server's claim, given JOB_PEER_STATES. Succeeds if the claim
# was made before those states were read, and has no rival.
job_advance_claim() {
    local claim_file="$2" rivals
    rivals=$(job_peers_reporting "claimed $1")
    # shellcheck disable=SC2086 # one word per address
    if [ "$(printf '%s\n' $rivals "$OWN_ADDRESS" | LC_ALL=C sort | head -n 1)" != "$OWN_ADDRESS" ]; then
        rm -f "$claim_file"
    elif [ ! -e "$claim_file" ]; then
        : >"$claim_file"
    elif [ -z "$rivals" ]; then
        return 0
    fi
    return 1
}

job_peers_reporting() { printf '%s\n' "$JOB_PEER_STATES" | sed -n "s/^\([^ ]*\) $1\$/\1/p"; }

# Queries all peers in parallel, and prefixes each line of their responses with the peer's address.
# Prints "ADDRESS unreachable" for a peer that does not respond.
# Prints "ADDRESS not-a-peer" for a peer whose list of application group members does not include this server.
job_read_peer_states() {
    local peer line
    for peer in $JOB_PEERS; do
        {
            # Retry, because an agent restarts after an upgrade of the scripts.
            wait_for 3 read_peer_agent "$peer" || :
            printf '%s\n' "$AGENT_RESPONSE" | while read -r line; do echo "$peer $line"; done
        } &
    done
    wait
}

read_peer_agent() {
    AGENT_RESPONSE=$("$HERE/read-agent.pl" "$1" "$AGENT_PORT" "$OWN_ADDRESS") || AGENT_RESPONSE=unreachable
    case $AGENT_RESPONSE in
    *peer*) return 0 ;;
    *%) AGENT_RESPONSE=not-a-peer ;;
    esac
    return 1
}

# Prints why this server may run nothing, given JOB_PEER_STATES, if it is not among the servers that hold elections.
job_describe_lost_membership() {
    if [ -n "$(job_peers_reporting not-a-peer)" ]; then
        echo "some servers of the group do not list this one as a member. If no deployment is in progress, run: pulumi up"
    elif [ -n "$(job_peers_reporting unreachable)" ] && ! has_election_majority; then
        echo "this server is partitioned from a peer and from the majority of the cluster."
    fi
}

# Prints why this server may start nothing, if an unreachable peer is alive. That peer's claims are hidden.
job_describe_hidden_peer() {
    ! is_unreachable_peer_alive || echo "a peer that is still running does not answer on port $AGENT_PORT. Run: ha-cluster verify"
}

# Whether such a peer answers on another port, or passes a load balancer's health check.
is_unreachable_peer_alive() {
    local peers peer names endpoint
    peers=$(job_peers_reporting unreachable)
    [ -n "$peers" ] || return 1
    names=$(for peer in $peers; do setting $JOB_SETTINGS "NAME_$peer"; done | paste -s -d '|')
    {
        for peer in $peers; do "$HERE/ask.sh" status "$peer" $PEER_RELEASE_PORT /alive 3 "$OWN_ADDRESS" | grep -v ^none & done
        for endpoint in $(setting $JOB_SETTINGS BALANCERS); do
            "$HERE/ask.sh" http "${endpoint%:*}" "${endpoint#*:}" '/metrics?scope=server' 3 2>/dev/null |
                grep -E "^haproxy_server_status\{.*server=\"($names)\"(,state=\"(UP|DRAIN|NOLB)\")?\} 1" &
        done
    } | grep -q .
}

# Whether this server is on the side of a partition that reaches most load balancers, or that wins the tie.
has_election_majority() {
    local balancers unreachable margin
    balancers=$(setting $JOB_SETTINGS BALANCERS) unreachable=$(job_list_unreachable_balancers)
    margin=$(($(echo "$balancers" | wc -w) - 2 * $(echo "$unreachable" | wc -w)))
    [ $margin -le 0 ] || return 0
    [ $margin -eq 0 ] || return 1
    ! leads_database || return 0
    # Without a witness, a tie stops the database on both sides, until the operator declares one of them lost.
    [ -z "$(setting $JOB_SETTINGS WITNESS)" ] && [ "$(echo "$unreachable" | grep -cxF "${balancers%% *}")" -eq 0 ]
}

# Whether the database works on this side of a partition. If its nodes can stay connected through the witness, so that it
# works on both, LEADER_ENDPOINTS lists their status services, and only one of those prints LEADER_STATUS_LINE.
leads_database() {
    local endpoints endpoint database
    endpoints=$(setting $JOB_SETTINGS LEADER_ENDPOINTS) database=$(setting /etc/ha-cluster/app.env DATABASE_HOST)
    if [ -n "$endpoints" ]; then
        for endpoint in $endpoints; do "$HERE/ask.sh" http "${endpoint%:*}" "${endpoint#*:}" / 3 2>/dev/null & done | grep -qxF "$LEADER_STATUS_LINE"
    else
        [ -n "$database" ] && "$HERE/ask.sh" greets "$database" "$(setting /etc/ha-cluster/app.env DATABASE_PORT)" 3
    fi
}

# Prints each ADDRESS:PORT that elections need and that does not respond.
job_list_unreachable_endpoints() {
    job_list_unreachable_balancers &
    job_read_peer_states | sed -n "s/ unreachable\$/:$AGENT_PORT/p"
    wait
}

# Prints ADDRESS:PORT for each unreachable load balancer. A refused connection counts as reachable.
job_list_unreachable_balancers() {
    local endpoint
    for endpoint in $(setting $JOB_SETTINGS BALANCERS); do
        { [ "$("$HERE/ask.sh" tcp "${endpoint%:*}" "${endpoint#*:}" 3 "$OWN_ADDRESS")" != silent ] || echo "$endpoint"; } &
    done
    wait
}
