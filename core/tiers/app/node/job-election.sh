#!/bin/sh
# Elects the server that runs one occurrence of a scheduled job. Sourced after common.sh, also by elect-worker.sh.
#
# Each server's app-agent.pl reports its job state to its peers. A server first publishes a claim and then reads its
# peers' claims, so of two competing servers at least one sees the other. The address that sorts first wins a tie.
# Do not rename "peer", "claimed", "running" or "started" in the agent's response: peers with older scripts parse them.
set -eu

JOB_SETTINGS=/etc/ha-cluster/job-settings # see ../render/jobs.ts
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
    [ $status -ne 1 ] || fail "Skipped on this server: the election did not finish within 40 s. Run: ha-cluster verify"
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
    if [ -n "$(job_peers_reporting not-a-peer)" ]; then
        log "Skipped on this server: some servers of the group do not list it as a member. If no deployment is in progress, run: pulumi up"
        return 2
    fi
    if [ -n "$(job_peers_reporting unreachable)" ]; then
        if ! reaches_half_of_balancers; then
            log "Skipped on this server: it is partitioned from a peer and from most load balancers."
            return 2
        fi
        JOB_PEERS=$(job_peers_reporting peer)
    fi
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

# Whether at least half of the load balancers respond. If they do, an unreachable peer is assumed to be down. Otherwise
# this server is assumed to be partitioned.
reaches_half_of_balancers() {
    [ $((2 * $(job_list_unreachable_balancers | wc -l))) -le "$(setting $JOB_SETTINGS BALANCERS | wc -w)" ]
}

# Like reaches_half_of_balancers, but never true on both sides of a partition. A tie, as between two datacenters, goes to
# the side with the database, or else to the side with the first load balancer.
has_election_majority() {
    local balancers unreachable margin database
    balancers=$(setting $JOB_SETTINGS BALANCERS) unreachable=$(job_list_unreachable_balancers)
    margin=$(($(echo "$balancers" | wc -w) - 2 * $(echo "$unreachable" | wc -w)))
    [ $margin -le 0 ] || return 0
    [ $margin -eq 0 ] || return 1
    database=$(setting /etc/ha-cluster/app.env DATABASE_HOST)
    if [ -n "$database" ]; then
        "$HERE/ask.sh" greets "$database" "$(setting /etc/ha-cluster/app.env DATABASE_PORT)" 3
    else
        [ "$(echo "$unreachable" | grep -cxF "${balancers%% *}")" -eq 0 ]
    fi
}

# Prints ADDRESS:PORT for each unreachable load balancer. A refused connection counts as reachable.
job_list_unreachable_balancers() {
    local endpoint
    for endpoint in $(setting $JOB_SETTINGS BALANCERS); do
        { [ "$("$HERE/ask.sh" tcp "${endpoint%:*}" "${endpoint#*:}" 3 "$OWN_ADDRESS")" != silent ] || echo "$endpoint"; } &
    done
    wait
}
