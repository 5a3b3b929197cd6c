#!/bin/sh
# Makes /dev/ha-cluster-data a permanent link to the data node's disk. Names such as /dev/vdb can change at a reboot.
#
#   storage-volume.sh VOLUME_ID        an attached Cinder volume
#   storage-volume.sh DISK UUID SIZE   a dedicated host's disk in /dev/disk/by-id; see check-disk.sh
set -eu
umask 022

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

# link_disk MATCH: links the block device that these udev keys match.
link_disk() {
    printf 'SUBSYSTEM=="block", %s, SYMLINK+="ha-cluster-data"\n' "$1" >/etc/udev/rules.d/70-ha-cluster-data.rules
    udevadm control --reload
    udevadm trigger --subsystem-match=block --settle
}

is_linked_to() { [ -b /dev/ha-cluster-data ] && [ "$(readlink -f /dev/ha-cluster-data)" = "$(readlink -f "$1")" ]; }

case $1 in
/dev/*)
    ! is_linked_to "$1" || exit 0
    problem=$("$HERE/check-disk.sh" "$@")
    [ -z "$problem" ] || fail "storage.disk: $(uname -n) ${problem%%|*}, so the disk was not changed. To continue, ${problem#*|}."
    link_disk "SYMLINK==\"${1#/dev/}\""
    wait_for 60 is_linked_to "$1" || fail "storage.disk: udev does not manage the link $1. Name one that it created."
    ;;
*)
    # The disk's serial number contains the volume ID, which virtio truncates to 20 characters.
    link_disk "$(printf 'ENV{DEVTYPE}=="disk", ENV{ID_SERIAL}=="*%.20s*"' "$1")"
    wait_for 60 test -b /dev/ha-cluster-data ||
        fail "Volume $1 is attached, but no disk of this server has its ID as serial number. Reboot the server, then run pulumi up again."
    ;;
esac
