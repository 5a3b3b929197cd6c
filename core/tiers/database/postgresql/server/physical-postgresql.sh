#!/bin/sh
# The physical backup hooks for PostgreSQL, which use pg_basebackup and pg_verifybackup; see backup-physical.sh.
# Sourced by backup-sql.sh.
set -eu

postgresql_physical_databases() { postgresql_admin_query "SELECT datname FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'"; }

postgresql_physical_version() { pg_bin_dir | tr -cd 0-9; }

# A standby's backup starts at the primary's last checkpoint. A new checkpoint makes the backup include every
# acknowledged write, and minimizes the WAL that the server must retain until the backup ends.
postgresql_physical_stream() {
    echo 'SET statement_timeout = 0; CHECKPOINT' | pg_sql "$(postgresql_find_writer)" 1800 >&2 && postgresql_wait_for_replication &&
        run_postgres_client pg_basebackup --username replicator --pgdata - --format tar --wal-method fetch --checkpoint fast </dev/null
}

postgresql_physical_unpack() { tar -x --no-same-owner -C "$SCRATCH/data"; }

postgresql_physical_prepare() {
    physical_require_version "$(cat "$SCRATCH/data/PG_VERSION")"
    "$(pg_bin_dir)/pg_verifybackup" --quiet "$SCRATCH/data" && rm -f "$SCRATCH/data/backup_manifest" "$SCRATCH/data/patroni.dynamic.json"
}

postgresql_physical_start() { if [ -n "$1" ]; then postgresql_replay_logs "$1"; else postgresql_recover_scratch_instance; fi; }

# Also disables the logins of the groups' accounts, whose passwords may have been rotated since the backup.
postgresql_physical_adopt() {
    postgresql_admin_query "ALTER DATABASE postgres SET ha_cluster.dataset_id = '$1';
        SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles WHERE rolname ~ '_owner_[0-9a-f]{8}\$' \\gexec
        SELECT format('ALTER DATABASE %I CONNECTION LIMIT 0', datname) FROM pg_database
            WHERE datname = ANY (string_to_array('$(list_databases)', ' ')) AND datconnlimit <> -2 \\gexec" &&
        kill -INT "$(head -n 1 "$SCRATCH/data/postmaster.pid")" # SIGINT requests a clean, fast shutdown
}

# etcd keeps running, because it holds Patroni's settings.
postgresql_physical_stop() { systemctl stop patroni; }

# Deletes pg_control first, so that partly deleted data is never used.
postgresql_physical_erase() {
    ! systemctl -q is-active patroni || fail "Cannot delete the data on $(uname -n): Patroni was started during the restore."
    rm -rf "$PG_DATA/global/pg_control" "$PG_DATA"
}

postgresql_physical_bootstrap() {
    wait_for 30 clear_patroni_state 2>"$WORK/words" || fail "Cannot reset Patroni's state in etcd: $(backup_summarize_error <"$WORK/words")"
    mv -T "$1" "$PG_DATA"
    pg_start_patroni
    setting "$DATABASE_SECRET" DATABASE_PASSWORD | pg_accept alone
    sql_sync_all_users_or_warn
}

# Deletes Patroni's keys in etcd, except its settings. The deleted keys describe the data before the restore, and would
# prevent a promotion.
clear_patroni_state() (
    keys=$(run_etcdctl_v2 ls --quorum "/service/$(pg_fact CLUSTER)") || exit 1
    for key in $keys; do [ "${key##*/}" = config ] || run_etcdctl_v2 rm --recursive "$key" >/dev/null || exit 1; done
)

# Waits without a time limit for as long as the node makes progress.
pg_start_patroni() {
    systemctl start --no-block patroni
    PG_JOIN_SECONDS=9999999 pg_wait_until_healthy
}

# Commits survive a failover only once Patroni has made a standby synchronous.
postgresql_physical_join() {
    pg_start_patroni
    wait_for 60 patroni_find_node sync >/dev/null || fail "Patroni has not chosen a synchronous standby. See journalctl -u patroni on the writer."
}

# Uses pg_run_user_admin_sql, which does not block if no standby has joined.
postgresql_physical_open() { pg_run_user_admin_sql "ALTER DATABASE \"$DATABASE\" CONNECTION LIMIT -1;"; }
