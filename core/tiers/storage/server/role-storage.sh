#!/bin/sh
# The role hooks of a storage server. Sourced by roles.sh. Pacemaker makes all failover decisions.
set -eu

STORAGE_SETTINGS=/etc/ha-cluster/storage # see ../render/files.ts
# Patterns for the XML output of crm_mon.
AVAILABLE_NODE_PATTERN='<node .* online="true" standby="false" .* maintenance="false" pending="false" unclean="false" .*shutdown="false"'
OFFLINE_NODE_PATTERN='<node .* online="false"'
BLOCKED_MOVE_PATTERN='<ban id="(cli|drbd-fence)-|fail-count="(INFINITY|1000000)"| managed="false"'

. "$HERE/backup-push.sh"
. "$HERE/drbd.sh"
. "$HERE/pacemaker.sh"

# storage_setting KEY: prints a value from the installed settings file.
storage_setting() { setting $STORAGE_SETTINGS "$1"; }

storage_has_volume() { [ -e /etc/udev/rules.d/70-ha-cluster-data.rules ]; }

storage_is_primary() { grep -qs ' ro:Primary/' /proc/drbd; }

# storage_poll SECONDS COMMAND…: like wait_for, but pauses 2 s between attempts, because cluster queries are expensive.
storage_poll() {
    local seconds="$1"
    shift
    wait_for "$seconds" run_or_pause "$@"
}

run_or_pause() { "$@" || { sleep 2 && return 1; }; }

storage_packages() {
    printf '%s\n' nftables kmod corosync sbd pacemaker pacemaker-cli-utils
    ! storage_has_volume || printf '%s\n' resource-agents psmisc e2fsprogs drbd-utils nfs-kernel-server
    backup_packages tar
}

storage_daemons() { printf '%s\n' pacemaker corosync sbd drbd nfs-server nfs-kernel-server nfs-mountd nfsdcld; }

storage_stops_all_daemons() { echo yes; }

storage_validate_config() {
    local node
    node=$(setting "$VIEW$STORAGE_SETTINGS" NODE)
    [ "$(uname -n)" = "$node" ] ||
        fail "This server's host name is $(uname -n), but DRBD and Pacemaker need $node. Run: hostnamectl set-hostname $node"
    [ -e /dev/watchdog ] || modprobe --dry-run softdog ||
        fail "This server cannot be fenced: it has no watchdog device and no softdog module. Set storage.image to an image with Debian's kernel."
    validate_with_command crm_verify crm_verify -V --xml-file "$VIEW$PACEMAKER_CIB"
    validate_with_command corosync corosync -t -c "$VIEW/etc/corosync/corosync.conf"
    validate_has_staged_file /etc/drbd.conf || return 0
    modprobe drbd || fail "This server's kernel has no DRBD module. Set storage.image to an image with Debian's kernel."
    validate_with_command drbdadm drbdadm -c "$VIEW/etc/drbd.conf" dump shared
}

storage_pre_install() {
    ! is_managed_file $STORAGE_SETTINGS || return 0
    # If this new server has rebooted since the packages were installed, the daemons run with Debian's configuration.
    pacemaker_stop
    ! storage_has_volume || systemctl stop nfs-server nfsdcld
}

storage_health_problem() {
    if ! pacemaker_has_joined; then
        echo "Pacemaker is not running or has no quorum"
    elif storage_has_volume && ! drbd_is_in_sync; then
        echo "DRBD is not in sync: $(drbd_state | grep . || echo stopped)"
    elif ! pacemaker_runs_nfs; then
        echo "NFS is not running on either data node"
    fi
}

storage_is_healthy() { [ -z "$(storage_health_problem)" ]; }

storage_apply_config() {
    reload_unit_files
    apply_network_config
    if is_managed_file $STORAGE_SETTINGS; then
        ! storage_has_volume || prepare_data_node
        pacemaker_start
        apply_cluster_config
        ! storage_has_volume || wait_until_data_node_is_ready
        rm -f "$DRBD_BOOTSTRAP_PERMIT"
        if mountpoint -q /srv/storage; then
            "$HERE/storage-export.sh"
            drbd_grow_file_system
            drbd_reserve_space
        fi
        log "storage: $(storage_health_problem | grep . || echo healthy)"
    else
        # This server's first push is being rolled back. The volume keeps its contents.
        pacemaker_stop
        SYSTEMCTL_SKIP_SYSV=1 systemctl -q disable sbd corosync pacemaker
        drbdsetup down shared 2>/dev/null || :
    fi
    apply_backup_settings
}

prepare_data_node() {
    if file_changed /etc/nfs.conf.d/ha-cluster.conf; then
        # Only Pacemaker may start NFS. NFSv4 needs neither rpcbind nor statd.
        SYSTEMCTL_SKIP_SYSV=1 systemctl -q --no-reload disable nfs-server
        systemctl -q mask --now rpcbind.socket rpcbind rpc-statd rpc-statd-notify
    fi
    [ -d /srv/storage ] || mkdir -m 0755 /srv/storage
    drbd_prepare_volume
    if file_changed /etc/drbd.conf && drbd_is_connected; then drbdadm adjust shared; fi
}

apply_cluster_config() {
    if ! cibadmin --query --xpath '//clone[@id="drbd-clone"]' >/dev/null 2>&1; then
        # The cluster is new. The file system must exist before Pacemaker gets its resources.
        ! storage_has_volume || drbdadm adjust shared
        if [ "$(uname -n)" = "$(storage_setting BOOTSTRAP_NODE)" ]; then
            drbd_create_file_system
            pacemaker_load_config
        fi
    elif file_changed "$PACEMAKER_CIB"; then
        pacemaker_load_config
    fi
    if file_changed '/etc/corosync/*'; then pacemaker_reload_corosync; fi
}

# A data node with consistent data does not wait for an offline server, which may be the next one to be repaired.
is_data_node_ready() {
    storage_is_healthy || { drbd_state | grep -qE ' (UpToDate|Consistent|Outdated)/DUnknown' && is_storage_server_offline; }
}

is_storage_server_offline() { pacemaker_has_joined && [ "$(pacemaker_count "$OFFLINE_NODE_PATTERN")" != 0 ]; }

is_data_node_ready_or_syncing() { is_data_node_ready || { drbd_is_syncing && pacemaker_has_joined && pacemaker_runs_nfs; }; }

# A resync can take hours, and the run holds the operation lock, so the push waits only for a short one. Until it ends,
# require_storage_redundancy keeps the other servers in service.
wait_until_data_node_is_ready() {
    if storage_poll 420 is_data_node_ready_or_syncing; then
        if storage_poll 60 is_data_node_ready || storage_describe_ongoing_sync | grep . || is_data_node_ready; then return 0; fi
    fi
    fail "The storage did not become healthy: $(storage_health_problem). See docs/recover-a-database.md.
$(crm_mon -1 --inactive | sed 's/^/    /')"
}

storage_describe_ongoing_sync() { ! drbd_is_syncing || echo "DRBD is still copying the data in the background. To see when it is done, run: ha-cluster status"; }

storage_unapplied_files() {
    is_managed_file $STORAGE_SETTINGS || return 0
    backup_unapplied_files
    if ! is_unit_running_and_enabled pacemaker || ! storage_is_healthy || { storage_is_primary && ! drbd_has_full_size; }; then
        echo $STORAGE_SETTINGS
    fi
}

# Prints why the other two servers cannot run the storage alone, or nothing if they can.
describe_handover_blocker() {
    storage_health_problem
    [ "$(pacemaker_count "$AVAILABLE_NODE_PATTERN")" = 3 ] ||
        echo "a storage server is offline, in standby or in maintenance"
    [ "$(pacemaker_count "$BLOCKED_MOVE_PATTERN")" = 0 ] ||
        echo "a constraint, a failed start or maintenance mode keeps NFS from moving"
}

can_hand_over_storage() { [ -z "$(describe_handover_blocker)" ]; }

require_storage_redundancy() {
    storage_poll 60 can_hand_over_storage ||
        fail "Cannot take this storage server out of service: $(describe_handover_blocker | paste -s -d ';'). For details, run: ha-cluster verify"
}

storage_leave_service() {
    ! systemctl -q is-active pacemaker || require_storage_redundancy
    pacemaker_stop
}

# Storage hosts are only ever released together, so the resources stop instead of moving.
storage_prepare_last_stop() {
    systemctl -q is-active pacemaker || return 0
    crm_attribute --name stop-all-resources --update true || :
    pacemaker_leave_for_good
}

storage_resume_service() { systemctl start --no-block pacemaker || :; }
