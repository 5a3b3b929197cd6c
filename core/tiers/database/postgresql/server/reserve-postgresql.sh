#!/bin/sh
# The disk reserve hooks for PostgreSQL. Sourced by reserve.sh.
#
# PostgreSQL's read-only mode is only a default, which some drivers override with BEGIN READ WRITE. Such sessions are
# terminated when space keeps shrinking, and a role that persists is refused new connections.
set -eu

. "$HERE/postgresql-ask.sh"

PG_RESERVE_SETTING="default_transaction_read_only = 'yes'" # not "on", to tell it from an operator's setting
# These make a checkpoint delete the WAL that no standby or backup needs. The odd values tell them from an operator's.
PG_RESERVE_WAL_SETTINGS="wal_recycle = 'no'
wal_keep_size = '65MB'
max_wal_size = '97MB'"
PG_RESERVE_VACUUM=ha-cluster-reserve-vacuum # the application_name of that session
PG_RESERVE_HBA_COMMENT='# disk reserve'
PG_RESERVE_SINCE=$RESERVE_STATE/refusing # created when writes were first refused
PG_RESERVE_WRITERS=$RESERVE_STATE/writers # the roles that were caught overriding the default

run_reserve_sql() { PGOPTIONS='-c default_transaction_read_only=off -c synchronous_commit=local' pg_sql "$(pg_fact NODE)" "${1:-10}"; }

postgresql_reserve_allow() {
    local resets
    rm -f "$PG_RESERVE_WRITERS" "$PG_RESERVE_SINCE"
    if grep -qs "$PG_RESERVE_HBA_COMMENT\$" "$PG_DATA/pg_hba.conf"; then
        sed -i "/$PG_RESERVE_HBA_COMMENT\$/d" "$PG_DATA/pg_hba.conf"
        echo 'SELECT pg_reload_conf()' | run_reserve_sql >/dev/null
    fi
    resets=$(grep -sxF -e "$PG_RESERVE_SETTING" -e "$PG_RESERVE_WAL_SETTINGS" "$PG_DATA/postgresql.auto.conf" | sed 's/\(.*\) = .*/ALTER SYSTEM RESET \1;/')
    [ -z "$resets" ] || echo "$resets SELECT pg_reload_conf()" | run_reserve_sql >/dev/null
}

# The superuser is exempt, because operators delete data as that role, and pg_rewind asks for a writable server.
set_read_only_default() {
    run_reserve_sql >/dev/null <<SQL
SELECT \$\$ALTER SYSTEM SET $PG_RESERVE_SETTING\$\$, 'SELECT pg_reload_conf()'
    WHERE NOT EXISTS (SELECT FROM pg_file_settings WHERE name = 'default_transaction_read_only' AND setting IN ('yes', 'on')) \\gexec
SELECT 'ALTER ROLE postgres SET default_transaction_read_only = off' FROM pg_roles
    WHERE rolname = 'postgres' AND NOT pg_is_in_recovery() AND 'default_transaction_read_only=off' <> ALL (coalesce(rolconfig, '{}')) \\gexec
SQL
}

# A statement that was rolled back leaves its rows and its WAL behind. Removing them needs some space itself.
postgresql_reserve_refuse() {
    set_read_only_default
    [ -e "$PG_RESERVE_SINCE" ] || : >"$PG_RESERVE_SINCE"
    [ "$1" -ge 32 ] && [ -z "$(find "$RESERVE_STATE" -name checkpoint -newermt '-10 seconds')" ] || return 0
    touch "$RESERVE_STATE/checkpoint"
    delete_spare_wal
    if [ "$1" -ge $(($2 / 2)) ] && may_primary_clean_up; then
        use_up_recycled_wal
        (flock -n 8 && vacuum_dead_rows $(($1 / 4))) 8>"$RESERVE_STATE/vacuum" &
    fi
}

# Only a checkpoint deletes WAL, and an idle server skips them. A standby that is away has no slot, so only
# wal_keep_size keeps what it needs from the primary.
delete_spare_wal() {
    local setting settings="$PG_RESERVE_WAL_SETTINGS"
    patroni_is "$(pg_fact NODE)" replica || may_primary_clean_up || settings=$(echo "$settings" | grep -v ^wal_keep_size)
    {
        echo "$settings" | while read -r setting; do
            grep -qs "^${setting%% *} " "$PG_DATA/postgresql.auto.conf" || echo "ALTER SYSTEM SET $setting; SELECT pg_reload_conf();"
        done
        echo CHECKPOINT
    } | run_reserve_sql 1 >/dev/null || :
}

# A standby that is away would miss the WAL of the cleanup, and need a full copy, so it gets ten minutes to return.
may_primary_clean_up() {
    [ "$(pg_value "$(pg_fact NODE)" 'SELECT pg_is_in_recovery()')" = f ] || return 1
    [ -z "$(find "$PG_RESERVE_SINCE" -mmin +10)" ] || return 0
    [ "$(pg_value "$(pg_fact NODE)" "SELECT count(DISTINCT client_addr) FROM pg_stat_replication WHERE state = 'streaming' AND usename = 'replicator'")" = "$(pg_peers | wc -l)" ]
}

# PostgreSQL deletes a segment that it has recycled for later use only after that use.
use_up_recycled_wal() {
    run_reserve_sql >/dev/null <<'SQL'
SELECT 'SELECT pg_current_xact_id()', 'SELECT pg_switch_wal()' FROM pg_ls_waldir()
    WHERE name ~ '^[0-9A-F]{24}$' AND name > pg_walfile_name(pg_current_wal_lsn()) OFFSET 2 LIMIT 8 \gexec
SQL
}

# vacuum_dead_rows MIB: VACUUM returns only the empty end of a table, and nothing of its indexes. So a table that is still
# mostly empty afterwards is rewritten, which blocks its readers, if its live rows take less than MIB.
vacuum_dead_rows() {
    local database
    for database in $(pg_value "$(pg_fact NODE)" "SELECT datname FROM pg_database WHERE datallowconn AND datname ~ '^\w+\$'"); do
        PGAPPNAME=$PG_RESERVE_VACUUM run_reserve_sql 86400 <<SQL || :
\\connect "$database"
SET search_path = pg_catalog; SET vacuum_cost_delay = 1; SET wal_compression = on; SET lock_timeout = '3s';
SELECT format('VACUUM %s', name), format(\$\$SELECT 'Removed the dead rows of $database:', %L\$\$, name),
        CASE WHEN live < least(size / 2, $1 * 1048576.0) THEN format('VACUUM FULL %s', name) END
    FROM (SELECT relid::regclass AS name, pg_total_relation_size(relid) AS size, n_dead_tup AS dead, greatest(n_live_tup, reltuples) AS rows
        FROM pg_stat_user_tables JOIN pg_class ON oid = relid WHERE n_dead_tup > 0 AND relpersistence <> 't') tables,
        LATERAL (SELECT size * rows / (rows + dead) AS live) estimate
    WHERE size - live > 16 * 1048576 ORDER BY size - live DESC \\gexec
SQL
    done
}

postgresql_reserve_abort() {
    local writers role status=0
    (set_read_only_default) || status=$?
    writers=$(terminate_space_consumers $(($1 < $2 / 2)))
    for role in $writers; do
        if ! grep -qsxF "$role" "$PG_RESERVE_WRITERS"; then
            echo "$role" >>"$PG_RESERVE_WRITERS"
        elif [ "$1" -lt $(($2 * 2 / 3)) ]; then
            log "The role $role keeps overriding the read-only mode. Refusing its new connections until there is room."
            sed -i "1i host all \"$role\" all reject $PG_RESERVE_HBA_COMMENT" "$PG_DATA/pg_hba.conf"
            echo 'SELECT pg_reload_conf()' | run_reserve_sql >/dev/null
        fi
    done
    return $status
}

# terminate_space_consumers 0|1: terminates the sessions that write or have temporary files, and with 1 also our VACUUM.
# Prints the roles that overrode the default. Repeats for half a second, to catch short transactions. A canceled commit
# would be acknowledged without its synchronous standby.
terminate_space_consumers() {
    run_reserve_sql <<SQL
DO \$\$ DECLARE consumer record; roles text[] := '{}'; BEGIN
    FOR attempt IN 1..50 LOOP
        PERFORM pg_stat_clear_snapshot();
        FOR consumer IN SELECT pid, usename, backend_xid IS NOT NULL AND xact_start > pg_conf_load_time() AS overrides FROM pg_stat_activity
            WHERE pid <> pg_backend_pid() AND CASE WHEN usename = 'postgres' AND application_name = '$PG_RESERVE_VACUUM' THEN $1 = 1
                ELSE backend_xid IS NOT NULL OR backend_type = 'autovacuum worker'
                    OR pid::text IN (SELECT substring(file FROM '\d+') FROM pg_ls_dir('base/pgsql_tmp', true, false) file) END
        LOOP
            PERFORM pg_terminate_backend(consumer.pid);
            IF consumer.overrides THEN roles := roles || consumer.usename::text; END IF;
        END LOOP;
        PERFORM pg_sleep(0.01);
    END LOOP;
    PERFORM set_config('ha_cluster.writers', roles::text, false);
END \$\$;
SELECT rolname FROM pg_roles WHERE rolname = ANY (current_setting('ha_cluster.writers')::name[]) AND NOT rolsuper AND rolname ~ '^[\w.-]+\$';
SQL
}
