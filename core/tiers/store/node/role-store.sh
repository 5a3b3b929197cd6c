#!/bin/sh
# What the server of a store does with changed files. Sourced by roles.sh. What it is, kind-NAME.sh in a folder beside this one knows, by
#   NAME_node_problem ADDRESS  prints why the server there, this one or a peer, does not do its part; nothing when it does. The line ends
#                       with STORE_SYNCING_SUFFIX if the server only needs more time
# and, where it needs them,
#   NAME_prepare        before its units start; a fresh machine joins the others, or founds where STORE_MAY_FOUND is there
#   NAME_is_member ADDRESS  whether the server there belongs to a store that was founded; see store_founds
#   NAME_join          again and again after its units have started, until it serves
#   NAME_apply_cluster_settings        at the end of each push: what all servers share is brought to what this one was told
#   NAME_removal_blocker      prints what this server alone has, although its peers serve; ends with 2 where waiting does not help
#   NAME_has_clients    whether load balancers send it any, although it lacks something
#   NAME_is_loading_data     whether it is reading its data, from its disk or a peer, which goes on by itself
#   NAME_rejects_login        whether it answers applications' login with a no, which NAME_apply_passwords or NAME_apply_cluster_settings mends; silence is none
#   NAME_warnings          prints what will keep it from serving unless somebody acts, and after " => " what to do; for verify
#   NAME_backup_packages   prints the packages that backup-NAME.sh needs
#   NAME_hand_over     before its units stop, while all peers serve
#   NAME_is_writer      whether this server is, where one is elected; see tiers/elected
#   NAME_force_quorum       makes this server a majority by itself; see store-promote.sh
#   NAME_apply_passwords      brings STORE_SECRETS and STORE_ACCEPTED into force; "only": all others are refused from now on
set -eu

STORE_FACTS=/etc/ha-cluster/store           # see render/stores.ts
STORE_SECRETS=/etc/ha-cluster/secrets/store # CLIENT_PASSWORD, PEER_PASSWORD
# shellcheck disable=SC2034 # for the kinds
STORE_ACCEPTED=$STATE/store-accepted # OTHER_CLIENT_PASSWORDS, OTHER_PEER_PASSWORDS, while passwords are turned over
STORE_MAY_FOUND=$STATE/store-may-found
STORE_SERVED=$STATE/store-served # a push has come to its end here
STORE_SYNC_SECONDS=240 # to take all data from another
STORE_PEERS_SECONDS=35
STORE_SYNCING_SUFFIX='yet' # see NAME_node_problem; mongodb.py prints it too
STORE_SHUT=/etc/systemd/system/ha-cluster-shut.service # there while a restore keeps applications out; see backup-store.sh

. "$HERE/backup-push.sh"
. "$HERE/elected-push.sh"
for each in "$HERE"/kind-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

# store_fact KEY: of a fresh machine as the push says it that is under way. Nothing before, as secrets come first.
store_fact() {
    local tree
    for tree in '' "$INCOMING/files"; do
        if [ -e "$tree$STORE_FACTS" ]; then
            setting "$tree$STORE_FACTS" "$1"
            return
        fi
    done
}

call_store_hook() {
    local of_kind
    of_kind=$(store_fact STORE)_$1
    shift
    ! command -v "$of_kind" >/dev/null || "$of_kind" "$@"
}

store_units() { store_fact UNITS | xargs -r systemctl "$@"; }

store_packages() {
    echo "nftables $(store_fact PACKAGES)" | xargs -n 1
    backup_packages "$(call_store_hook backup_packages)"
}

store_daemons() { store_fact UNITS | xargs -n 1 | sed 's/\.service$//'; }

store_version_key() { echo "stores.$(store_fact STORE).version"; }

store_check_repositories() {
    package_sources_answer || fail "apt can't read the repository:
$(tail -n 6 "$APT_WORDS" | sed 's/^/    /')
Mend stores.$(store_fact STORE).repository or .repositoryKey, or this machine's way there$(network_knows_name_server || echo ": it has no name server, see \`nameservers\`")"
}

store_stands() {
    local peer
    for peer in $(store_fact PEERS); do
        ! call_store_hook is_member "$peer" || return 0
    done
    return 1
}

store_founds() { [ -e "$STORE_MAY_FOUND" ] && ! store_stands; }

store_needs_origin() {
    [ -e "$STORE_SERVED" ] || store_founds || wait_for $STORE_PEERS_SECONDS store_stands ||
        fail "this machine has no data, and finds no server to take them from: bring the others back.
If they are lost for good, see docs/$(store_fact STORE).md: \"Servers are lost\""
}

# store_disk_warns PATH
store_disk_warns() {
    df --output=pcent "$1" | awk -v mend="write a stores.$(store_fact STORE).flavor with a larger disk, or delete data" '
        NR == 2 && $1 + 0 >= 80 { print "its disk is " $1 " full => " mend }
    '
}

store_health_problem() { call_store_hook node_problem "$(store_fact NODE)"; }

store_serves() { [ -z "$(store_health_problem)" ]; }

# store_peers_serve: otherwise "lacking" says why not.
store_peers_serve() {
    local peer
    PEERS_LACK=$(for peer in $(store_fact PEERS); do call_store_hook node_problem "$peer" | sed "s/^/    $peer: /"; done)
    [ -z "$PEERS_LACK" ]
}

store_peers_will_serve() {
    ! store_peers_serve || return 0
    if echo "$PEERS_LACK" | grep -qv "$STORE_SYNCING_SUFFIX\$"; then return 2; fi
    return 1
}

store_time_left() { echo $((STORE_DEADLINE - $(uptime_centiseconds) / 100)); }

# One deadline for all of it: a farewell that takes 300 s is ended without a word (components/told.ts).
store_needs_peers() {
    STORE_DEADLINE=$(($(uptime_centiseconds) / 100 + STORE_SYNC_SECONDS))
    wait_for $STORE_PEERS_SECONDS store_peers_serve || wait_for "$(store_time_left)" store_peers_will_serve || fail "this server is to stop, and the others can't do without it:
$PEERS_LACK
Heal them first, with the stack file as it was: npm run verify -- --repair"
    wait_for "$(store_time_left)" store_can_be_spared || fail "this server is to stop, and the others lack what it has:
$PEERS_NEED"
}

# store_can_be_spared: otherwise "needed" says why not.
store_can_be_spared() {
    PEERS_NEED=$(call_store_hook removal_blocker) || return $?
    [ -z "$PEERS_NEED" ]
}

store_is_missed() {
    [ -e "$STORE_SERVED" ] || return 1
    store_serves || "$(store_fact STORE)_has_clients" 2>/dev/null
}

store_pre_install() {
    local package version path
    [ ! -e $STORE_SHUT ] || ! grep -qE '^removed /etc/ha-cluster/(secrets/)?backup' "$INCOMING/changes" ||
        fail "a restore keeps applications out of this server, which nothing could end without its backups: npm run restore -- --reopen"
    backup_take
    if grep -q " $SOURCES\$" "$INCOMING/changes"; then store_check_repositories; fi
    [ "$(store_fact ONE_WAY)" != yes ] || packages_of_other_versions "$INCOMING/files$VERSIONS" | while read -r package version; do
        dpkg --compare-versions "$version" gt "$(package_version "$package")" ||
            fail "this server has $package $(package_version "$package"), and no older one opens its data: write that under $(store_version_key)"
    done
    fetch_packages "$INCOMING/files$VERSIONS"
    for path in $(store_fact RESTARTS_FOR); do
        if grep -q " $path\$" "$INCOMING/changes" && store_is_missed; then
            store_needs_peers
            return
        fi
    done
}

store_stop() {
    if store_is_missed; then
        store_needs_peers
        call_store_hook hand_over
    fi
    store_units stop
}

store_apply() {
    local daemon
    reload_unit_files
    network_apply
    elected_apply
    if ! file_owned $STORE_FACTS; then
        store_units stop 2>/dev/null || :
        store_units -q disable 2>/dev/null || :
        backup_apply
        return
    fi
    list_packages
    # shellcheck disable=SC2046 # one word per path
    if packages_differ || file_changed $(store_fact RESTARTS_FOR); then store_stop; fi
    change_packages
    # From its first start on, a push that is taken back must leave it: the older one would never start again.
    [ "$(store_fact ONE_WAY)" != yes ] || rm -f "$REPLACED"
    call_store_hook prepare
    for daemon in $(store_daemons); do keep_running_at_boot "$daemon"; done
    store_units start --no-block
    store_await
    if file_changed $STORE_SECRETS || store_refuses; then call_store_hook apply_passwords; fi
    call_store_hook apply_cluster_settings
    : >"$STORE_SERVED"
    rm -f "$STORE_MAY_FOUND"
    log "$(store_fact STORE): serves"
    backup_apply
    # One that is new, in the midst of a restore. The first ones of a store have no writer to ask.
    # shellcheck disable=SC2031 # the one that is here
    ! file_owned "$BACKUP_FACTS" || "$HERE/backup.sh" follow 2>/dev/null || :
}

store_await() {
    local daemon
    ! wait_for $STORE_SYNC_SECONDS store_serves_yet || return 0
    ! store_background_task | grep . >&2 || exit "$GOES_ON"
    fail "$(store_fact STORE) does not serve: $(store_health_problem)
$(for daemon in $(store_daemons); do recent_logs "$daemon"; done)"
}

store_takes_data() { "$(store_fact STORE)_is_loading_data" 2>/dev/null; }

store_refuses() { [ -e "$STORE_SERVED" ] && "$(store_fact STORE)_rejects_login" 2>/dev/null; }

store_background_task() { ! store_takes_data || echo "this server is still taking the data. That goes on by itself; run up again."; }

# 2 when there is nothing to wait for: a daemon has ended by itself.
store_serves_yet() {
    ! store_serves || return 0
    ! store_units show -p Result | grep -qx Result=exit-code || return 2
    call_store_hook join || :
    return 1
}

store_unapplied_files() {
    local daemon path
    file_owned $STORE_FACTS || return 0
    backup_unapplied
    elected_unapplied
    for daemon in $(store_daemons); do
        if ! is_running "$daemon"; then
            echo $STORE_FACTS
            return
        fi
        for path in $(store_fact RESTARTS_FOR); do
            ! changed_while_running "$(running_since "$(unit_property "$daemon" MainPID)")" "$path" || echo "$path"
        done
    done
    if ! store_takes_data && ! wait_for 5 store_serves; then
        store_fact RESTARTS_FOR | xargs -n 1
    elif [ ! -e "$STORE_SERVED" ] || ! store_serves || store_refuses; then
        echo $STORE_FACTS # to be waited for, and not to begin again
    fi
}

# Also where it does not serve: what it has may be the only copy, and its disk may be about to go.
store_leave_service() {
    store_needs_peers
    store_stop
}

store_resume_service() { store_units start --no-block || :; }

store_step_down() {
    [ ! -e $STORE_SHUT ] && call_store_hook is_writer || return 0
    store_peers_serve || fail "this server stays the writer, as the others can't do without it:
$PEERS_LACK"
    trap store_resume_service EXIT
    trap 'exit 143' TERM
    call_store_hook hand_over
}
