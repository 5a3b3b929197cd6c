#!/bin/sh
# Moves the management interface into its own network namespace, and installs the public key of `lab.sh ssh`.
# cloudlab/hypervisor/qemu.py passes the interface, its address and the key on the kernel command line.
set -eu

read_parameter() { sed -n "s/.* lab\.$1=\([^ ]*\).*/\1/p" /proc/cmdline; }

interface=$(read_parameter interface)
ip netns add lab-ssh
ip link set "$interface" netns lab-ssh up
ip -n lab-ssh address add "$(read_parameter address)" dev "$interface"
echo "ssh-ed25519 $(read_parameter key)" >/etc/ssh/lab_authorized_keys
