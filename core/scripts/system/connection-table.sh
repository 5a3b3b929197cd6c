#!/bin/sh
# For nftables.service, ExecStartPost, and for pushes: how many connections the kernel has room for. Before the firewall is loaded there
# is no such setting.
#
# One for 16 KiB of memory: all of them take some 2 % of it. By itself a machine of 1 GiB has room for 8192.
set -eu
MAX=/proc/sys/net/netfilter/nf_conntrack_max
read -r _ kib _ </proc/meminfo
# An operator may have made it larger.
[ "$(cat $MAX)" -ge $((kib / 16)) ] || echo $((kib / 16)) >$MAX
