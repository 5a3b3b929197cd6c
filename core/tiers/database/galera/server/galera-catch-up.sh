#!/bin/sh
# galera-catch-up.sh OWN_ADDRESS PEER…: takes a standby that is stuck, as behind a table lock, out of flow control and
# out of rotation until it has caught up. It stays a member, so it still votes and receives every write.
# galera-monitor.pl runs this as mysql when the node is a second behind, and to resume an interrupted run.
set -eu

HERE=${0%/*}
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
. "$HERE/galera.sh"

GALERA_SQL_USER=mysql
STUCK_SECONDS=3
DEFAULT_QUEUE_LIMIT=16 # of gcs.fc_limit
NO_QUEUE_LIMIT=100000000

# applies_queue_within SECONDS
applies_queue_within() { echo "$GALERA_AWAIT_QUEUE_SQL" | GALERA_SQL_SECONDS=$1 galera_sql >/dev/null 2>&1; }

is_any_peer_current() {
    local peer
    for peer; do ! "$HERE/ask.sh" http "$peer" $STATUS_PORT /applied 1 2>&1 | grep -qx applied || return 0; done
    return 1
}

# count_cpu_ticks THREAD_ID…: a thread that waits for a CPU counts as having used it.
count_cpu_ticks() {
    local thread
    for thread; do cat "/proc/$thread/task/$thread/stat"; done | sed 's/^.*) //' |
        awk '{ ticks += $12 + $13 } $1 == "R" { is_runnable = 1 } END { print is_runnable ? "runnable" : ticks + 0 }'
}

# An applier that works on a large transaction or an ALTER TABLE is not stuck, however long it takes.
are_appliers_stuck() {
    local threads before after
    threads=$(echo "SELECT tid FROM information_schema.processlist WHERE user = 'system user'" | galera_sql) || return 1
    # shellcheck disable=SC2086 # one argument per thread
    before=$(count_cpu_ticks $threads) && ! applies_queue_within $STUCK_SECONDS && after=$(count_cpu_ticks $threads) || return 1
    [ "$before" != runnable ] && [ "$after" != runnable ] && [ $((after - before)) -lt $STUCK_SECONDS ]
}

# is_standby_in_flow_control OWN_ADDRESS: the writer may only be waiting for a long statement of its own, and would lose
# its clients. A donor, or a node that a backup or an operator has desynced, is already out of flow control.
is_standby_in_flow_control() {
    "$HERE/ask.sh" http "$1" $STATUS_PORT / 5 2>&1 |
        awk -v writer="$STATUS_ROLE writer" '/^(synced$|not synced: Joined, Primary)/ { is_member = 1 } $0 == writer { is_writer = 1 } END { exit !is_member || is_writer }'
}

# wsrep_desync alone cannot do this, because its request waits for flow control like any write. Galera compares the
# queue with the limit only when an applier takes an entry from it, so that needs one more applier for a moment.
release_flow_control() {
    galera_set_provider_option gcs.fc_limit $NO_QUEUE_LIMIT &&
        echo 'SET @threads = @@wsrep_slave_threads; SET GLOBAL wsrep_slave_threads = @threads + 1; DO SLEEP(0.2);
            SET GLOBAL wsrep_slave_threads = @threads' | galera_sql
}

own_address=$1
shift
if [ -e $BEHIND_MARKER ]; then
    release_flow_control 2>/dev/null || :
else
    is_any_peer_current "$@" && are_appliers_stuck && is_standby_in_flow_control "$own_address" || exit 0
    : >$BEHIND_MARKER
    echo '<4>This node is stuck applying writes, so it leaves flow control and serves no clients until it has caught up'
    release_flow_control
    # Otherwise the peers would keep every write set in their caches for this node. The statement returns only when the
    # appliers reach it, and completes without its client.
    echo 'SET GLOBAL wsrep_desync = ON' | GALERA_SQL_SECONDS=1 galera_sql || :
fi

until applies_queue_within 60 && applies_queue_within 1; do sleep 1; done
echo 'SET GLOBAL wsrep_desync = OFF' | galera_sql
galera_set_provider_option gcs.fc_limit $DEFAULT_QUEUE_LIMIT
touch $BEHIND_MARKER
mv $BEHIND_MARKER $WAS_BEHIND_MARKER
echo 'This node has caught up, and takes part in flow control again'
