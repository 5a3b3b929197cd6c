#!/bin/sh
# The steps of `ha-cluster upgrade-database`, run as `backup.sh --engine postgresql upgrade STEP`. Sourced by
# backup-postgresql.sh. Every step can be repeated.
#
#   state            prints this node's flags for commands/upgrade-database/upgradeNodes.ts
#   try ADDRESS      on the new node: copies the data of the running primary, and deletes the copy
#   prepare          on the old nodes: does the work that would otherwise prolong the pause
#   stop             on the old nodes: stops Patroni until `resume`
#   serve            on the old nodes, once all have stopped: the last primary starts for the new node alone, and prints
#                    its address
#   load ADDRESS     on the new node: copies and compares the data
#   start [ADDRESS]  on the new node: makes the copy the cluster's data
#   release          on the old nodes: undoes `serve`
#   discard [writes] on the new node: undoes `start`, which needs the argument
#   resume [alone]   undoes `stop`; `alone` means that this node will have no standby
#
# Both versions share one etcd cluster, which keeps running. That preserves Patroni's settings and the witness's vote.
set -eu

. "$HERE/postgresql-copy.sh"

UPGRADE_SOURCE_UNIT=ha-cluster-upgrade-source.service
# Exists on the only old node that is known to have every commit. Patroni's own record of it is deleted by `start`.
UPGRADE_LAST_PRIMARY_MARKER=$STATE/postgresql-last-primary
UPGRADE_STARTED_MARKER=$STATE/postgresql-upgraded
UPGRADE_DISCARDED_DATA=/var/lib/postgresql/discarded

# Whether Patroni's keys in etcd describe this node's data.
upgrade_owns_cluster() { [ "$(etcd_read_key "$NODE" initialize)" = "$(pg_id)" ]; }

upgrade_print_state() {
    wait_for 15 etcd_has_quorum "$NODE" || fail "etcd has no quorum. Start the other database servers and the witness."
    echo "version $(postgresql_physical_version)"
    ! pg_is_stopped_for_upgrade || echo stopped
    [ -z "$(pg_id)" ] || { echo has-data && { upgrade_owns_cluster || echo superseded; }; }
    ! postgresql_is_healthy "$NODE" || echo healthy
    ! patroni_is "$NODE" primary || echo "writer $NODE"
    [ ! -e "$UPGRADE_LAST_PRIMARY_MARKER" ] || echo last-primary
    [ ! -e "$UPGRADE_STARTED_MARKER" ] || echo "since $(date -u -r "$UPGRADE_STARTED_MARKER" '+%F %T UTC')"
    [ ! -e "$BACKUP_SETTINGS" ] || echo backups
}

upgrade_prepare() {
    [ ! -e "$BACKUP_SETTINGS" ] || "$HERE/backup.sh" send || :
    postgresql_admin_query CHECKPOINT
}

upgrade_stop() {
    pg_keep_stopped_for_upgrade
    stop_backup_services 'ha-cluster-backup*.service'
}

# A failover may happen while the nodes stop. Patroni records the new primary in the key `sync` before it promotes.
upgrade_serve() {
    local primary hba=/run/postgresql/upgrade-hba.conf
    { pg_is_stopped_for_upgrade && upgrade_owns_cluster; } || fail "Cannot read this node's data: it is not stopped, or no longer the cluster's data."
    primary=$(etcd_read_key "$NODE" sync | tr -d '\\ ' | sed -n 's/.*"leader":"\([^"]*\)".*/\1/p')
    [ -n "$primary" ] || fail "Cannot tell which node was the primary: etcd does not answer, or synchronous_mode was turned off."
    if [ "$primary" != "$(pg_fact NAME)" ]; then
        rm -f "$UPGRADE_LAST_PRIMARY_MARKER"
        return
    fi
    : >"$UPGRADE_LAST_PRIMARY_MARKER"
    sync "$UPGRADE_LAST_PRIMARY_MARKER"
    if ! systemctl -q is-active $UPGRADE_SOURCE_UNIT; then
        # shellcheck disable=SC2016 # expanded by the inner shell
        runuser -u postgres -- sh -c 'grep -E "^\w+\s+all\s+postgres\s" "$1" >"$2"' sh "$PG_DATA/pg_hba.conf" $hba
        systemd-run -q --collect --unit $UPGRADE_SOURCE_UNIT --uid postgres -p KillMode=mixed -p KillSignal=INT -p TimeoutStopSec=180 \
            "$(pg_bin_dir)/postgres" -D "$PG_DATA" -c hba_file=$hba -c default_transaction_read_only=on -c autovacuum=off \
            -c max_logical_replication_workers=0 -c ha_cluster.paused=yes
    fi
    until [ -n "$(upgrade_pause_id "$NODE")" ]; do
        systemctl -q is-active $UPGRADE_SOURCE_UNIT || fail "Cannot start PostgreSQL for the dump:
$(recent_logs $UPGRADE_SOURCE_UNIT)"
        sleep 0.1
    done
    echo "$NODE"
}

# upgrade_pause_id ADDRESS: prints a value that lasts as long as that node runs without clients, or nothing.
upgrade_pause_id() {
    pg_value "$1" "SELECT extract(epoch FROM pg_postmaster_start_time()) WHERE current_setting('ha_cluster.paused', true) = 'yes'" || :
}

upgrade_is_copy_current() { [ -s "$STAGED_SOURCE_FILE" ] && [ "$(cat "$STAGED_SOURCE_FILE")" = "$(upgrade_pause_id "$1")" ]; }

upgrade_try() {
    local began
    began=$(uptime_centiseconds)
    rm -rf "$STAGED_RESTORE_DIR" $UPGRADE_DISCARDED_DATA
    copy_into_scratch_instance "$1"
    log "The test load took $(seconds_since "$began") s."
}

upgrade_load() {
    local pause_id
    ! upgrade_is_copy_current "$1" || return 0
    rm -rf "$STAGED_RESTORE_DIR" $UPGRADE_DISCARDED_DATA
    pause_id=$(upgrade_pause_id "$1")
    [ -n "$pause_id" ] || fail "Cannot copy the data: PostgreSQL on $1 is not paused."
    copy_into_scratch_instance "$1"
    copy_compare_checksums
    kill -INT "$(head -n 1 "$SCRATCH/data/postmaster.pid")"
    while restore_is_scratch_instance_running; do sleep 0.1; done
    # The instance runs without fsync, so only a clean shutdown leaves all data in the files.
    LC_ALL=C "$(pg_bin_dir)/pg_controldata" "$SCRATCH/data" | grep -q 'state: *shut down$' || fail "The copy did not shut down cleanly. $(cat "$WORK/short" 2>/dev/null)"
    mkdir "$STAGED_RESTORE_DIR"
    mv "$SCRATCH/data" "$STAGED_RESTORE_DIR/data"
    sync --file-system "$STAGED_RESTORE_DIR"
    echo "$pause_id" >"$STAGED_SOURCE_FILE"
}

upgrade_start() {
    if [ -z "$(pg_id)" ]; then
        upgrade_is_copy_current "${1-}" || fail "Cannot use the copy: the old primary has restarted since it was made, and may have newer data."
        : >"$UPGRADE_STARTED_MARKER"
        mv -T "$STAGED_RESTORE_DIR/data" "$PG_DATA"
        sync --file-system "$PG_DATA"
        rm -rf "$STAGED_RESTORE_DIR"
    fi
    upgrade_take_over_cluster
    upgrade_start_patroni
}

upgrade_take_over_cluster() {
    wait_for 15 etcd_has_quorum "$NODE" || fail "etcd has no quorum. Start the other database servers and the witness."
    ! upgrade_owns_cluster || return 0
    systemctl stop patroni
    with_log_lock abandon_log_chain
    pg_allow_commits_alone >/dev/null
    wait_for 30 clear_patroni_state 2>"$WORK/words" || fail "Cannot reset Patroni's state in etcd: $(backup_summarize_error <"$WORK/words")"
}

upgrade_start_patroni() {
    rm -f "$PG_UPGRADE_MARKER"
    sync "$STATE"
    systemctl start --no-block patroni
    SYSTEMCTL_SKIP_SYSV=1 systemctl -q enable patroni
    pg_start_patroni
}

upgrade_release() { ! systemctl -q is-active $UPGRADE_SOURCE_UNIT || systemctl stop $UPGRADE_SOURCE_UNIT; }

upgrade_discard() {
    [ -z "$(pg_id)" ] || [ "${1-}" = writes ] || fail "The new version has started in the meantime, and may have accepted writes. Run the command again."
    upgrade_stop
    rm -rf "$STAGED_RESTORE_DIR"
    [ -e "$PG_DATA" ] || return 0
    rm -rf $UPGRADE_DISCARDED_DATA
    mv -T "$PG_DATA" $UPGRADE_DISCARDED_DATA
    sync --file-system $UPGRADE_DISCARDED_DATA
    log "The discarded data stays in $UPGRADE_DISCARDED_DATA on $(uname -n), until that server is recreated or the upgrade is repeated."
}

upgrade_resume() {
    upgrade_release
    if [ -e "$UPGRADE_LAST_PRIMARY_MARKER" ]; then
        upgrade_take_over_cluster
    elif [ -n "$(pg_id)" ] && ! upgrade_owns_cluster; then
        fail "Cannot start this node before the last primary of the old version, because it may lack commits. Start that server."
    fi
    [ "${1-}" != alone ] || pg_allow_commits_alone >/dev/null
    upgrade_start_patroni
    pg_apply_settings >/dev/null
    rm -f "$UPGRADE_LAST_PRIMARY_MARKER"
}

postgresql_upgrade() {
    local step="$1"
    shift
    case $step in
    state) upgrade_print_state ;;
    prepare) upgrade_prepare ;;
    try | load)
        require_backup_lock
        "upgrade_$step" "$@"
        ;;
    stop | serve | start | release | discard | resume)
        take_control_of_database
        # Not the usual folder, which belongs to whoever holds the backup lock.
        WORK=$STATE/backup/upgrade-work
        mkdir -p "$WORK"
        "upgrade_$step" "$@"
        ;;
    *) fail "Unknown upgrade step: $step" ;;
    esac
}
