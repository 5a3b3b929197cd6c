#!/bin/sh
# Answers one HTTP request with 200 if this node is synced, or with 503 and the reason. Runs as mysql or root, which can
# both log in over the socket.
#
# The first line of the body must match galera-watch.pl. The other lines are for peers, and start with the STATUS_*
# protocol tokens of galera-history.sh. They report the position, the bootstrap records and, if applicable:
#   - a bootstrap that is not yet recorded
#   - the MariaDB version that upgraded the data
#   - the stage of TLS between the nodes
#   - that enough disk space is free
#   - that the load balancers send clients to this node
#   - the status of scheduled events (for backups)
#   - that a witness is a member
#   - that no other database node precedes this one among the members
#   - after a power failure, the last view and whether this node was the writer
#
#   galera-status.sh [all]    all: standard input is the listening socket, which galera-watch.pl takes over
set -eu

HERE=${0%/*}
. "$HERE/common.sh"
. "$HERE/galera-history.sh"
LEGACY_SST_SETTINGS_FILE=/etc/mysql/ha-cluster-transfers

[ "${1-}" != all ] || exec "$HERE/galera-watch.pl" "$GALERA_SYNCED" "$GALERA_AWAIT_QUEUE_SQL"
# The timeout keeps a slow client or a hanging query from tying up a service instance.
[ "${1-}" = answer ] || exec timeout -k 1 5 "$0" answer

# Read the whole request first. Closing a socket with unread bytes resets it, which HAProxy counts as a failed check.
while read -r line; do
    case $line in *[![:cntrl:]]*) ;; *) break ;; esac
done

values=$(
    exec timeout 2 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --connect-timeout=2 --batch --skip-column-names 2>/dev/null <<SQL
SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state_comment', 'wsrep_ready', 'wsrep_cluster_status',
    'wsrep_cluster_state_uuid', 'wsrep_local_state_uuid', 'wsrep_last_committed', 'wsrep_incoming_addresses', 'wsrep_local_index')
SQL
) || values=

comment='' ready='' component='' cluster_uuid='' local_uuid='' seqno='' members='' index=''
while read -r name value; do
    case $name in
    wsrep_local_state_comment) comment=$value ;;
    wsrep_ready) ready=$value ;;
    wsrep_cluster_status) component=$value ;;
    wsrep_cluster_state_uuid) cluster_uuid=$value ;;
    wsrep_local_state_uuid) local_uuid=$value ;;
    wsrep_last_committed) seqno=$value ;;
    wsrep_incoming_addresses) members=$value ;;
    wsrep_local_index) index=$value ;;
    esac
done <<VALUES
$values
VALUES

if [ -z "$values" ]; then
    status='503 Service Unavailable' text='MariaDB does not answer'
elif [ -e /run/ha-cluster/leaving ]; then
    status='503 Service Unavailable' text='about to stop (farewell.sh)'
elif [ -e $BEHIND_MARKER ]; then
    status='503 Service Unavailable' text='not synced: stuck applying writes, and out of flow control'
elif galera_is_synced "$comment" "$ready" "$component"; then
    status='200 OK' text='synced'
else
    status='503 Service Unavailable'
    text="not synced: $comment, $component, ready $ready"
fi

mode=waiting
if [ "$component" = Primary ]; then
    mode=primary position=$cluster_uuid
else
    position=$local_uuid
    [ "$component" != non-Primary ] || mode=outvoted
fi
case $position in
*[1-9a-f]*)
    case $seqno in '' | -*) seqno=unknown ;; esac
    position=$position:$seqno
    ;;
*)
    position=$(history_position_on_disk)
    if [ -n "$values" ]; then :; elif galera_is_safe_to_bootstrap; then mode=marked; elif history_has_zero_uuid; then mode=unsure; fi
    ;;
esac
if [ $mode != primary ] && [ -e $BOOTSTRAP_ENV_FILE ]; then mode=$MODE_BOOTSTRAPPING; fi
# shellcheck disable=SC2046 # one word per bootstrap record
set -- $(history_list_bootstraps)
text="$text
$STATUS_POSITION $position, $mode
$STATUS_BOOTSTRAPS $*"
[ ! -e $BOOTSTRAP_SEQNO_FILE ] || text="$text
$STATUS_BOOTSTRAP_PENDING"
set -- "$VERSION_TABLE_PREFIX"*.frm
[ ! -e "$1" ] || text="$text
$STATUS_DATA_VERSION $(mariadb_data_version)"
# Only earlier releases write this file, and read this line.
[ ! -e $LEGACY_SST_SETTINGS_FILE ] || text="$text
$STATUS_STREAMING tls=$(setting $LEGACY_SST_SETTINGS_FILE TLS)"
# The configuration of an earlier release has no such line.
! grep -qs '^tca = ' /etc/mysql/mariadb.conf.d/60-ha-cluster.cnf || text="$text
$STATUS_PEER_TLS $(peer_tls_read_stage)"
[ -z "${IS_WRITER-}" ] || [ "$status" != '200 OK' ] || text="$text
$STATUS_ROLE writer"
if [ "$status" = '200 OK' ]; then
    events=$(timeout 1 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --batch --skip-column-names \
        --execute "SELECT CONCAT($EVENT_ID_SQL, '=', status) FROM mysql.event WHERE status <> 'SLAVESIDE_DISABLED'" 2>/dev/null | paste -s -d ,)
    [ -z "$events" ] || text="$text
$STATUS_EVENTS $events"
fi
# Only a witness has an empty entry in wsrep_incoming_addresses.
case $mode,$members, in primary*,,*) text="$text
$STATUS_WITNESS_VOTES" ;; esac
leading_witnesses=${members%%[!,]*}
[ $mode != primary ] || [ "$index" != ${#leading_witnesses} ] || text="$text
$STATUS_FIRST_MEMBER"
if { [ -z "$values" ] || [ $mode = outvoted ]; } && [ -s $GVWSTATE ]; then
    text="$text
$STATUS_VIEW $(history_last_membership_view)"
    [ ! -e $WRITER_MARKER ] || text="$text
$STATUS_LAST_WRITER"
fi
printf 'HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n' \
    "$status" $((${#text} + 1)) "$text"
