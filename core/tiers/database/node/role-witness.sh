#!/bin/sh
# What a witness does with changed files. Sourced by roles.sh. What votes there, witness-ENGINE.sh knows, by
#   ENGINE_witness_packages   one a line
#   ENGINE_witness_membership_problem      prints why the databases don't count it; nothing when they do
#   ENGINE_witness_check_removable  refuses unless both databases do their part
#   ENGINE_witness_leave_cluster    before its service stops: the databases stop counting it
set -eu

WITNESS_FACTS=/etc/ha-cluster/witness # see tiers/database/witness.ts
WITNESS_SECONDS=90

for each in "$HERE"/witness-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

# witness_facts: the file that is here, else the one that comes, or was before this push. None on a fresh machine, as secrets come first.
witness_facts() {
    local tree
    for tree in '' "$INCOMING/files" $(cat "$INCOMING/old-trees" 2>/dev/null); do
        [ ! -e "$tree$WITNESS_FACTS" ] || { echo "$tree$WITNESS_FACTS" && return; }
    done
    echo /dev/null
}

# call_witness_hook NAME: the function gets the path of the facts.
call_witness_hook() {
    local engine
    engine=$(setting "$(witness_facts)" ENGINE)
    [ -z "$engine" ] || "${engine}_witness_$1" "$(witness_facts)"
}

witness_packages() {
    echo nftables
    call_witness_hook packages
}

witness_daemons() { setting "$(witness_facts)" SERVICE; }

# witness_reads: the files that it restarts for.
witness_reads() {
    local certificates
    echo "/etc/systemd/system/$(witness_daemons).service"
    # They go with the secrets, before the unit does without.
    certificates=$(setting "$(witness_facts)" CERTIFICATES)
    [ ! -e "$certificates" ] || echo "$certificates"
}

witness_health_problem() {
    if is_running "$(witness_daemons)"; then call_witness_hook membership_problem; else echo "$(witness_daemons) does not run"; fi
}

witness_votes() { [ -e $WITNESS_FACTS ] && [ -z "$(witness_health_problem)" ]; }

witness_pre_install() {
    if grep -qF "$(witness_reads)" "$INCOMING/changes" && witness_votes; then call_witness_hook check_removable; fi
}

witness_stop() {
    call_witness_hook leave_cluster
    systemctl stop "$(witness_daemons)"
}

witness_start() {
    keep_running_at_boot "$(witness_daemons)"
    systemctl start --no-block "$(witness_daemons)"
    wait_for $WITNESS_SECONDS witness_votes || fail "this witness has no vote: $(witness_health_problem)
$(recent_logs "$(witness_daemons)")"
    log "witness: votes"
}

witness_apply() {
    if file_owned $WITNESS_FACTS; then
        reload_unit_files
        network_apply
        # shellcheck disable=SC2046 # one word per path
        if file_changed $(witness_reads); then witness_stop; fi
        witness_start
    elif [ "$BUNDLE" = files ]; then
        # A first push is taken back.
        (witness_stop) || :
        systemctl -q disable --now "$(witness_daemons)" 2>/dev/null || :
        reload_unit_files
        network_apply
    fi
}

witness_unapplied_files() {
    local path
    file_owned $WITNESS_FACTS || return 0
    if ! wait_for 5 witness_votes; then
        witness_reads
        return
    fi
    for path in $(witness_reads); do
        ! changed_while_running "$(running_since "$(unit_property "$(witness_daemons)" MainPID)")" "$path" || echo "$path"
    done
}

witness_leave_service() {
    if witness_votes; then call_witness_hook check_removable; fi
    witness_stop
}

witness_resume_service() { systemctl start --no-block "$(witness_daemons)" || :; }
