#!/bin/sh
# The server side of `ha-cluster export`. Sourced by backup-sql.sh.
#
# export-ENGINE.sh provides ENGINE_export_dump [TABLE…]. It prints a dump of DATABASE that refers to none of the
# cluster's accounts, and writes a line to DUMP_WARNINGS for each thing that the dump lacks.
set -eu

# shellcheck source=/dev/null
. "$HERE"/export-"$ENGINE".sh

# export_database live|ID [TABLE…]: prints a gzipped dump of the live database or of a backup, and messages on standard
# error. Only the exit code shows whether the dump is complete.
export_database() {
    local source="$1"
    shift
    if [ "$source" = live ]; then export_prepare_live_database; else export_load_backup "$source" >&2; fi
    { call_backup_hook export_dump "$@" 2>"$WORK/errors" && : >"$WORK/exported"; } | gzip -1
    export_require_no_restore
    if [ ! -e "$WORK/exported" ]; then
        [ ! -e "$DUMP_RETRY_MARKER" ] ||
            fail "The dump of $DATABASE on $(uname -n) was canceled, probably by a schema change: $(backup_summarize_error <"$WORK/errors")
Run the export again when no migration is running."
        fail "Cannot dump $DATABASE on $(uname -n): $(cat "$WORK/short" "$WORK/errors" 2>/dev/null | backup_summarize_error)"
    fi
    if [ -z "$IN_SCRATCH" ] && ! is_writer; then
        call_backup_hook list_dump_omissions | sed 's/.*/table & is not replicated, so only an export with --writer has its rows/' >>"$DUMP_WARNINGS"
    fi
    sed 's/^/WARNING: /; s/ => .*//' "$DUMP_WARNINGS" >&2
}

# Takes no backup lock, so that a slow download cannot delay a backup. The temporary files are small, and /run has room
# for them even if the disk is full.
export_prepare_live_database() {
    call_backup_hook has_database "$DATABASE" || fail "Database $DATABASE does not exist. Check the value of --database."
    export_require_no_restore
    lower_priority
    WORK=$(mktemp -d /run/ha-cluster-export.XXXXXX)
    DUMP_WARNINGS=$WORK/warnings DUMP_RETRY_MARKER=$WORK/retry
    trap 'rm -rf "$WORK"' EXIT
    trap 'exit 143' INT TERM
}

export_load_backup() {
    require_backup_lock
    if is_physical_backup "$1"; then physical_load_into_scratch "$1"; else test_restore_dump "$1" >/dev/null; fi
    call_backup_hook has_database "$DATABASE" || fail "Backup $1 has no database $DATABASE. Check the value of --database."
}

export_require_no_restore() {
    [ -n "$IN_SCRATCH" ] || ! is_locked_out ||
        fail "Cannot export $DATABASE: a restore or import is running or did not finish. Complete it, or run: ha-cluster import --reopen --database $DATABASE"
}
