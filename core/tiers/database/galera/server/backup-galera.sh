#!/bin/sh
# The backup hooks for MariaDB with Galera. Sourced by backup.sh.
set -eu

. "$HERE/backup-sql.sh"
. "$HERE/galera-history.sh"

# Starts the section of a dump that galera_adapt_to_copy changes.
# Part of the backup format, so it must not change.
TRIGGERS_SECTION_MARKER='-- ha-cluster: triggers and events'

# The first line of a dump that galera-dump.pl wrote. Part of the backup format, so it must not change.
EXACT_VALUES_HEADER='-- ha-cluster: exact values'
# Exists if the last loaded dump lacks EXACT_VALUES_HEADER. Its rows are then compared in their rounded form.
ROUNDED_DUMP_MARKER=$WORK/rounded-dump
MARIADB_CLIENT_OPTIONS='--user=root --default-character-set=utf8mb4 --max-allowed-packet=1G'

# Prints the socket of the live database, or of the temporary instance that tests a restore.
galera_socket_path() { if [ -z "$IN_SCRATCH" ]; then echo /run/mysqld/mysqld.sock; else echo "$SCRATCH/socket"; fi; }

# run_mariadb_client PROGRAM ARGUMENT…: runs a MariaDB client as root.
run_mariadb_client() {
    local program="$1"
    shift
    # shellcheck disable=SC2086 # one word per option
    "$program" --no-defaults --socket="$(galera_socket_path)" $MARIADB_CLIENT_OPTIONS "$@"
}

galera_admin_query() { run_mariadb_client mariadb --connect-timeout=3 --batch --skip-column-names --execute "$1" </dev/null; }

galera_is_healthy() { "$HERE/ask.sh" http "$1" "$STATUS_PORT" / 3 >/dev/null 2>&1; }

# galera_find_writer: prints the node that the load balancers have chosen, or will choose for the next client.
galera_find_writer() {
    local address first_healthy
    first_healthy=
    for address in $(setting "$FACTS" NODES); do
        galera_is_healthy "$address" || continue
        if galera_is_writer "$address"; then echo "$address" && return; fi
        first_healthy=${first_healthy:-$address}
    done
    [ -n "$first_healthy" ] && echo "$first_healthy"
}

# A physical restore changes the cluster's UUID, and stores the previous dataset ID in a table.
galera_dataset_id() {
    galera_is_healthy "$NODE" || return 0
    if [ -e /var/lib/mysql/ha_cluster/dataset.frm ]; then
        galera_admin_query 'SELECT id FROM ha_cluster.dataset' || :
    else
        galera_admin_query "SHOW STATUS LIKE 'wsrep_cluster_state_uuid'" | cut -f 2
    fi
}

# galera_wait_for_replication: waits until this node has applied every write that any node has acknowledged.
galera_wait_for_replication() { galera_admin_query 'SET SESSION wsrep_sync_wait = 1; SELECT 1 FROM mysql.db LIMIT 1' >/dev/null; }

galera_read_event_states() {
    [ -n "$IN_SCRATCH" ] || galera_wait_for_replication || return 1
    EVENT_STATES=$([ -n "$IN_SCRATCH" ] || galera_list_event_states | grep -xE '[0-9a-f]+=(EN|DIS)ABLED' | xargs)
}

galera_prepare_dump() { galera_read_event_states && { galera_list_history_warning "$1" && galera_list_object_warnings "$1"; } >"$DUMP_WARNINGS"; }

galera_dump() {
    galera_prepare_dump "$1" || return 1
    galera_dump_objects "$1" 2>"$WORK/mariadb-dump" || galera_report_dump_failure
}

galera_report_dump_failure() {
    # Concurrent DDL drops a table (error 1146), aborts the dump's transaction (1213, 1317, 2013) or rebuilds a table (1412).
    ! grep -qwE '1146|1213|1317|2013|1412' "$WORK/mariadb-dump" || : >"$DUMP_RETRY_MARKER"
    cat "$WORK/mariadb-dump" >&2
    return 1
}

# invalid_views_query DB: prints SQL that lists the views that refer to a dropped object. Such views have no columns.
invalid_views_query() {
    echo "SELECT table_name FROM information_schema.views WHERE table_schema = '$1'
        EXCEPT SELECT table_name FROM information_schema.columns WHERE table_schema = '$1'"
}

# Dumps a database without LOCK TABLES statements or transactions over 2 GiB, neither of which Galera supports.
galera_dump_objects() {
    local database="$1" dump_rows=galera_dump_exactly broken_views name
    broken_views=$(galera_admin_query "$(invalid_views_query "$database")") || return 1
    set -- --single-transaction --skip-dump-date
    while IFS= read -r name; do [ -z "$name" ] || set -- "$@" --ignore-table="$database.$name"; done <<END
ha_cluster_drill
$broken_views
END
    if [ -e "$ROUNDED_DUMP_MARKER" ]; then dump_rows='run_mariadb_client mariadb-dump --hex-blob'; else echo "$EXACT_VALUES_HEADER"; fi
    galera_dump_database_collation "$database" && galera_dump_definers "$database" &&
        $dump_rows "$@" --routines --skip-triggers --skip-add-locks --skip-disable-keys --no-autocommit=0 "$database" </dev/null &&
        echo "$TRIGGERS_SECTION_MARKER" &&
        run_mariadb_client mariadb-dump "$@" --no-data --no-create-info --triggers --events "$database" </dev/null >"$WORK/triggers" &&
        galera_apply_event_states "$database" <"$WORK/triggers"
}

galera_dump_database_collation() {
    galera_admin_query "SELECT CONCAT('ALTER DATABASE CHARACTER SET ', default_character_set_name, ' COLLATE ', default_collation_name, ';')
        FROM information_schema.schemata WHERE schema_name = '$1'"
}

# galera_apply_event_states DB: filter that gives each dumped event its status from EVENT_STATES. A node dumps every
# event that was last changed on another node as DISABLE ON SLAVE.
galera_apply_event_states() {
    perl -MDigest::MD5=md5_hex -spe 'BEGIN { %status = $states =~ /(\w+)=(\w+)D/g }
        s{^/\*!50106 CREATE\*/ .*? EVENT `(.*?)` ON SCHEDULE .*? PRESERVE \KDISABLE ON SLAVE}{$status{md5_hex("$database.$1")} // $&}e
    ' -- -database="$1" -states="$EVENT_STATES"
}

# galera_dump_exactly ARGUMENT…: runs mariadb-dump through galera-dump.pl, with a timeout that outlasts a stalled repository.
galera_dump_exactly() {
    # shellcheck disable=SC2086 # one word per option
    "$HERE/galera-dump.pl" "$(galera_socket_path)" "$WORK/dump-socket" "$REPOSITORY_STALL_SECONDS" $MARIADB_CLIENT_OPTIONS "$@" </dev/null
}

# galera_list_history_warning DB: prints a line for DUMP_WARNINGS, if any.
galera_list_history_warning() {
    galera_admin_query "SELECT CONCAT('a dump omits the history of these system-versioned tables: ', GROUP_CONCAT(table_name SEPARATOR ', '), ' => set backup.method to physical')
        FROM information_schema.tables WHERE table_schema = '$1' AND table_type = 'SYSTEM VERSIONED' HAVING COUNT(*) > 0"
}

# galera_list_object_warnings DB: prints the lines for DUMP_WARNINGS that are about events and views.
galera_list_object_warnings() {
    galera_admin_query "
        SELECT CONCAT('these events are enabled on no reachable node, so a restore leaves them disabled: ', GROUP_CONCAT(name SEPARATOR ', '), ' => run ALTER EVENT name ENABLE, or DISABLE')
            FROM mysql.event WHERE db = '$1' AND status = 'SLAVESIDE_DISABLED' AND NOT LOCATE($EVENT_ID_SQL, '$EVENT_STATES') HAVING COUNT(*) > 0;
        SELECT CONCAT('a dump omits these invalid views: ', GROUP_CONCAT(table_name SEPARATOR ', '), ' => repair or drop them')
            FROM ($(invalid_views_query "$1")) invalid HAVING COUNT(*) > 0"
}

# galera_dump_definers DB: prints SQL that creates the managed users that are definers in DB, as locked accounts. It
# grants them access to whichever database the dump is loaded into.
galera_dump_definers() (
    definers=$(galera_admin_query "$(galera_definers_query "$1" views)") || exit 1
    for user in $definers; do
        echo "$(galera_create_user_sql "$user");"
        echo "EXECUTE IMMEDIATE CONCAT('GRANT ALL PRIVILEGES ON \`', REPLACE(DATABASE(), '_', CHAR(92, 95 USING utf8mb3)), '\`.* TO \`$user\`@\`%\`');"
    done
)

# Only the application's database has an owner account.
galera_database_owner() { [ "$1" != "$DEFAULT_DATABASE" ] || setting "$FACTS" DATABASE_USER; }

galera_list_dump_omissions() {
    galera_admin_query "SELECT table_name FROM information_schema.tables WHERE table_schema = '$DATABASE' AND engine <> 'InnoDB'" 2>/dev/null || :
}

# A filter that removes the events, which could change the live database, and that database's name from each trigger's
# name and table.
galera_adapt_to_copy() {
    perl -se 'while (<STDIN>) { print; last if $_ eq "$marker\n" }
        $_ = join "", <STDIN>;
        s{^/\*!50106 SET \@save_time_zone.*}{}ms;
        $qualifier = qr/(?:[`"]?\Q$database\E[`"]?\s*\.\s*)?/;
        s{(/\*!50003 TRIGGER\s+(?:IF\s+NOT\s+EXISTS\s+)?)$qualifier(.+?\sON\s+)$qualifier}{$1$2}gis;
        print
    ' -- -marker="$TRIGGERS_SECTION_MARKER" -database="$DATABASE"
}

# Raises max_allowed_packet, because a dumped row can be twice its original size. A session keeps the limit that it
# started with, so the client resets the global limit as soon as it connects.
galera_load_dump() {
    local header limit
    IFS= read -r header || :
    if [ "$header" = "$EXACT_VALUES_HEADER" ]; then rm -f "$ROUNDED_DUMP_MARKER"; else : >"$ROUNDED_DUMP_MARKER"; fi
    limit=$(galera_admin_query 'SELECT @@GLOBAL.max_allowed_packet; SET GLOBAL max_allowed_packet = 1073741824') || return 1
    { printf '%s\n' "$header" && if [ "$1" = "$DATABASE" ]; then cat; else galera_adapt_to_copy; fi; } |
        if grep -qs '^enforce_storage_engine ' "$GALERA_DYNAMIC_CONFIG"; then "$HERE/galera-innodb.sh"; else cat; fi |
        run_mariadb_client mariadb --binary-mode --skip-reconnect --init-command="SET GLOBAL max_allowed_packet = $limit" --skip-print-query-on-error "$1"
}

galera_checksum_tables() {
    # shellcheck disable=SC2016 # the backticks quote MariaDB identifiers
    "$HERE/galera-omit-virtual.pl" | "$HERE/table-sums.pl" "$DUMP_TRAILER" '^-- Dumping data for table `(.*)`$' '^(?:INSERT INTO .*? VALUES )?(\(.*\))[,;]$' '^(?:DELIMITER|-- )'
}

galera_has_database() { [ -n "$(galera_admin_query "SELECT 1 FROM information_schema.schemata WHERE schema_name = '$1'")" ]; }

galera_drop_database() { galera_admin_query "SET foreign_key_checks = 0; DROP DATABASE IF EXISTS \`$1\`"; }

galera_create_database() (
    galera_admin_query "CREATE DATABASE IF NOT EXISTS \`$1\` CHARACTER SET utf8mb4"
    writers=$OWNER
    [ "$1" = "$DATABASE" ] || for user in $(users_setting USERS); do
        case " $(users_setting "WRITES_$user") " in *" $DATABASE "*) writers="$writers $user" ;; esac
    done
    for user in $writers; do galera_admin_query "GRANT ALL PRIVILEGES ON $(galera_grant_target "$1") TO '$user'@'%'"; done
)

galera_start_scratch_instance() {
    chown mysql "$SCRATCH" &&
        mariadb-install-db --no-defaults --user=mysql --datadir="$SCRATCH/data" --skip-test-db --skip-name-resolve >/dev/null &&
        galera_launch_scratch_instance &&
        wait_for 60 galera_admin_query "CREATE USER '$(galera_database_owner "$DEFAULT_DATABASE")'@'%'" 2>/dev/null
}

# galera_launch_scratch_instance OPTION…: uses database.settings, which a schema may need, except those that take the
# live server's memory, run events, write outside SCRATCH or refuse its accounts, which have no passwords.
# shellcheck disable=SC2120 # physical-galera.sh passes options
galera_launch_scratch_instance() {
    local settings=/etc/mysql/mariadb.conf.d/63-ha-cluster-settings.cnf
    [ -e $settings ] || settings=/dev/null
    printf '[mysqld]\nloose_character_set_collations = ""\n' | cat - $settings >"$SCRATCH/settings.cnf" && chown mysql "$SCRATCH/settings.cnf" || return 1
    restore_launch_scratch_instance mysql /usr/sbin/mariadbd --defaults-file="$SCRATCH/settings.cnf" --datadir="$SCRATCH/data" --socket="$SCRATCH/socket" \
        --tmpdir="$SCRATCH" --innodb-tmpdir="$SCRATCH" --pid-file="$SCRATCH/pid" --skip-networking --innodb-flush-log-at-trx-commit=0 \
        --innodb-buffer-pool-size=128M --innodb-log-file-size=96M --event-scheduler=OFF --general-log=OFF --slow-query-log=OFF \
        --loose-simple-password-check=OFF --loose-cracklib-password-check=OFF "$@"
}

# galera_list_unmanaged_writers: prints manually created MariaDB accounts that could keep writing during a restore.
galera_list_unmanaged_writers() {
    galera_admin_query "SELECT DISTINCT User FROM mysql.db JOIN mysql.global_priv USING (User, Host) WHERE '$DATABASE' LIKE Db AND Host <> ''
        AND 'Y' IN (Insert_priv, Update_priv, Delete_priv) AND NOT $IS_LOCKED_SQL AND (User, Host) NOT IN (SELECT User, Host FROM $MANAGED_USERS_SQL)"
}

galera_lock_out_clients() {
    [ -n "$OWNER" ] || [ -z "$(galera_list_unmanaged_writers)" ] ||
        fail "Cannot lock out accounts that are not in the stack file: $(galera_list_unmanaged_writers | xargs) can write to $DATABASE. Add them to \`database.users\`, or lock them with ALTER USER … ACCOUNT LOCK."
    if [ -n "$OWNER" ]; then galera_admin_query "ALTER USER '$OWNER'@'%' ACCOUNT LOCK"; else galera_admin_query "CREATE ROLE IF NOT EXISTS ha_cluster_shut_$DATABASE"; fi
    galera_create_database "$DATABASE"
    sql_sync_users
}

galera_client_lockout_state() { galera_admin_query "$(galera_lockout_query "$DATABASE")" 2>/dev/null | sed 's/^0$/open/; s/^1$/shut/'; }

galera_disconnect_clients() {
    # The account lock takes effect here only once this node has caught up. A node that is not synced has no clients.
    if galera_wait_for_replication 2>/dev/null; then galera_users_end_sessions; fi
    [ -z "$OWNER" ] || ! systemctl -q is-active mariadb || wait_for 30 galera_kill_owner_sessions || fail "Cannot close the sessions of database user $OWNER on $(uname -n) within 30 s."
}

# Kills the database owner's sessions, and succeeds if none remains. Callers retry: a committing session survives KILL.
galera_kill_owner_sessions() {
    galera_admin_query "KILL USER '$OWNER'" 2>/dev/null || :
    [ "$(galera_admin_query "SELECT COUNT(*) FROM information_schema.processlist WHERE user = '$OWNER'" 2>/dev/null)" = 0 ]
}

galera_end_client_lockout() {
    galera_import_forget_rollback
    if [ -n "$OWNER" ]; then galera_admin_query "ALTER USER '$OWNER'@'%' ACCOUNT UNLOCK"; else galera_admin_query "DROP ROLE IF EXISTS ha_cluster_shut_$DATABASE"; fi
    sql_sync_users_or_warn
}
