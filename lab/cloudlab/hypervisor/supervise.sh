#!/usr/bin/env bash
# Runs one machine until it powers off: supervise.sh UUID FOLDER ROOT NETNS HOSTNAME. Lives outside Nova.
# In the environment: LAB_CGROUPS (cgroup.procs files to join), LAB_WIRE (the command that lays the machine's cables).
set -u

uuid=$1 folder=$2 root=$3 netns=$4 hostname=$5

for procs in $LAB_CGROUPS; do
  echo $$ >"$procs" || exit 1
done

status=133
while [ "$status" = 133 ]; do # what nspawn says when the machine reboots
  $LAB_WIRE "$uuid" || exit 1
  "${0%/*}/nspawn.sh" "$root" "$netns" "$hostname" --machine="lab-${uuid%%-*}" --uuid="$uuid" \
    --console=read-only systemd.show_status=1 </dev/null
  status=$?
done

# Powered off from inside: it is not to be started by the next `lab up`.
rm -f "$folder/on"
