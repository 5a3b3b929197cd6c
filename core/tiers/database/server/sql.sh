#!/bin/sh
# The server side of `ha-cluster sql`: runs the database's own client on this node.
#
# Usage: sql.sh ENGINE DATABASE default|admin|user=NAME terminal|script [ARGUMENT…]
#
# With `script`, standard input is gzipped. sql-ENGINE.sh provides ENGINE_sql_client USER PASSWORD ARGUMENT…, which
# replaces this shell with the client. An empty USER stands for the administrator.
# shellcheck disable=SC2034 # used by the engine scripts
set -eu

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/database-users.sh"
SQL_ENGINE=$1 DATABASE=$2 ACCOUNT=$3 INPUT=$4
shift 4
# shellcheck source=/dev/null
. "$HERE"/sql-"$SQL_ENGINE".sh

APP_USER=$(setting "/etc/ha-cluster/$SQL_ENGINE" DATABASE_USER)

# Prints the account of the database's applications, or else the first user that can write to it. What the operator
# creates is then usable by them.
find_default_user() {
    local user
    [ "$DATABASE" != "$(setting "/etc/ha-cluster/$SQL_ENGINE" DATABASE)" ] || { echo "$APP_USER" && return; }
    for user in "${DATABASE}_owner" $(users_setting USERS); do
        case " $(users_setting "WRITES_$user") " in *" $DATABASE "*) echo "$user" && return ;; esac
    done
    fail "No account in the stack file can write to a database named $DATABASE. Check the name, or add --user NAME or --admin."
}

# The clients run an unfinished statement at the end of their input, such as a DELETE that has lost its WHERE. So if
# the script is cut off, the client is killed before it sees that end.
read_script_from_gzip() {
    local fifo=/run/ha-cluster-sql.$$
    mkfifo -m 600 $fifo
    exec 3<&0
    { gzip -dc <&3 || kill -KILL $$; } >$fifo 2>/dev/null &
    exec <$fifo 3<&-
    rm $fifo
}

case $ACCOUNT in
default) SQL_USER=$(find_default_user) ;;
admin) SQL_USER= ;;
*) SQL_USER=${ACCOUNT#user=} ;;
esac
case $SQL_USER in
'') PASSWORD= ;;
"$APP_USER") PASSWORD=$(setting /etc/ha-cluster/secrets/database DATABASE_PASSWORD) ;;
*)
    case " $(users_setting USERS) " in *" $SQL_USER "*) ;; *) fail "User $SQL_USER is not in \`database.users\`. Check the name, or add the user and run: pulumi up" ;; esac
    PASSWORD=$(users_password "$SQL_USER")
    ;;
esac
[ "$INPUT" = terminal ] || read_script_from_gzip
export LC_ALL=C.UTF-8
"${SQL_ENGINE}_sql_client" "$SQL_USER" "$PASSWORD" "$@"
