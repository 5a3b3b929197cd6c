#!/bin/sh
# The storage test writes of `ha-cluster drill`, for an application server. Prepended to
# commands/drill/probes/writes.sh. The writes have no time limit: like an application, they wait for the failover.

# Fails if the group's export is not mounted, so that the drill never measures the local disk.
create_drill_table() {
    DRILL_FILE=$(findmnt --noheadings --list --types nfs,nfs4 --output SOURCE,TARGET |
        awk -v source="^$VIP:/srv/storage/shared/[^/]+\$" '$1 ~ source { print $2 "/ha_cluster_drill"; exit }')
    : >"${DRILL_FILE:?the shared storage is not mounted}"
}

# Each number has its own page of the file, so that a later write cannot resend a lost one.
write_drill_record() { echo "$1" | dd of="$DRILL_FILE" bs=4096 seek="$1" conv=nocreat,notrunc,sync,fsync status=none; }

# Direct I/O reads from the NFS server instead of this server's cache.
list_drill_records() { dd if="$DRILL_FILE" of="$OUTPUT.read" bs=1M iflag=direct status=none && tr -d '\000' <"$OUTPUT.read"; }

drop_drill_table() { rm -f "$DRILL_FILE"; }
