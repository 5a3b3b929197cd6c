#!/bin/sh
# The physical backup hooks for MariaDB with Galera, which use mariadb-backup; see backup-physical.sh.
# Sourced by backup-sql.sh.
set -eu

WRITER_BACKUP_LOCK=/run/ha-cluster-writer-backup
EVENT_STATES_FILE=ha-cluster-events # the output of galera_list_event_states. Part of the backup format

# run_mariadb_backup ARGUMENT…: hides the progress messages. mariadb-backup needs a file descriptor for every table.
run_mariadb_backup() {
    prlimit --nofile="$(prlimit --nofile --noheadings --raw --output HARD)" mariadb-backup --no-defaults "$@" 2>"$WORK/mariadb-backup" </dev/null && return
    { grep -iwE 'error|failed|fatal' "$WORK/mariadb-backup" || tail -n 3 "$WORK/mariadb-backup"; } >&2
    return 1
}

# galera_list_event_states: prints "EVENT_ID=STATUS" for each scheduled event. Only the node on which an event was last
# changed has its real status. On all other nodes, the status is SLAVESIDE_DISABLED.
galera_list_event_states() {
    local address
    for address in $NODES; do galera_peer_status_value "$address" "$STATUS_EVENTS"; done | tr , '\n'
}

galera_physical_databases() {
    galera_admin_query "SHOW DATABASES WHERE \`Database\` NOT RLIKE '^(mysql|sys|(information|performance)_schema|ha_cluster|#.*)\$'"
}

galera_physical_version() { mariadb_server_version; }

# galera_keep_clients_if_writer: mariadb-backup desyncs its node while it blocks commits. The writer takes backups only if
# no other node can serve, so galera-watch.pl keeps it in service for as long as the calling shell holds this lock.
galera_keep_clients_if_writer() { ! is_writer || { exec 5>$WRITER_BACKUP_LOCK && chmod 644 $WRITER_BACKUP_LOCK && flock -w 5 5; }; }

galera_physical_stream() (
    cd "$WORK" && galera_keep_clients_if_writer && galera_wait_for_replication && galera_list_event_states >$EVENT_STATES_FILE && mbstream --create $EVENT_STATES_FILE &&
        run_mariadb_backup --backup --stream=xbstream --socket=/run/mysqld/mysqld.sock --user=root --target-dir="$WORK" --tmpdir="$WORK"
)

galera_physical_unpack() { mbstream --extract --directory "$SCRATCH/data"; }

# read_backup_metadata NAME: prints a metadata file of mariadb-backup, whose prefix depends on the MariaDB version.
read_backup_metadata() { cat "$SCRATCH/data/xtrabackup_$1" 2>/dev/null || cat "$SCRATCH/data/mariadb_backup_$1"; }

galera_physical_prepare() {
    physical_require_version "$(read_backup_metadata info | sed -n 's/^server_version = \([0-9]*\.[0-9]*\).*/\1/p')"
    run_mariadb_backup --prepare --target-dir="$SCRATCH/data"
}

galera_physical_start() {
    chown -R mysql: "$SCRATCH" && galera_launch_scratch_instance --max-allowed-packet=1G --innodb-buffer-pool-load-at-startup=0 || return 1
    until galera_admin_query 'DO 1' 2>/dev/null; do
        restore_is_scratch_instance_running || fail "$(recent_logs "$SCRATCH_UNIT" | grep ERROR || echo 'MariaDB exited during startup')"
        sleep 0.1
    done
    sed -nE "s/^([0-9a-f]+)=(ENABLED|DISABLED)\$/UPDATE mysql.event SET status = '\2', created = created WHERE $EVENT_ID_SQL = '\1';/p" \
        "$SCRATCH/data/$EVENT_STATES_FILE" | galera_replay_sql || return 1
    # shellcheck disable=SC2046 # splits into the log file number and the offset
    [ -z "$1" ] || galera_replay_logs_from "$1" $(read_backup_metadata binlog_info | cut -f 1,2 | sed 's/.*\.0*//')
}

# Also invalidates the applications' passwords, because a backup taken during a password rotation has two valid passwords.
galera_physical_adopt() {
    local account database
    account="'$(galera_database_owner "$DEFAULT_DATABASE")'@'%'"
    galera_admin_query "SELECT CONCAT('ALTER USER ', QUOTE(User),
        IF(User RLIKE '_owner\$', ' IDENTIFIED VIA mysql_native_password USING ''invalid''', ''), ' ACCOUNT LOCK;') FROM $MANAGED_USERS_SQL" >"$WORK/lockout" || return 1
    for database in $(users_setting DATABASES); do echo "CREATE ROLE IF NOT EXISTS ha_cluster_shut_$database;"; done >>"$WORK/lockout"
    galera_admin_query "$(cat "$WORK/lockout")
        CREATE USER IF NOT EXISTS $account;
        ALTER USER $account IDENTIFIED VIA mysql_native_password USING 'invalid' ACCOUNT LOCK;
        CREATE DATABASE IF NOT EXISTS ha_cluster;
        CREATE OR REPLACE TABLE ha_cluster.dataset (id VARCHAR(64) PRIMARY KEY) SELECT '$1' AS id;
        SHUTDOWN"
}

# Nodes leave one at a time, in the order of NODES, so that the remaining members keep their quorum.
galera_physical_stop() {
    local address
    for address in $NODES; do
        [ "$address" != "$NODE" ] || break
        wait_for 60 has_left_galera "$address" || :
    done
    systemctl stop galera-boot.service
    stop_mariadb
}

has_left_galera() { [ "$("$HERE/ask.sh" tcp "$1" "$GALERA_PORT" 2)" != open ]; }

# Keeps the version files of Debian's package. Deletes grastate.dat first, so that partly deleted data is never used.
galera_physical_erase() {
    mariadb_is_stopped || fail "Cannot delete the data on $(uname -n): MariaDB was started during the restore."
    rm -f "$GRASTATE" "$DATA_COMPLETE_MARKER" "$RECOVERED_POSITION_FILE"
    find "$MARIADB_DATA_DIR/" -mindepth 1 ! -name 'debian-*.flag' ! -name '*_upgrade_info' -delete
}

# The new cluster UUID keeps a node with the previous data from joining by an incremental state transfer.
galera_physical_bootstrap() {
    local events
    find "$1" -maxdepth 1 -type f \( -name 'xtrabackup_*' -o -name 'mariadb_backup_*' -o -name backup-my.cnf -o -name $EVENT_STATES_FILE \) -delete
    mv "$1"/* "$MARIADB_DATA_DIR/"
    printf 'version: 2.1\nuuid: %s\nseqno: 0\nsafe_to_bootstrap: 1\n' "$(cat /proc/sys/kernel/random/uuid)" >"$GRASTATE"
    chown mysql: "$GRASTATE"
    timeout "$SYNC_STALL_SECONDS" galera_new_cluster || fail "MariaDB failed to start with the restored data:
$(recent_logs mariadb)"
    wait_until_serving
    create_or_update_app_account
    sql_sync_all_users_or_warn
    events=$(galera_admin_query "SELECT CONCAT(db, '.', name) FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'" | paste -s -d ' ')
    [ -z "$events" ] || log "WARNING: these events were enabled on no reachable node at the time of the backup: $events. To enable one, run: ALTER EVENT … ENABLE"
}

# Waits without a time limit for as long as the node makes progress.
wait_until_serving() {
    JOIN_DEADLINE_SECONDS=9999999 wait_for_sync 0
    wait_for 30 is_status_service_ok || fail "MariaDB is not synced on $(uname -n): $GALERA_STATUS_RESPONSE"
}

# A state transfer copies the status of scheduled events, which must stay enabled on only one node.
galera_physical_join() {
    systemctl start --no-block mariadb
    wait_until_serving
    run_mariadb_client mariadb --batch --raw --skip-column-names <<'SQL' | galera_replay_sql
SELECT CONCAT('SET wsrep_on = OFF, sql_log_bin = OFF; ALTER DEFINER = ', QUOTE(REGEXP_REPLACE(definer, '@[^@]*$', '')), '@', QUOTE(SUBSTRING_INDEX(definer, '@', -1)),
    ' EVENT `', REPLACE(db, '`', '``'), '`.`', REPLACE(name, '`', '``'), '` DISABLE ON SLAVE;') FROM mysql.event WHERE status = 'ENABLED'
SQL
}

galera_physical_open() { galera_end_client_lockout; }
