#!/bin/sh
# Sets the size of the conntrack table. Runs as ExecStartPost of nftables.service and during pushes, because the
# setting exists only after the firewall is loaded.
#
# Allows one entry per 16 KiB of RAM, so a full table uses about 2% of it. The default for 1 GiB is 8192 entries.
set -eu
CONNTRACK_MAX_FILE=/proc/sys/net/netfilter/nf_conntrack_max
read -r _ memory_kib _ </proc/meminfo
# Never lower the limit: an operator may have raised it.
[ "$(cat $CONNTRACK_MAX_FILE)" -ge $((memory_kib / 16)) ] || echo $((memory_kib / 16)) >$CONNTRACK_MAX_FILE
