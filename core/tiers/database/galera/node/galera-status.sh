#!/bin/sh
# Answers one request over HTTP: 200 when this MariaDB node is synced, else 503 and the reason. More lines say what data it has, for the
# other nodes: "has UUID:SEQNO, MODE", "founded at 0 SEQNO_TIME…" and, after a power cut, "view FOUNDED NUMBER NODE MEMBER…" and "wrote
# last"; "witness votes" where one does; "upgraded to VERSION"; "streams with tls=STEP" where mariadb-backup is to give its data;
# see galera-history.sh. "room is left" is for galera-room.sh. "role writer" means that the load balancers send clients to this node.
# As user mysql or root: both log in over the socket.
#
#   galera-status.sh [all]    all: standard input is the listening socket, and galera-watch.pl takes it
set -eu

HERE=${0%/*}
. "$HERE/common.sh"
. "$HERE/galera-history.sh"

ENOUGH_MIB=512

[ "${1-}" != all ] || exec "$HERE/galera-watch.pl" "$GALERA_SYNCED"
# Nobody may hold a service instance by asking slowly or by letting a question hang.
[ "${1-}" = answer ] || exec timeout -k 1 5 "$0" answer

# The whole request first: closing a socket with unread bytes resets it, and haproxy takes that for a dead server.
while read -r line; do
    case $line in *[![:cntrl:]]*) ;; *) break ;; esac
done

values=$(
    exec timeout 2 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --connect-timeout=2 --batch --skip-column-names 2>/dev/null <<SQL
SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_local_state_comment', 'wsrep_ready', 'wsrep_cluster_status',
    'wsrep_cluster_state_uuid', 'wsrep_local_state_uuid', 'wsrep_last_committed', 'wsrep_incoming_addresses')
SQL
) || values=

comment='' ready='' component='' cluster_uuid='' local_uuid='' seqno='' members=''
while read -r name value; do
    case $name in
    wsrep_local_state_comment) comment=$value ;;
    wsrep_ready) ready=$value ;;
    wsrep_cluster_status) component=$value ;;
    wsrep_cluster_state_uuid) cluster_uuid=$value ;;
    wsrep_local_state_uuid) local_uuid=$value ;;
    wsrep_last_committed) seqno=$value ;;
    wsrep_incoming_addresses) members=$value ;;
    esac
done <<VALUES
$values
VALUES

if [ -z "$values" ]; then
    status='503 Service Unavailable' text='MariaDB does not answer'
elif [ -e /run/ha-cluster/leaving ]; then
    status='503 Service Unavailable' text='about to stop (farewell.sh)'
elif [ -e $ASIDE ]; then
    status='503 Service Unavailable' text='its disk is full: make room for /var/lib/mysql'
elif galera_is_synced "$comment" "$ready" "$component"; then
    status='200 OK' text='synced'
else
    status='503 Service Unavailable'
    text="not synced: $comment, $component, ready $ready"
fi

mode=waiting
if [ "$component" = Primary ]; then
    mode=primary has=$cluster_uuid
else
    has=$local_uuid
    [ "$component" != non-Primary ] || mode=outvoted
fi
case $has in
*[1-9a-f]*)
    case $seqno in '' | -*) seqno=unknown ;; esac
    has=$has:$seqno
    ;;
*)
    has=$(history_position_on_disk)
    if [ -n "$values" ]; then :; elif history_marked; then mode=marked; elif history_no_uuid; then mode=unsure; fi
    ;;
esac
if [ $mode != primary ] && [ -e $FOUNDS ]; then mode=founding; fi
# shellcheck disable=SC2046 # one word per founding
set -- $(history_foundings)
text="$text
$STATUS_POSITION $has, $mode
$STATUS_BOOTSTRAPS $*"
[ ! -e $FOUNDED_AT ] || text="$text
$STATUS_BOOTSTRAP_PENDING"
set -- "$UPGRADED"*.frm
[ ! -e "$1" ] || text="$text
$STATUS_DATA_VERSION $(history_data_version)"
above=$(galera_transfers ABOVE)
if [ -n "$above" ] && [ $mode = primary ]; then
    # What takes longer to count is large.
    size=$(timeout 1 du -sm --apparent-size --exclude 'galera.cache' --exclude 'ib_logfile*' --exclude 'ha-cluster-log.*' /var/lib/mysql/ 2>/dev/null | cut -f 1)
    [ "${size:-$above}" -lt "$above" ] || text="$text
$STATUS_STREAMING tls=$(galera_transfers TLS)"
fi
[ $mode != primary ] || [ "$(galera_room)" -lt $ENOUGH_MIB ] || text="$text
$STATUS_HAS_DISK_SPACE"
[ -z "${IS_WRITER-}" ] || [ "$status" != '200 OK' ] || text="$text
$STATUS_ROLE writer"
# It alone has no address for clients.
case $mode,$members, in primary*,,*) text="$text
$STATUS_WITNESS_VOTES" ;; esac
if { [ -z "$values" ] || [ $mode = outvoted ]; } && [ -s $GVWSTATE ]; then
    text="$text
$STATUS_VIEW $(history_last_view)"
    [ ! -e $WRITES ] || text="$text
$STATUS_LAST_WRITER"
fi
printf 'HTTP/1.1 %s\r\nContent-Type: text/plain\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s\n' \
    "$status" $((${#text} + 1)) "$text"
