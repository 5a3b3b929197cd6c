#!/bin/sh
# The role hooks of a database server. Most delegate to the engine's engine-NAME.sh. Sourced by roles.sh.
set -eu

# shellcheck disable=SC2034 # used by the engine scripts
DATABASE_SECRET=/etc/ha-cluster/secrets/database # the application's password, as DATABASE_PASSWORD=…
RESERVE_UNIT=/etc/systemd/system/ha-cluster-reserve.service

. "$HERE/backup-push.sh"
. "$HERE/database-users.sh"
for each in "$HERE"/engine-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

# detect_database_engine: prints the engine whose settings file (/etc/ha-cluster/NAME) exists. It searches the incoming
# files, then the installed files, then the files from before this push. Prints nothing on a new server.
detect_database_engine() {
    local tree each
    for tree in "$INCOMING/files" '' $(cat "$INCOMING/old-trees" 2>/dev/null); do
        for each in "$HERE"/engine-*.sh; do
            each=${each##*/engine-} && each=${each%.sh}
            [ ! -e "$tree/etc/ha-cluster/$each" ] || {
                echo "$each"
                return
            }
        done
    done
}

# call_engine_hook NAME: calls the database engine's hook. Does nothing on a new server whose engine is not yet known.
call_engine_hook() {
    local engine
    engine=$(detect_database_engine)
    [ -z "$engine" ] || "${engine}_$1"
}

# call_peer_tls NAME [ARGUMENT]: calls a function of database-peer-tls.sh for this server.
call_peer_tls() {
    local engine
    engine=$(detect_database_engine)
    [ -z "$engine" ] || "peer_tls_$1" "$engine" "/etc/ha-cluster/$engine" "${2-}"
}

database_packages() {
    echo nftables
    call_engine_hook packages
    backup_packages perl
}

database_daemons() { call_engine_hook daemons; }

database_validate_config() { call_engine_hook validate_config; }

# print_engine_mismatch: prints an error if this server was deployed with a different engine than these scripts.
print_engine_mismatch() {
    local each
    [ -s "$STATE/owned/files" ] || return 0
    for each in "$HERE"/engine-*.sh; do
        each=${each##*/engine-}
        ! is_managed_file "/etc/ha-cluster/${each%.sh}" || return 0
    done
    echo "This server holds the data of a different database engine. Restore the previous value of \`database.engine\`."
}

database_pre_install() {
    [ -z "$(print_engine_mismatch)" ] || fail "$(print_engine_mismatch)"
    call_engine_hook pre_install
    call_peer_tls choose_first_stage
    backup_validate_settings
}

database_apply_config() {
    reload_unit_files
    apply_network_config
    update_running_unit "${RESERVE_UNIT##*/}"
    call_engine_hook apply_config
    apply_database_users "$(detect_database_engine)"
    [ -n "$ROLLING_BACK" ] || call_engine_hook prepare_databases
    apply_backup_log_timer "$(detect_database_engine)"
    apply_backup_settings
}

database_unapplied_files() {
    call_engine_hook unapplied_files
    ! is_managed_file $RESERVE_UNIT || is_unit_running_and_enabled "${RESERVE_UNIT##*/}" || echo $RESERVE_UNIT
    # Package updates skip the database users: after an interrupted deployment, this node's user list may be outdated.
    [ "$BUNDLE" != files ] || [ -z "$(users_lacks "$(detect_database_engine)")" ] || echo "$USERS_SETTINGS"
    backup_unapplied_files
}

# Prints why this database server is unhealthy. upgrade.sh also runs this check to test new scripts before installing
# them.
database_health_problem() {
    print_engine_mismatch
    call_engine_hook health_problem
}

database_leave_service() { call_engine_hook leave_service; }

database_pending_restart() { call_engine_hook pending_restart; }

database_required_restart() { call_peer_tls required_restart "${1-}"; }

database_prepare_restart() { call_peer_tls advance; }

database_step_down() { call_engine_hook step_down; }

database_stops_all_daemons() { echo yes; }

database_resume_service() { call_engine_hook resume_service; }

database_describe_ongoing_sync() { call_engine_hook describe_ongoing_sync; }
