#!/bin/sh
# container-ports.sh open PORT|close: lets images listen on ports from 80. Other machines trust the ports below 1024, such
# as that of the HAProxy agent, so the application can use them only locally. PORT, the group's port, is exempt.
set -eu

SETTING=/proc/sys/net/ipv4/ip_unprivileged_port_start
SAVED=$RUNTIME_DIRECTORY/port-start

if [ "$1" = close ]; then
    cat "$SAVED" >$SETTING
    exec nft delete table inet ha_cluster_images
fi
nft -f - <<END
table inet ha_cluster_images
delete table inet ha_cluster_images
table inet ha_cluster_images {
    chain output {
        type filter hook output priority filter; policy accept;
        meta l4proto { tcp, udp } th sport < 1024 th sport != $2 oifname != "lo" meta skuid www-data drop
    }
}
END
cat $SETTING >"$SAVED"
[ "$(cat "$SAVED")" -le 80 ] || echo 80 >$SETTING
