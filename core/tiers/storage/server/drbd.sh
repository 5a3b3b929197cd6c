#!/bin/sh
# Initializes, inspects and grows the DRBD device of a data node. Sourced by role-storage.sh.
set -eu

DRBD_DISK=/dev/ha-cluster-data
DRBD_DEVICE=/dev/drbd0
DRBD_BOOTSTRAP_PERMIT=$STATE/storage-may-bootstrap
DRBD_RESERVED_BLOCKS=8192 # 32 MiB

# drbd_state: prints "CONNECTION LOCAL_DISK/PEER_DISK", or nothing if the device is not configured.
drbd_state() { sed -n 's/^ *0: cs:\([^ ]*\) .* ds:\([^ ]*\) .*/\1 \2/p' /proc/drbd 2>/dev/null || :; }

drbd_is_in_sync() { [ "$(drbd_state)" = 'Connected UpToDate/UpToDate' ]; }

drbd_is_syncing() { drbd_state | grep -q '^Sync'; }

drbd_is_connected() { drbd_state | grep -qE '^(Connected|Sync)'; }

# drbd_list_signatures DEVICE: prints the types of the file systems, partition tables and metadata on a device.
drbd_list_signatures() { wipefs --no-act --noheadings --output TYPE "$1"; }

# Writes DRBD metadata to an empty volume. The new disk is Inconsistent, so DRBD can only make it a sync target.
drbd_prepare_volume() {
    local signatures
    [ -z "$(drbd_state)" ] || return 0
    # The metadata is at the end of the volume, and must be moved if the volume grew while DRBD was stopped.
    drbdadm check-resize shared >/dev/null 2>&1 </dev/null || :
    signatures=$(drbd_list_signatures $DRBD_DISK)
    case $signatures in *drbd*) return 0 ;; esac
    # wipefs does not recognize the metadata of a node that crashed, but drbdadm does.
    ! drbdadm get-gi shared >/dev/null 2>&1 </dev/null || return 0
    [ -z "$signatures" ] ||
        fail "The volume $DRBD_DISK contains data ($signatures) but no DRBD metadata, so it was not formatted. This can happen if the server was replaced before a change of storage.size had finished.
If \`ha-cluster status\` shows the other data node as UpToDate, or you do not need this data, run \`wipefs --all $DRBD_DISK\` on this server, then run pulumi up again."
    drbdadm -- --force create-md shared >&2 </dev/null
    log "drbd: initialized the empty volume"
}

# Creates the shared file system if this is the first deployment and both volumes are empty.
drbd_create_file_system() {
    local signatures uuid
    [ -e "$DRBD_BOOTSTRAP_PERMIT" ] || return 0
    storage_poll 180 drbd_is_connected || fail "DRBD did not connect to the other data node within 180 s (state: $(drbd_state)). Check that server's errors, then run pulumi up again."
    # Two empty volumes need no initial sync.
    [ "$(drbd_state)" != 'Connected Inconsistent/Inconsistent' ] || drbdadm new-current-uuid --clear-bitmap shared/0
    drbdadm primary shared
    signatures=$(drbd_list_signatures $DRBD_DEVICE)
    if [ -z "$signatures" ]; then
        uuid=$(storage_setting UUID)
        mkfs.ext4 -q -m 0 -E nodiscard -U "${uuid:-random}" $DRBD_DEVICE
        drbd_reserve_space
        log "drbd: created the file system"
    fi
    udevadm settle
    drbdadm secondary shared
}

# Reserves space for root, so that nfsdcld can record the clients that hold locks even if they have filled the volume.
drbd_reserve_space() {
    tune2fs -l $DRBD_DEVICE | grep -q "^Reserved block count: *$DRBD_RESERVED_BLOCKS\$" ||
        tune2fs -r $DRBD_RESERVED_BLOCKS $DRBD_DEVICE >&2 ||
        log "drbd: could not reserve space for NFS, so a failover on a full volume may lose locks"
}

# Whether the device has the configured size. Allows 1 GiB (2097152 sectors) for DRBD's metadata.
drbd_has_full_size() { [ "$(cat /sys/block/drbd0/size)" -gt $((($(storage_setting SIZE) - 1) * 2097152)) ]; }

drbd_try_resize() { drbd_has_full_size || { drbdadm -- --assume-clean resize shared && drbd_has_full_size; }; }

# Grows the device and the mounted file system to the size of the volumes. Runs on the primary.
drbd_grow_file_system() {
    if ! storage_poll 120 drbd_try_resize; then
        ! drbd_is_syncing || fail "Cannot grow the DRBD device during a resync. Wait until \`ha-cluster status\` shows both data nodes as UpToDate, then run pulumi up again."
        fail "Cannot grow the DRBD device. On dedicated hosts, enlarge both disks first. If a data node's kernel still reports the old size, reboot the storage servers with \`ha-cluster patch --reboot always\`, then run pulumi up again."
    fi
    resize2fs $DRBD_DEVICE >&2
}
