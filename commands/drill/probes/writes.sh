#!/bin/sh
# writes.sh OUTPUT SECONDS INTERVAL VIP PORT: measures write availability as an application would see it.
#
# Writes a sequence number every INTERVAL seconds, each over a new connection. After SECONDS, or on SIGTERM, it reads
# the numbers back and deletes them. OUTPUT gets "SENT_AT NUMBER MILLISECONDS" for each write, with "-" as the duration
# if it was not acknowledged. The last line is "kept NUMBER...", unless the numbers cannot be read back.
#
# The tier's on-demand/writes.sh is prepended. Its functions connect to VIP:VIP_PORT and stop after TIMEOUT_SECONDS:
#   create_drill_table         creates an empty test table, or the store's equivalent
#   write_drill_record NUMBER  writes NUMBER, and succeeds if the write was acknowledged
#   list_drill_records         prints the stored numbers
#   drop_drill_table           deletes the test table
set -eu

# shellcheck disable=SC2034 # used by the tier's functions
OUTPUT=$1 END_TIME=$(($(date +%s) + $2)) INTERVAL=$3 VIP=$4 VIP_PORT=$5 TIMEOUT_SECONDS=10

measure_write() {
    # shellcheck disable=SC2034 # used by the tier's functions
    TIMEOUT_SECONDS=2 sent_at=$(date +%s%3N) duration_ms=-
    if write_drill_record "$1" >/dev/null 2>&1; then duration_ms=$(($(date +%s%3N) - sent_at)); fi
    echo "$sent_at $1 $duration_ms" >>"$OUTPUT"
}

# Retries for up to 25 s, because an interrupted drill may end before a new writer is available.
retry_during_failover() {
    deadline=$(($(date +%s) + 25))
    until "$1"; do
        [ "$(date +%s)" -lt $deadline ] || return 1
        sleep 1
    done
}

read_back_and_clean_up() {
    trap '' TERM
    wait
    if kept=$(retry_during_failover list_drill_records); then echo "kept $kept" | paste -s -d ' ' >>"$OUTPUT"; fi
    retry_during_failover drop_drill_table
}

: >>"$OUTPUT"
create_drill_table
trap read_back_and_clean_up EXIT
trap 'exit 0' TERM
number=0
while [ "$(date +%s)" -lt "$END_TIME" ]; do
    number=$((number + 1))
    measure_write $number &
    sleep "$INTERVAL"
done
