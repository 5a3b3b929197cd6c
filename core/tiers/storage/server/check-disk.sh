#!/bin/sh
# check-disk.sh DISK UUID SIZE: prints why a dedicated host's disk cannot hold the shared storage, as "CAUSE|FIX", or
# nothing if it can. Changes nothing. It also runs on hosts that have no other script yet.
#
#   UUID  that of the cluster's file system. DRBD's own metadata does not say which cluster it belongs to.
#   SIZE  the smallest acceptable size, in GiB
set -eu

disk=$1 uuid=$2 size=$3

refuse() {
    printf '%s|%s\n' "$1" "$2"
    exit 0
}

# wipefs misses the metadata of a node that was running or crashed, whose magic number is 8374026c.
has_unclean_drbd_metadata() {
    [ "$(od -An -tx1 -j $((bytes / 4096 * 4096 - 4096 + 60)) -N 4 "$disk" | tr -d ' ')" = 8374026c ]
}

[ -b "$disk" ] || refuse "has no disk $disk" "attach the disk, and find its ID with \`ls -l /dev/disk/by-id\`"
bytes=$(blockdev --getsize64 "$disk")
[ "$bytes" -ge $((size << 30)) ] ||
    refuse "has only $((bytes >> 30)) GiB on $disk" "name a larger disk, or lower \`storage.size\`"
[ "$(blockdev --getro "$disk")" = 0 ] || refuse "cannot write to $disk" "attach the disk as writable"

signatures=$(wipefs --no-act --noheadings --output TYPE,UUID "$disk")
if ! printf '%s\n' "$signatures" | grep -qE "^ext4 +$uuid\$"; then
    types=$(printf '%s\n' "$signatures" | awk 'NF && !seen[$1]++ { print $1 }' | paste -s -d ,)
    fix="name an empty disk. If you are sure that nothing on this one is needed, erase it with"
    ! has_unclean_drbd_metadata ||
        refuse "has another cluster's DRBD data on $disk" "$fix \`blkdiscard --force --zeroout $disk\`"
    [ -z "$types" ] || refuse "has data on $disk ($types)" "$fix \`wipefs --all $disk\`"
fi

# An exclusive open fails if the disk or a partition is mounted, or is part of another device.
perl -MFcntl -e 'sysopen(my $disk, $ARGV[0], O_RDONLY | O_EXCL) or exit 1' "$disk" ||
    refuse "is using $disk" "name an unused disk; \`lsblk $disk\` shows what uses this one"
