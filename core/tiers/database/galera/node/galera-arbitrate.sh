#!/bin/sh
# galera-arbitrate.sh OPTION…: runs garbd, for garb.service of a witness, as long as there is a database to vote with.
#
# When the last database says goodbye, garbd is a majority by itself: a cluster without data, in which whoever comes waits for a donor.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera-tls.sh"
GALERA=/etc/ha-cluster/witness
# By it garbd is the same member after a crash, for which a database that has lost both others waits.
GVWSTATE=/var/lib/garb/gvwstate.dat

is_alone() { [ "$(grep -cs ^member: $GVWSTATE)" = 1 ]; }

a_database_runs() {
    TABLE=$(history_ask_peers)
    [ -n "$(history_of_table 'mode == "primary"')" ] || { [ -s $GVWSTATE ] && [ -n "$(history_of_table 'mode == "outvoted"')" ]; }
}

# is_left_out: garbd may go on calling the last database that it saw alone, and one that starts a cluster calls nobody.
is_left_out() {
    TABLE=$(history_ask_peers)
    WRITING=$(history_of_table 'mode == "primary"')
    [ -n "$WRITING" ] && ! history_reports "${WRITING%% *}" "$STATUS_WITNESS_VOTES"
}

install -d -m 0700 -o nobody ${GVWSTATE%/*}
cd ${GVWSTATE%/*}
! is_alone || rm $GVWSTATE
[ -z "$(tls_pushed)" ] || for part in ca.pem node.pem; do tls_part $part | install -m 0400 -o nobody /dev/stdin /run/garb/$part; done
until a_database_runs; do sleep 1; done
setpriv --reuid nobody --regid nogroup --clear-groups garbd "$@" &
garbd=$!
{
    until sleep 10 && is_left_out && sleep 10 && is_left_out; do :; done
    echo "$WRITING writes, and does not count this witness: starting anew"
} &
while kill -0 $garbd 2>/dev/null && kill -0 $! 2>/dev/null && ! is_alone; do sleep 0.5; done
