#!/bin/sh
# The role hooks of a witness. Sourced by roles.sh. Each witness-ENGINE.sh defines:
#   ENGINE_witness_packages            prints the required packages, one per line
#   ENGINE_witness_membership_problem  prints why the witness is not a voting member, or nothing if it is
#   ENGINE_witness_check_removable     fails unless both databases are healthy
#   ENGINE_witness_leave_cluster       removes the witness from the cluster before its service stops
set -eu

WITNESS_FACTS=/etc/ha-cluster/witness # the quorum witness's settings; see tiers/database/witness.ts
WITNESS_JOIN_SECONDS=90

for each in "$HERE"/witness-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

# witness_settings_path: prints the path of the witness's settings file: the installed, else the new, else the previous
# one. Prints /dev/null on a new server, which receives its secret files first.
witness_settings_path() {
    local tree
    for tree in '' "$INCOMING/files" $(cat "$INCOMING/old-trees" 2>/dev/null); do
        [ ! -e "$tree$WITNESS_FACTS" ] || { echo "$tree$WITNESS_FACTS" && return; }
    done
    echo /dev/null
}

# call_witness_hook NAME: calls the database engine's witness hook with the path of the witness's settings file.
call_witness_hook() {
    local engine
    engine=$(setting "$(witness_settings_path)" ENGINE)
    [ -z "$engine" ] || "${engine}_witness_$1" "$(witness_settings_path)"
}

witness_packages() {
    echo nftables
    call_witness_hook packages
}

witness_daemons() { setting "$(witness_settings_path)" SERVICE; }

# witness_files_requiring_restart: prints the files whose change requires a restart of the witness.
witness_files_requiring_restart() {
    echo "/etc/systemd/system/$(witness_daemons).service"
    setting "$(witness_settings_path)" CERTIFICATES
}

witness_health_problem() {
    if is_unit_running_and_enabled "$(witness_daemons)"; then call_witness_hook membership_problem; else echo "$(witness_daemons) is not running"; fi
}

witness_is_voting() { [ -e $WITNESS_FACTS ] && [ -z "$(witness_health_problem)" ]; }

witness_pre_install() {
    if grep -qF "$(witness_files_requiring_restart)" "$INCOMING/changes" && witness_is_voting; then call_witness_hook check_removable; fi
    call_witness_peer_tls choose_first_stage
}

# call_witness_peer_tls NAME [ARGUMENT]: calls a function of database-peer-tls.sh for this server.
call_witness_peer_tls() { "peer_tls_$1" "$(setting "$(witness_settings_path)" ENGINE)" $WITNESS_FACTS "${2-}"; }

witness_required_restart() { call_witness_peer_tls required_restart "${1-}"; }

witness_prepare_restart() { call_witness_peer_tls advance; }

witness_stop() {
    call_witness_hook leave_cluster
    systemctl stop "$(witness_daemons)"
}

witness_start() {
    keep_running_at_boot "$(witness_daemons)"
    systemctl start --no-block "$(witness_daemons)"
    wait_for $WITNESS_JOIN_SECONDS witness_is_voting || fail "This witness did not become a voting member: $(witness_health_problem)
$(recent_logs "$(witness_daemons)")"
    log "witness: is a voting member"
}

witness_apply_config() {
    if is_managed_file $WITNESS_FACTS; then
        reload_unit_files
        apply_network_config
        # shellcheck disable=SC2046 # one word per path
        if file_changed $(witness_files_requiring_restart); then witness_stop; fi
        witness_start
    elif [ "$BUNDLE" = files ]; then
        # This server's first configuration push is being rolled back, so stop the witness.
        (witness_stop) || :
        systemctl -q disable --now "$(witness_daemons)" 2>/dev/null || :
        reload_unit_files
        apply_network_config
    fi
}

witness_unapplied_files() {
    local path
    is_managed_file $WITNESS_FACTS || return 0
    if ! wait_for 5 witness_is_voting; then
        witness_files_requiring_restart
        return
    fi
    for path in $(witness_files_requiring_restart); do
        ! file_changed_while_running "$(running_process_start_time "$(unit_property "$(witness_daemons)" MainPID)")" "$path" || echo "$path"
    done
}

witness_leave_service() {
    if witness_is_voting; then call_witness_hook check_removable; fi
    witness_stop
}

witness_resume_service() { systemctl start --no-block "$(witness_daemons)" || :; }
