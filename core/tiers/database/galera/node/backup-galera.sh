#!/bin/sh
# MariaDB with Galera: what backup.sh asks of an engine. Sourced by it.
set -eu

. "$HERE/backup-sql.sh"
. "$HERE/galera-history.sh"

ACTING='-- ha-cluster: triggers and events' # not for a copy beside the database, which they may name

# as_root PROGRAM WORDS…
as_root() {
    local program socket
    program=$1 socket=/run/mysqld/mysqld.sock
    shift
    [ -z "$IN_SCRATCH" ] || socket=$SCRATCH/socket
    "$program" --no-defaults --socket="$socket" --user=root --default-character-set=utf8mb4 --max-allowed-packet=1G "$@"
}

galera_do() { as_root mariadb --connect-timeout=3 --batch --skip-column-names --execute "$1" </dev/null; }

galera_well() { "$HERE/ask.sh" http "$1" "$STATUS_PORT" / 3 >/dev/null 2>&1; }

# galera_writer: the node that the load balancers have chosen, or else the one that they will choose for the next client.
galera_writer() {
    local each first
    first=
    for each in $(setting "$FACTS" NODES); do
        galera_well "$each" || continue
        if galera_is_writer "$each"; then echo "$each" && return; fi
        first=${first:-$each}
    done
    [ -n "$first" ] && echo "$first"
}

galera_data() {
    ! galera_well "$NODE" || galera_do "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'" | cut -f 2
}

# galera_catch_up: with all that any node has acknowledged.
galera_catch_up() { galera_do 'SET SESSION wsrep_sync_wait = 1; SELECT 1 FROM mysql.db LIMIT 1' >/dev/null; }

# Galera has no LOCK TABLES, and takes no transaction of more than 2 GiB.
galera_dump() {
    [ -n "$IN_SCRATCH" ] || galera_catch_up || return 1
    galera_do "SELECT CONCAT('ALTER DATABASE CHARACTER SET ', default_character_set_name, ' COLLATE ', default_collation_name, ';')
        FROM information_schema.schemata WHERE schema_name = '$1'" && galera_definers "$1" &&
        as_root mariadb-dump --single-transaction --routines --skip-triggers --hex-blob --skip-add-locks --skip-disable-keys \
            --no-autocommit=0 --skip-dump-date --ignore-table="$1.ha_cluster_drill" "$1" </dev/null &&
        echo "$ACTING" &&
        as_root mariadb-dump --single-transaction --no-data --no-create-info --triggers --events --skip-dump-date --ignore-table="$1.ha_cluster_drill" "$1" </dev/null
}

# galera_definers DB: users of the stack file as whom something in it runs, without a way to log in; for whichever database is loaded.
galera_definers() (
    definers=$(galera_do "$(galera_definers_query "$1" views)") || exit 1
    for user in $definers; do
        echo "$(galera_user_sql "$user");"
        echo "EXECUTE IMMEDIATE CONCAT('GRANT ALL PRIVILEGES ON \`', REPLACE(DATABASE(), '_', CHAR(92, 95 USING utf8mb3)), '\`.* TO \`$user\`@\`%\`');"
    done
)

# Other databases have none.
galera_owner() { [ "$1" != "$OWN" ] || setting "$FACTS" DATABASE_USER; }

galera_omits() {
    galera_do "SELECT table_name FROM information_schema.tables WHERE table_schema = '$DATABASE' AND engine <> 'InnoDB'" 2>/dev/null || :
}

# A row is twice as long in a dump as the server may have taken it. A session keeps the limit that it has begun with.
galera_load() {
    local limit
    limit=$(galera_do 'SELECT @@GLOBAL.max_allowed_packet; SET GLOBAL max_allowed_packet = 1073741824') || return 1
    if [ "$1" = "$DATABASE" ]; then cat; else LC_ALL=C sed "/^$ACTING\$/,\$d"; fi |
        if grep -qs '^enforce_storage_engine ' "$GALERA_SETTINGS"; then "$HERE/galera-innodb.sh"; else cat; fi |
        as_root mariadb --binary-mode --skip-reconnect --init-command="SET GLOBAL max_allowed_packet = $limit" --skip-print-query-on-error "$1"
}

galera_sums() {
    # shellcheck disable=SC2016 # MariaDB's quotes
    "$HERE/table-sums.pl" "$LAST_LINE" '^-- Dumping data for table `(.*)`$' '^(?:INSERT INTO .*? VALUES )?(\(.*\))[,;]$' '^(?:DELIMITER|-- )'
}

galera_has() { [ -n "$(galera_do "SELECT 1 FROM information_schema.schemata WHERE schema_name = '$1'")" ]; }

galera_drop() { galera_do "SET foreign_key_checks = 0; DROP DATABASE IF EXISTS \`$1\`"; }

galera_make() (
    galera_do "CREATE DATABASE IF NOT EXISTS \`$1\` CHARACTER SET utf8mb4"
    writers=$OWNER
    [ "$1" = "$DATABASE" ] || for user in $(users_fact USERS); do
        case " $(users_fact "WRITES_$user") " in *" $DATABASE "*) writers="$writers $user" ;; esac
    done
    for user in $writers; do galera_do "GRANT ALL PRIVILEGES ON $(galera_all_of "$1") TO '$user'@'%'"; done
)

galera_scratch() {
    chown mysql "$SCRATCH" &&
        mariadb-install-db --no-defaults --user=mysql --datadir="$SCRATCH/data" --skip-test-db --skip-name-resolve >/dev/null &&
        restore_scratch_run mysql /usr/sbin/mariadbd --no-defaults --datadir="$SCRATCH/data" --socket="$SCRATCH/socket" --tmpdir="$SCRATCH" \
            --pid-file="$SCRATCH/pid" --skip-networking --innodb-flush-log-at-trx-commit=0 --loose-character-set-collations= &&
        wait_for 60 galera_do "CREATE USER '$(galera_owner "$OWN")'@'%'" 2>/dev/null
}

# galera_strangers: accounts that were given the database by hand, and would go on writing.
galera_strangers() {
    galera_do "SELECT DISTINCT User FROM mysql.db JOIN mysql.global_priv USING (User, Host) WHERE '$DATABASE' LIKE Db AND Host <> ''
        AND 'Y' IN (Insert_priv, Update_priv, Delete_priv) AND NOT $IS_LOCKED AND (User, Host) NOT IN (SELECT User, Host FROM $OUR_USERS)"
}

galera_shut() {
    [ -n "$OWNER" ] || [ -z "$(galera_strangers)" ] ||
        fail "$(galera_strangers | xargs) may write $DATABASE, and can't be shut out: make them \`database.users\`, or lock them by hand (ALTER USER … ACCOUNT LOCK)"
    if [ -n "$OWNER" ]; then galera_do "ALTER USER '$OWNER'@'%' ACCOUNT LOCK"; else galera_do "CREATE ROLE IF NOT EXISTS ha_cluster_shut_$DATABASE"; fi
    galera_make "$DATABASE"
    sql_users_follow
}

galera_state() { galera_do "$(galera_shut_query "$DATABASE")" 2>/dev/null | sed 's/^0$/open/; s/^1$/shut/'; }

galera_disconnect() {
    # Until then the account is open here. One that is not synced has no clients.
    if galera_catch_up 2>/dev/null; then galera_users_end_sessions; fi
    [ -z "$OWNER" ] || ! systemctl -q is-active mariadb || wait_for 30 galera_is_left || fail "sessions of $OWNER do not end on $(uname -n)"
}

# One that is committing can't be killed.
galera_is_left() {
    galera_do "KILL USER '$OWNER'" 2>/dev/null || :
    [ "$(galera_do "SELECT COUNT(*) FROM information_schema.processlist WHERE user = '$OWNER'" 2>/dev/null)" = 0 ]
}

galera_open() {
    if [ -n "$OWNER" ]; then galera_do "ALTER USER '$OWNER'@'%' ACCOUNT UNLOCK"; else galera_do "DROP ROLE IF EXISTS ha_cluster_shut_$DATABASE"; fi
    sql_users_return
}
