#!/bin/sh
# writes.sh OUTPUT SECONDS INTERVAL VIP PORT: writes numbers as an application would, each by a new connection, INTERVAL seconds apart. At its end,
# also by SIGTERM, it reads them back and takes them away. Lines of OUTPUT: "SENT_AT NUMBER MILLISECONDS", with "-" where one was not acknowledged;
# last "kept NUMBER…", unless they can't be read.
#
# In front of this text a tier has set functions, which speak to VIP and VIP_PORT and give up after PATIENCE seconds:
#   writes_begin        makes an empty place
#   writes_one NUMBER   succeeds if that was acknowledged
#   writes_kept         prints the numbers that are there
#   writes_end          takes the place away
set -eu

# shellcheck disable=SC2034 # for the tier
OUTPUT=$1 UNTIL=$(($(date +%s) + $2)) INTERVAL=$3 VIP=$4 VIP_PORT=$5 PATIENCE=10

attempt() {
    # shellcheck disable=SC2034 # likewise
    PATIENCE=2 sent=$(date +%s%3N) took=-
    if writes_one "$1" >/dev/null 2>&1; then took=$(($(date +%s%3N) - sent)); fi
    echo "$sent $1 $took" >>"$OUTPUT"
}

# A drill that is interrupted ends while there may be no writer yet.
patiently() {
    last=$(($(date +%s) + 25))
    until "$1"; do
        [ "$(date +%s)" -lt $last ] || return 1
        sleep 1
    done
}

finish() {
    trap '' TERM
    wait
    if kept=$(patiently writes_kept); then echo "kept $kept" | paste -s -d ' ' >>"$OUTPUT"; fi
    patiently writes_end
}

: >>"$OUTPUT"
writes_begin
trap finish EXIT
trap 'exit 0' TERM
number=0
while [ "$(date +%s)" -lt "$UNTIL" ]; do
    number=$((number + 1))
    attempt $number &
    sleep "$INTERVAL"
done
