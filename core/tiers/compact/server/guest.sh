#!/bin/sh
# Creates, resizes and deletes one guest of this host. Safe to rerun.
#
#   guest.sh apply ID <script   The environment describes the guest; see diff/guest.ts. A new guest runs the script.
#   guest.sh delete ID          Deletes the guest with its data.
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/guests.sh"

ID=${2:?usage: guest.sh apply|delete ID}
DISK=$GUESTS/$ID
APP_UID=33 # www-data has the same ID on the host, which mounts storage.nfs

# incus reads further settings from its input.
incus() { command incus -q "$@" </dev/null; }

has_scripts() { [ -e "$DISK/pool/containers/$ID/rootfs/opt/ha-cluster" ]; }

delete_guest() {
    ! incus info "$ID" >/dev/null 2>&1 || incus delete --force "$ID"
    ! incus storage show "$ID" >/dev/null 2>&1 || incus storage delete "$ID"
    [ ! -e "$GUEST_SETTINGS/$ID.export" ] || systemctl -q disable --now "ha-cluster-export@$ID"
    ! mountpoint -q "$DISK" || umount "$DISK"
    rm -f "$DISK.img" "$GUEST_SETTINGS/$ID".*
    rmdir "$DISK" "$DISK.shared" 2>/dev/null || :
    load_filter
}

load_filter() { flock $GUEST_SETTINGS nft -f /etc/nftables.conf; }

# The space is allocated at once, so that no guest can take it from another.
allocate_disk() {
    (umask 077 && fallocate -l "${DISK_GIB}GiB" "$DISK.img") ||
        fail "$(uname -n) has no room for the $DISK_GIB GiB of $ID. Free some space in $GUESTS, then run pulumi up again."
}

create_guest() {
    local mac port
    mac=$(format_mac "$ADDRESS")
    port=hag$(echo "${mac#02:00:}" | tr -d :)
    "$HERE/guest-image.sh"
    {
        echo "add element bridge ha_guests ports { \"$port\" . $mac }"
        echo "add element bridge ha_guests addresses { \"$port\" . $ADDRESS${VIP:+, \"$port\" . $VIP} }"
        [ -z "${VIP-}" ] || echo "add element bridge ha_guests gateways { \"$port\" }"
    } >"$GUEST_SETTINGS/$ID.new"
    sync "$GUEST_SETTINGS/$ID.new"
    mv "$GUEST_SETTINGS/$ID.new" "$GUEST_SETTINGS/$ID.nft"
    load_filter
    allocate_disk
    mkfs.ext4 -q -i 8192 -E nodiscard,assume_storage_prezeroed=1 "$DISK.img"
    mkdir -p "$DISK"
    mount_guest_disk "$ID"
    mkdir "$DISK/pool"
    incus storage create "$ID" dir source="$DISK/pool"
    incus create ha-cluster "$ID" --no-profiles --storage "$ID" -c user.role="$ROLE" -c boot.autostart=true \
        -c security.idmap.isolated=true -c security.nesting=true -c security.guestapi=false \
        -c limits.processes=8192 -c limits.memory.swap=false -c limits.memory="${MEMORY_LIMIT}MiB" \
        --network ha-br -d "eth0,name=$INTERFACE" -d "eth0,host_name=$port" -d "eth0,hwaddr=$mac" -d "eth0,mtu=$GUEST_MTU"
    [ "$ROLE" != load-balancer ] || add_external_interface
    if [ "$ROLE" = app-server ]; then
        mkdir -p "$DISK.shared"
        incus config set "$ID" raw.idmap="both $APP_UID $APP_UID"
        incus config device add "$ID" shared disk source="$DISK.shared" path=/srv/app_shared recursive=true propagation=rslave
    fi
    reserve_space_for_root
    incus config set "$ID" user.installation="$INSTALLATION"
}

# ext4 keeps 5% for root, so that a guest with a full disk can still be repaired. Its root has another ID on the host.
reserve_space_for_root() {
    incus config get "$ID" volatile.idmap.base >"$GUEST_SETTINGS/$ID.uid"
    sync "$GUEST_SETTINGS/$ID.uid"
    mount -o "remount,resuid=$(cat "$GUEST_SETTINGS/$ID.uid")" "$DISK"
}

# In a cloud, the guest takes over a Neutron port of the host. On a dedicated host, it shares an interface.
add_external_interface() {
    if [ -n "${PORT_MAC-}" ]; then
        set -- nictype=physical parent="$(grep -lixF "$PORT_MAC" /sys/class/net/*/address | cut -d / -f 5)" mtu="${PORT_MTU:?}"
    else
        set -- nictype=macvlan hwaddr="$EXTERNAL_MAC" parent="${PARENT:-$(ip -o route get "$EXTERNAL_GATEWAY" | sed 's/.* dev \([^ ]*\).*/\1/')}"
    fi
    incus config device add "$ID" external nic name="$EXTERNAL_INTERFACE" "$@"
}

is_guest_running() { [ -n "$(list_guests "^$ID\$" status=running)" ]; }

# The daemons size themselves when they start, so a new size takes a restart. The guest has been drained.
resize_guest() {
    local device output size="$MEMORY_LIMIT $DISK_GIB"
    [ "$(incus config get "$ID" user.size)" != "$size" ] || return 0
    if is_guest_running; then
        wait_for 120 has_booted || : # a service that is still starting can cancel the shutdown
        incus stop --timeout 300 "$ID"
    fi
    allocate_disk
    device=$(findmnt -no SOURCE --mountpoint "$DISK")
    losetup --set-capacity "$device"
    output=$(resize2fs "$device" 2>&1) || fail "Cannot enlarge the file system of $ID: $output"
    incus config set "$ID" limits.memory="${MEMORY_LIMIT}MiB" limits.cpu.allowance="$CPU_WEIGHT%" user.size="$size"
}

# An unprivileged guest cannot mount NFS. The host does, and the mount propagates. It ends with the host's next boot if
# the group stops sharing, because the application still uses it now.
mount_export() {
    if [ -z "${EXPORT-}" ]; then
        [ ! -e "$GUEST_SETTINGS/$ID.export" ] || systemctl -q disable "ha-cluster-export@$ID"
        return 0
    fi
    if systemctl -q is-active "ha-cluster-export@$ID"; then
        # A guest that started after the mount would keep it.
        grep -qxF "SOURCE=${EXPORT%/}/$FOLDER" "$GUEST_SETTINGS/$ID.export" ||
            fail "storage.nfs: $(uname -n) still has the previous export mounted for $ID. First run: ha-cluster patch --reboot always"
    else
        "$HERE/create-export-folder.sh" "$EXPORT" "$FOLDER"
        echo "SOURCE=${EXPORT%/}/$FOLDER" >"$GUEST_SETTINGS/$ID.export"
        systemctl restart "ha-cluster-export@$ID" || fail "storage.nfs: cannot mount $EXPORT: $(recent_logs "ha-cluster-export@$ID")"
    fi
    systemctl -q enable "ha-cluster-export@$ID"
}

has_booted() { incus exec -T "$ID" -- systemctl -q is-active multi-user.target 2>/dev/null; }

apply_guest() {
    local found
    [ ! -e "$DISK.img" ] || mount_guest_disk "$ID" 2>/dev/null || [ -n "${REPLACES-}" ] || [ ! -d "$DISK" ] ||
        fail "Cannot mount $DISK.img on $(uname -n). Repair it with e2fsck, or run: ha-cluster replace $ID"
    found=$(incus config get "$ID" user.installation 2>/dev/null) || found=
    if [ "$found" != "$INSTALLATION" ]; then
        ! has_scripts || [ "$found" = "${REPLACES:-none}" ] ||
            fail "$(uname -n) already has a server $ID, which is not the one in the Pulumi state. It was not deleted. Use the state that created it. To lose its data instead, run on that host: $HERE/guest.sh delete $ID"
        delete_guest
        create_guest
    fi
    resize_guest
    mount_export
    is_guest_running || incus start "$ID"
    ! has_scripts || return 0
    wait_for 120 has_booted || fail "$ID did not boot. For the cause, run on $(uname -n): incus console --show-log $ID"
    run_in_guest "$ID" sh -s
    incus exec -T "$ID" -- systemctl -q is-active ssh || fail "The SSH server of $ID did not start."
}

# The script of an interrupted run may still be at work.
exec 8>"/run/ha-cluster-guest-$ID.lock"
flock 8
mkdir -p "$GUEST_SETTINGS"
install -d -m 0711 "$GUESTS"
case $1 in
apply) apply_guest ;;
delete) delete_guest ;;
*) fail "usage: guest.sh apply|delete ID" ;;
esac
