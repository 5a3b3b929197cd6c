#!/bin/sh
# The disk reserve hooks for MariaDB with Galera. Sourced by reserve.sh.
# read_only applies to open sessions too, but not to root or to replication.
set -eu

. "$HERE/galera.sh"

GALERA_RESERVE_MARKER=$RESERVE_STATE/read-only # exists if read_only was set here, and not by an operator
GALERA_MAX_WRITE_SET_BYTES=2147483647 # the default and maximum of wsrep_max_ws_size

galera_reserve_allow() {
    if [ -e "$GALERA_RESERVE_MARKER" ]; then
        echo 'SET GLOBAL read_only = OFF' | galera_sql
        rm "$GALERA_RESERVE_MARKER"
    fi
    limit_write_set_size "$@"
}

# Nothing can stop a transaction once it is replicated. Each node then stores it up to four times: in the write-set cache,
# the tables, the binary log and that log's cache.
limit_write_set_size() {
    local bytes=$GALERA_MAX_WRITE_SET_BYTES
    ! grep -qs '^wsrep_max_ws_size ' /etc/mysql/mariadb.conf.d/63-ha-cluster-settings.cnf || return 0
    # Steps of 64 MiB, so that the variable rarely changes.
    [ "$2" = 0 ] || [ "$1" -ge 10240 ] || bytes=$(($1 < 320 ? 16 << 20 : $1 / 320 << 26))
    [ "$(echo 'SELECT @@wsrep_max_ws_size' | galera_sql)" = $bytes ] || echo "SET GLOBAL wsrep_max_ws_size = $bytes" | galera_sql
}

# Setting read_only waits for running writes and for table locks, and all new writes wait behind it.
galera_reserve_refuse() {
    local is_read_only
    is_read_only=$(echo 'SELECT @@read_only + 0' | galera_sql)
    [ "$is_read_only" = 0 ] || return 0
    : >"$GALERA_RESERVE_MARKER"
    ! set_read_only 2>/dev/null || return 0
    kill_sessions CONNECTION "user <> 'root' OR command = 'Query'"
    set_read_only
}

galera_reserve_abort() {
    kill_long_queries
    galera_reserve_refuse
    sleep 0.3
    kill_long_queries
}

set_read_only() { echo 'SET SESSION lock_wait_timeout = 1; SET GLOBAL read_only = ON' | galera_sql; }

# Any long query may be writing a temporary file, except those of a dump.
kill_long_queries() { kill_sessions QUERY "command IN ('Query', 'Execute') AND time_ms > 250 AND info NOT LIKE 'SELECT /*!40001 SQL_NO_CACHE%'"; }

# kill_sessions QUERY|CONNECTION CONDITION: spares replication, state transfers and the health check. Errors are ignored,
# because a session may have ended or may be committing.
kill_sessions() {
    echo "SELECT CONCAT('KILL $1 ', id, ';') FROM information_schema.processlist
        WHERE id <> CONNECTION_ID() AND user NOT IN ('system user', 'mysql', 'event_scheduler') AND ($2)" | galera_sql |
        timeout -k 2 15 mariadb --no-defaults --socket=/run/mysqld/mysqld.sock --user=root --force 2>/dev/null || :
}
