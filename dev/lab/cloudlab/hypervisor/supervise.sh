#!/usr/bin/env bash
# supervise.sh UUID FOLDER ROOT NETNS HOSTNAME: runs one server until it powers off, independently of Nova's process.
# Environment: LAB_CGROUPS (the cgroup.procs files to join), LAB_WIRE (the command that creates the network interfaces),
# LAB_QEMU (the command that boots a QEMU server; empty for a container), LAB_MEMORY_MIB (for nspawn.sh).
set -u

uuid=$1 folder=$2 root=$3 netns=$4 hostname=$5

for procs in $LAB_CGROUPS; do
  echo $$ >"$procs" || exit 1
done

status=133
while [ "$status" = 133 ]; do # systemd-nspawn exits with 133 when the server reboots
  $LAB_WIRE "$uuid" || exit 1
  if [ -n "$LAB_QEMU" ]; then
    $LAB_QEMU "$uuid"
  else
    "${0%/*}/nspawn.sh" "$root" "$netns" "$hostname" --machine="lab-${uuid%%-*}" --uuid="$uuid" \
      --console=read-only systemd.show_status=1
  fi </dev/null
  status=$?
done

# The server shut itself down, so the next `lab.sh up` must not start it.
rm -f "$folder/on"
