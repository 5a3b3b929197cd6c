#!/bin/sh
# nspawn.sh ROOT NETNS HOSTNAME [ARGUMENT…]: executes systemd-nspawn to boot a server for the lab or for test/machines.
set -eu

root=$1 netns=$2 hostname=$3
shift 3

# Without it /proc/sys/net is read-only in the machine and ip_forward can't be set.
export SYSTEMD_NSPAWN_API_VFS_WRITABLE=network

# nspawn would give every image a /tmp in memory, sized for the host. Only Debian 13 has one, of half the server's memory.
export SYSTEMD_NSPAWN_TMPFS_TMP=0
if [ -L "$root/usr/lib/systemd/system/local-fs.target.wants/tmp.mount" ]; then
  set -- "--tmpfs=/tmp:mode=1777,nosuid,nodev,size=$((${LAB_MEMORY_MIB:-2048} / 2))m" "$@"
fi

exec systemd-nspawn --quiet --register=no --keep-unit --boot --directory="$root" --hostname="$hostname" \
  --network-namespace-path="/run/netns/$netns" --capability=CAP_NET_ADMIN,CAP_SYS_NICE,CAP_IPC_LOCK \
  --resolv-conf=off --timezone=off --link-journal=no "$@"
