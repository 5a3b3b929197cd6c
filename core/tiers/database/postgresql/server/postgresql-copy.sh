#!/bin/sh
# Copies all roles and databases of another node into the scratch instance, and compares the two. Sourced by
# upgrade-postgresql.sh.
# shellcheck disable=SC2030,SC2031,SC2034 # the subshells set variables for run_postgres_client
set -eu

# copy_on_source ADDRESS COMMAND…: runs the command's clients against that node instead of the scratch instance.
copy_on_source() (
    DUMP_HOST=$1 IN_SCRATCH=
    shift
    "$@"
)

# copy_query_all_databases SQL: a database that refuses connections is an error, because pg_dumpall would skip it.
copy_query_all_databases() (
    export PGDATABASE PGOPTIONS="$PG_SAFE_SEARCH_PATH $PG_ROW_FORMAT_OPTIONS -c datestyle=ISO -c intervalstyle=postgres -c extra_float_digits=3 -c jit=off"
    names=$(postgresql_admin_query "SELECT datname FROM pg_database WHERE datname <> 'template0'") || exit 1
    printf '%s\n' "$names" | while IFS= read -r PGDATABASE; do
        printf '%s\n' "$1" | run_postgres_client psql --no-psqlrc --quiet --tuples-only --no-align --field-separator ' ' --set ON_ERROR_STOP=1 || exit 1
    done
)

# Prints "DATABASE NAME ROWS CHECKSUM" for each table, and similar lines for sequences and large objects.
# The columns are sorted, because a dump reorders inherited ones. It skips what the new version computes or installs
# itself: generated columns, materialized views and the tables of extensions.
copy_print_checksums() {
    copy_query_all_databases "$(
        cat <<'SQL'
SELECT format('SELECT %L, %s FROM ONLY %s', current_database() || ' ' || c.oid::regclass,
        CASE relkind WHEN 'S' THEN 'last_value, is_called' ELSE format('count(*), sum(hashtextextended(ROW(%s)::text COLLATE "C", 0))',
            (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) FROM pg_attribute
                WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '')) END, c.oid::regclass)
    FROM pg_class c WHERE relkind IN ('r', 'S') AND relpersistence <> 't' AND c.oid >= 16384
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e') \gexec
SELECT current_database(), 'large objects', (SELECT count(*) FROM pg_largeobject_metadata), sum(hashtextextended(ROW(loid, pageno, bytes)::text, 0))
    FROM pg_largeobject, rtrim(data, '\x00') bytes WHERE bytes <> ''
SQL
    )"
}

# A dump makes postgres the owner of every extension, and no command changes that. The owner of a trusted extension owns
# none of its objects, so these two catalog rows are the whole difference.
copy_extension_owners() {
    copy_on_source "$1" copy_query_all_databases "SELECT format(\$\$
        SELECT current_database() = %L AS is_current \\gset
        \\if :is_current
            WITH changed AS (UPDATE pg_extension SET extowner = %L::regrole WHERE extname = %L RETURNING tableoid, oid, extowner)
            INSERT INTO pg_shdepend SELECT d.oid, c.tableoid, c.oid, 0, 'pg_authid'::regclass, extowner, 'o'
                FROM changed c, pg_database d WHERE datname = current_database();
        \\endif\$\$, current_database(), extowner::regrole, extname) FROM pg_extension WHERE extowner <> 'postgres'::regrole" >"$WORK/owners" || return 1
    [ ! -s "$WORK/owners" ] || copy_query_all_databases "$(cat "$WORK/owners")"
}

# copy_load_dump ADDRESS: the filter drops the one role that already exists, and leaves the rest of the stream to cat.
copy_load_dump() {
    { copy_on_source "$1" run_postgres_client pg_dumpall --quote-all-identifiers </dev/null && : >"$WORK/dumped"; } |
        { sed -u '/^CREATE ROLE "postgres";$/Q' && cat; } |
        run_postgres_client psql --no-psqlrc --quiet --set ON_ERROR_STOP=1 postgres >/dev/null && [ -e "$WORK/dumped" ]
}

# The dataset ID ties the earlier backups to this cluster.
copy_dataset_id() {
    local id
    id=$(NODE=$1 postgresql_dataset_id) && [ -n "$id" ] && postgresql_admin_query "ALTER DATABASE postgres SET ha_cluster.dataset_id = '$id'"
}

copy_start_scratch_instance() {
    chown postgres "$SCRATCH" &&
        runuser -u postgres -- "$(pg_bin_dir)/initdb" --no-sync --data-checksums --auth trust --encoding UTF8 --locale C.UTF-8 "$SCRATCH/data" >/dev/null &&
        postgresql_launch_scratch_instance -c shared_buffers=128MB -c max_wal_size=1GB -c full_page_writes=off -c autovacuum=off &&
        wait_for 60 postgresql_is_scratch_instance_ready
}

copy_fail() { fail "Cannot copy the data to $(uname -n): $(cat "$WORK/short" "$WORK/words" 2>/dev/null | grep -v -e '^NOTICE' -e 'Broken pipe' | head -n 12)"; }

# copy_into_scratch_instance ADDRESS: also writes the checksums of both sides to WORK/wanted and WORK/found.
copy_into_scratch_instance() {
    local source_pid analyze_pid
    { pg_is_stopped_for_upgrade && [ -z "$(pg_id)" ]; } || fail "Cannot copy the data to $(uname -n): this server already has data."
    [ "$(pg_value "$1" 'SELECT count(*) FROM pg_prepared_xacts')" = 0 ] ||
        fail "Cannot copy the data: $1 does not answer, or has prepared transactions, which a dump omits. Commit or roll back those in pg_prepared_xacts."
    restore_select_scratch_instance
    copy_start_scratch_instance 2>>"$WORK/words" || copy_fail
    copy_on_source "$1" copy_print_checksums >"$WORK/wanted" 2>>"$WORK/words" 8>&- &
    source_pid=$!
    { copy_load_dump "$1" && copy_extension_owners "$1" && copy_dataset_id "$1"; } 2>>"$WORK/words" || copy_fail
    run_postgres_client vacuumdb --all --analyze-only --quiet 2>>"$WORK/words" &
    analyze_pid=$!
    { copy_print_checksums >"$WORK/found" 2>>"$WORK/words" && wait $analyze_pid && wait $source_pid; } || copy_fail
}

copy_compare_checksums() {
    LC_ALL=C sort -o "$WORK/wanted" "$WORK/wanted"
    LC_ALL=C sort "$WORK/found" | diff "$WORK/wanted" - >"$WORK/differences" || fail "The copy differs from the original (database, table, rows, checksum):
$(sed -n 's/^</    original/p; s/^>/    copy    /p' "$WORK/differences")"
    log "The checksums of all $(grep -vc ' large objects [0-9]' "$WORK/wanted") tables and sequences match."
}
