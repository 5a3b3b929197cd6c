#!/bin/sh
# PostgreSQL under Patroni: what backup.sh asks of an engine. Sourced by it.
set -eu

. "$HERE/backup-sql.sh"
. "$HERE/postgresql-ask.sh"

FROM_WRITER=$STATE/backup/from-writer # for a week after a standby has given a dump up
SOURCE=$NODE

# as_postgres PROGRAM WORDS…
as_postgres() {
    local program host
    program=$1 host=$SOURCE
    shift
    [ -z "$IN_SCRATCH" ] || host=$SCRATCH
    PGCONNECT_TIMEOUT=5 "$(pg_programs)/$program" --no-password --host "$host" --username postgres "$@"
}

# postgresql_do DB: runs its standard input.
postgresql_do() { as_postgres psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --set VERBOSITY=terse "$1"; }

postgresql_look() (export PGOPTIONS="$PG_NOTHING_OF_THEIRS" && postgresql_do "$1")

postgresql_ask() { printf '%s\n' "$1" | postgresql_do postgres; }

postgresql_well() { case $(pg_part "$1") in primary | standby) ;; *) return 1 ;; esac }

postgresql_writer() { patroni_find primary; }

postgresql_data() { pg_value "$NODE" 'SELECT system_identifier FROM pg_control_system()' || :; }

postgresql_dump() (
    if [ -z "$IN_SCRATCH" ]; then
        [ -z "$(find "$FROM_WRITER" -mtime -7 2>/dev/null)" ] || SOURCE=$(postgresql_writer) || exit 1
        postgresql_catch_up || exit 1
    fi
    postgresql_roles "$1" || exit 1
    if ! as_postgres pg_dump --exclude-table=ha_cluster_drill "$1" </dev/null 2>"$WORK/pg_dump"; then
        if grep -q 'conflict with recovery' "$WORK/pg_dump"; then
            : >"$FROM_WRITER"
            echo "the writer has changed a table's definition meanwhile; the next tries read from the writer" >&2
        fi
        cat "$WORK/pg_dump" >&2
        exit 1
    fi
    postgresql_settings "$1"
)

# postgresql_settings DB: those of ALTER DATABASE, for whichever database is loaded. By way of the session, which alone knows how to quote lists.
postgresql_settings() {
    postgresql_look "$1" <<'SQL'
SELECT format(E'BEGIN; SELECT set_config(%L, %L, true);\nSELECT format(%L, current_database()) \\gexec\nCOMMIT;',
        name, substr(setting, length(name) + 2), 'ALTER DATABASE %I SET ' || name || ' FROM CURRENT')
    FROM pg_db_role_setting JOIN pg_database ON setdatabase = oid, unnest(setconfig) setting, split_part(setting, '=', 1) name
    WHERE datname = current_database() AND setrole = 0
SQL
}

postgresql_omits() {
    echo "SELECT oid::regclass FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r'" | postgresql_look "$DATABASE" 2>/dev/null | sed 's/^public\.//'
}

# postgresql_roles DB: those that own something or were granted it, without a way to log in.
postgresql_roles() {
    postgresql_look "$1" <<'SQL'
SELECT DISTINCT format('SELECT %L WHERE to_regrole(%L) IS NULL \gexec', format('CREATE ROLE %I', rolname), quote_ident(rolname))
    FROM pg_shdepend JOIN pg_roles ON refobjid = pg_roles.oid JOIN pg_database ON dbid = pg_database.oid WHERE datname = current_database()
SQL
}

# postgresql_catch_up: with all that the writer has acknowledged.
postgresql_catch_up() {
    local written
    written=$(pg_value "$(postgresql_writer || echo "$NODE")" 'SELECT pg_current_wal_flush_lsn()') && wait_for 60 postgresql_has_replayed "$written" && return
    echo "this database does not have all that the writer has" >&2
    return 1
}

postgresql_has_replayed() { [ "$(pg_value "$NODE" "SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '$1'")" = t ]; }

# The planner knows nothing of tables that were just filled.
postgresql_load() { postgresql_do "$1" && echo ANALYZE | postgresql_do "$1"; }

postgresql_sums() { "$HERE/table-sums.pl" "$LAST_LINE" '^COPY (.+?) (?:\(.*\))? ?FROM stdin;$' '^(.*)$' '^\\\.$'; }

postgresql_has() { [ -n "$(postgresql_ask "SELECT 1 FROM pg_database WHERE datname = '$1'")" ]; }

postgresql_drop() { postgresql_ask "DROP DATABASE IF EXISTS \"$1\" WITH (FORCE)"; }

postgresql_owner() { pg_owner_of "$1"; }

# The one that is restored is made shut: that goes with the database, and holds for all but superusers.
postgresql_make() {
    local limit
    limit=-1
    [ "$1" != "$DATABASE" ] || limit=0
    postgresql_ask "CREATE DATABASE \"$1\" OWNER $OWNER TEMPLATE template0 CONNECTION LIMIT $limit"
}

postgresql_scratch() {
    chown postgres "$SCRATCH" &&
        runuser -u postgres -- "$(pg_programs)/initdb" --no-sync --auth trust --encoding UTF8 --locale C.UTF-8 "$SCRATCH/data" >/dev/null &&
        postgresql_scratch_run &&
        wait_for 60 postgresql_scratch_answers && postgresql_ask "CREATE ROLE $OWNER"
}

# postgresql_scratch_run OPTION…
# shellcheck disable=SC2120 # logs-postgresql.sh has some
postgresql_scratch_run() {
    restore_scratch_run postgres "$(pg_programs)/postgres" -D "$SCRATCH/data" -k "$SCRATCH" -c listen_addresses= -c fsync=off \
        -c shared_buffers=32MB -c max_wal_size=128MB -c dynamic_shared_memory_type=mmap "$@"
}

# Not psql's own exit code: 2 ends a wait.
postgresql_scratch_answers() { postgresql_ask 'SELECT' >/dev/null 2>&1 || return 1; }

postgresql_limit() (
    host=$NODE
    [ -z "$IN_SCRATCH" ] || host=$SCRATCH
    pg_value "$host" "SELECT datconnlimit FROM pg_database WHERE datname = '$DATABASE'" || :
)

# -2: its DROP was cut, after which nothing else can be done with it.
postgresql_shut() {
    [ "$(postgresql_limit)" != -2 ] || postgresql_drop "$DATABASE"
    postgresql_has "$DATABASE" || postgresql_make "$DATABASE"
    postgresql_ask "ALTER DATABASE \"$DATABASE\" CONNECTION LIMIT 0"
}

postgresql_state() { case $(postgresql_limit) in 0 | -2) echo shut ;; ?*) echo open ;; esac }

# Those of standbys end when the database is dropped.
postgresql_disconnect() {
    ! patroni_is "$NODE" primary || postgresql_ask "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
        WHERE datname = '$DATABASE' AND usename <> 'postgres'" >/dev/null
}

postgresql_open() {
    sql_users_return
    postgresql_ask "ALTER DATABASE \"$DATABASE\" CONNECTION LIMIT -1"
}
