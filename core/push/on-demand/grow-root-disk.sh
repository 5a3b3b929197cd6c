#!/bin/sh
# grow-root-disk.sh GIB: waits until the kernel sees the boot volume's new size, then grows the root partition and its
# file system while they are mounted. Safe to repeat, and works on a full disk.
set -eu
export LC_ALL=C TMPDIR=/run

fail() {
    echo "$*" >&2
    exit 1
}

device=$(readlink -f "$(findmnt -nvo SOURCE /)")
[ -e "/sys/class/block/${device##*/}" ] || fail "the root file system is on $device, which is not a disk"
entry=$(readlink -f "/sys/class/block/${device##*/}")
disk=$entry
[ ! -e "$entry/partition" ] || disk=${entry%/*}
[ ! -e "$disk/dm" ] || fail "the root file system is on $device, which is not a plain partition. Use an image without LVM or encryption"

attempts=60
until [ $(($(cat "$disk/size") / 2097152)) -ge "$1" ]; do
    attempts=$((attempts - 1))
    [ $attempts -gt 0 ] || fail "the kernel still sees the old size of /dev/${disk##*/}. Stop and start the server"
    # Unlike a virtio disk, a SCSI disk does not announce its new size.
    [ ! -e "$disk/device/rescan" ] || echo 1 >"$disk/device/rescan"
    sleep 1
done

if [ "$disk" != "$entry" ]; then
    command -v growpart >/dev/null || fail "growpart is missing. On the server, run: apt-get install cloud-guest-utils"
    # growpart exits with 1 if the partition cannot grow, because it already has or because another one follows it.
    output=$(growpart "/dev/${disk##*/}" "$(cat "$entry/partition")" 2>&1) || [ $? = 1 ] || fail "$output"
    [ $((($(cat "$disk/size") - $(cat "$entry/start") - $(cat "$entry/size")) / 2097152)) = 0 ] ||
        fail "$device is not the last partition of its disk: $output"
fi

case $(findmnt -no FSTYPE /) in
xfs) xfs_growfs / ;;
*) resize2fs "$device" ;;
esac
