#!/bin/sh
# Prints why a dedicated host cannot be a storage server, as lines "CAUSE|FIX". Changes nothing: opening the watchdog
# device would arm it.
set -eu

modprobe --dry-run --quiet drbd ||
    echo "has no DRBD kernel module|use a virtual or physical machine with Debian's kernel, not a container"
[ -e /dev/watchdog ] || modprobe --dry-run --quiet softdog ||
    echo "cannot be fenced, because it has neither a watchdog device nor the softdog module|add a watchdog device, or install Debian's kernel"
! grep -qsx active /sys/class/watchdog/watchdog0/state ||
    echo "already uses its watchdog, which SBD needs for fencing|unset RuntimeWatchdogSec in /etc/systemd/system.conf, or remove the watchdog package, and reboot"
