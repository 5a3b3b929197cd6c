#!/bin/sh
# Starts, stops, configures and queries Corosync and Pacemaker. Sourced by role-storage.sh.
set -eu

PACEMAKER_CIB=/etc/ha-cluster/cib.xml

# pacemaker_read_status: saves the cluster status for pacemaker_count. The status is empty if Pacemaker is stopped.
pacemaker_read_status() { PACEMAKER_STATUS=$(timeout 30 crm_mon --output-as=xml 2>/dev/null) || PACEMAKER_STATUS=; }

# pacemaker_count PATTERN: prints the number of matching lines in the saved cluster status.
pacemaker_count() { printf '%s\n' "$PACEMAKER_STATUS" | grep -cE "$1" || :; }

pacemaker_has_joined() {
    pacemaker_read_status
    [ "$(pacemaker_count "with_quorum=\"true\"|<node name=\"$(uname -n)\" .* online=\"true\" .* pending=\"false\"")" = 2 ]
}

pacemaker_runs_nfs() { [ "$(pacemaker_count '<resource id="nfs" .* role="Started" .* failed="false" .* nodes_running_on="1">')" = 1 ]; }

has_all_corosync_members() { corosync-quorumtool -s | grep -qE '^Total votes: +3'; }

pacemaker_start() {
    if ! is_unit_running_and_enabled pacemaker || ! systemctl -q is-enabled sbd; then
        SYSTEMCTL_SKIP_SYSV=1 systemctl -q enable sbd corosync pacemaker
        sync # a watchdog reset must not lose the configuration
        systemctl start corosync || fail "Corosync or SBD failed to start:
$(recent_logs corosync && recent_logs sbd)"
        # Give the other servers time to start, because Pacemaker fences a server that it has never seen.
        storage_poll 180 has_all_corosync_members || :
        systemctl start pacemaker
    fi
    storage_poll 300 pacemaker_has_joined || fail "This server did not join a storage cluster with quorum. Check that the other storage servers are running.
$(recent_logs corosync)"
}

# Pacemaker must stop first, which moves its resources. Otherwise SBD would reset the server.
pacemaker_stop() {
    systemctl stop pacemaker
    systemctl stop corosync
}

# Gives a remaining server a majority of the votes first, because the last one would otherwise lose quorum and reset
# itself. A running Pacemaker does that even after no-quorum-policy has changed. The DC is preferred: it stops last.
pacemaker_leave_for_good() {
    local dc heir votes
    dc=$(timeout 30 crmadmin --dc_lookup --quiet) || :
    systemctl stop pacemaker
    heir=$(corosync-quorumtool -l | awk -v dc="$dc" '$1 ~ /^[0-9]+$/ && !/[(]local[)]/ && (!id || $3 == dc) { id = $1 } END { print id }')
    votes=$(corosync-quorumtool -s | awk '/^Expected votes:/ { print $3 + 1 }')
    [ -z "$heir" ] || corosync-quorumtool -n "$heir" -v "$votes" || :
    systemctl stop corosync
}

pacemaker_load_config() {
    sed -n '/<configuration>/,/<\/configuration>/p' $PACEMAKER_CIB | cibadmin --modify --xml-pipe
    log "pacemaker: loaded the configuration"
}

# Reloads Corosync's configuration and key once all three servers have the same files. A reload applies to the whole
# cluster, and a server with a different key would lose quorum.
pacemaker_reload_corosync() {
    local digest
    digest=$(cat /etc/corosync/corosync.conf /etc/corosync/authkey | sha256sum | cut -c 1-16)
    crm_attribute --node "$(uname -n)" --name corosync-digest --update "$digest"
    [ "$(cibadmin --query --scope nodes | grep -c "$digest")" != 3 ] || corosync-cfgtool -R >&2
}
