#!/bin/sh
# The disk reserve hooks for PostgreSQL. Sourced by reserve.sh.
#
# PostgreSQL's read-only mode is only a default, which some drivers override with BEGIN READ WRITE. Such sessions are
# terminated when space keeps shrinking, and a role that persists is refused new connections.
set -eu

. "$HERE/postgresql-ask.sh"

PG_RESERVE_SETTING="default_transaction_read_only = 'yes'" # not "on", to tell it from an operator's setting
PG_RESERVE_HBA_COMMENT='# disk reserve'
PG_RESERVE_WRITERS=$RESERVE_STATE/writers # the roles that were caught overriding the default

run_reserve_sql() { PGOPTIONS='-c default_transaction_read_only=off -c synchronous_commit=local' pg_sql "$(pg_fact NODE)" "${1:-10}"; }

postgresql_reserve_allow() {
    rm -f "$PG_RESERVE_WRITERS"
    if grep -qs "$PG_RESERVE_HBA_COMMENT\$" "$PG_DATA/pg_hba.conf"; then
        sed -i "/$PG_RESERVE_HBA_COMMENT\$/d" "$PG_DATA/pg_hba.conf"
        echo 'SELECT pg_reload_conf()' | run_reserve_sql >/dev/null
    fi
    ! grep -qsxF "$PG_RESERVE_SETTING" "$PG_DATA/postgresql.auto.conf" ||
        echo 'ALTER SYSTEM RESET default_transaction_read_only; SELECT pg_reload_conf()' | run_reserve_sql >/dev/null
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

# Only a checkpoint removes WAL that is no longer needed, and an idle server skips them. It needs a little space itself.
postgresql_reserve_refuse() {
    set_read_only_default
    if [ "$1" -ge 32 ] && [ -z "$(find "$RESERVE_STATE" -name checkpoint -mmin -1)" ]; then
        touch "$RESERVE_STATE/checkpoint"
        echo CHECKPOINT | run_reserve_sql 1 || :
    fi
}

postgresql_reserve_abort() {
    local writers role status=0
    (set_read_only_default) || status=$?
    writers=$(terminate_space_consumers)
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

# Terminates the sessions that write or have temporary files, and prints the roles that overrode the default. Repeats for
# half a second, to catch short transactions. A canceled commit would be acknowledged without its synchronous standby.
terminate_space_consumers() {
    run_reserve_sql <<'SQL'
DO $$ DECLARE consumer record; roles text[] := '{}'; BEGIN
    FOR attempt IN 1..50 LOOP
        PERFORM pg_stat_clear_snapshot();
        FOR consumer IN SELECT pid, usename, backend_xid IS NOT NULL AND xact_start > pg_conf_load_time() AS overrides FROM pg_stat_activity
            WHERE pid <> pg_backend_pid() AND (backend_xid IS NOT NULL OR backend_type = 'autovacuum worker'
                OR pid::text IN (SELECT substring(file FROM '\d+') FROM pg_ls_dir('base/pgsql_tmp', true, false) file))
        LOOP
            PERFORM pg_terminate_backend(consumer.pid);
            IF consumer.overrides THEN roles := roles || consumer.usename::text; END IF;
        END LOOP;
        PERFORM pg_sleep(0.01);
    END LOOP;
    PERFORM set_config('ha_cluster.writers', roles::text, false);
END $$;
SELECT rolname FROM pg_roles WHERE rolname = ANY (current_setting('ha_cluster.writers')::name[]) AND NOT rolsuper AND rolname ~ '^[\w.-]+$';
SQL
}
