#!/bin/sh
# The replication slot that keeps WAL on this node until it is backed up. Sourced by logs-postgresql.sh.
# Unlike archive_command, a slot has a size limit, and enabling it needs no restart.
set -eu

PG_BACKUP_SLOT=ha_cluster_backup
PG_BACKUP_SLOT_SQL="pg_replication_slots WHERE slot_name = '$PG_BACKUP_SLOT'"

# A slot cannot move backwards, so it never passes the last checkpoint, where the next base backup may start.
postgresql_retain_logs() {
    pg_protect_slot_from_patroni
    pg_set_slot_limit "$(pg_choose_slot_limit)"
    postgresql_admin_query "SELECT pg_drop_replication_slot(slot_name) FROM $PG_BACKUP_SLOT_SQL AND wal_status = 'lost';
        SELECT pg_create_physical_replication_slot('$PG_BACKUP_SLOT', true) WHERE NOT EXISTS (SELECT FROM $PG_BACKUP_SLOT_SQL);
        SELECT pg_replication_slot_advance(slot_name, target)
            FROM pg_control_checkpoint(), least(redo_lsn, '0/0'::pg_lsn + $(($1 * PG_SEGMENT_BYTES))) target, $PG_BACKUP_SLOT_SQL AND restart_lsn < target" >/dev/null
}

postgresql_release_logs() {
    postgresql_admin_query "SELECT pg_drop_replication_slot(slot_name) FROM $PG_BACKUP_SLOT_SQL" >/dev/null
    pg_set_slot_limit ''
}

# Patroni drops the slots that it does not know. The operator may have listed others in ignore_slots.
pg_protect_slot_from_patroni() {
    local config slots
    config=$("$HERE/ask.sh" http "$NODE" 8008 /config 10)
    case $config in *"\"$PG_BACKUP_SLOT\""*) return 0 ;; esac
    slots=$(printf '%s\n' "$config" | sed -n 's/.*"ignore_slots": \[\([^]]*\)\].*/\1/p')
    run_patronictl edit-config --force --quiet --set "ignore_slots=[${slots:+$slots, }{name: $PG_BACKUP_SLOT}]" "$(pg_fact CLUSTER)" >/dev/null
}

# pg_choose_slot_limit: prints a third of the disk space that is available for WAL, because one statement can write more
# than any fixed limit. Prints nothing if the operator has chosen a limit, in the stack file or with patronictl.
pg_choose_slot_limit() {
    ! grep -qs '^max_slot_wal_keep_size ' /etc/ha-cluster/postgresql-settings.conf || return 0
    grep -qx "max_slot_wal_keep_size = '$(sed -n 's/^ *max_slot_wal_keep_size: //p' "$PATRONI_CONFIG")'" "$PG_DATA/postgresql.conf" || return 0
    postgresql_admin_query "SELECT greatest(1, floor(($(restore_free_disk_kib) + sum(size) / 1024) / 3 / 1048576)) || 'GB' FROM pg_ls_waldir()"
}

# pg_set_slot_limit SIZE: overrides Patroni's value on this node. An empty SIZE removes the override.
pg_set_slot_limit() {
    local value="${1:+"'$1'"}"
    [ "$(sed -n 's/^max_slot_wal_keep_size = //p' "$PG_DATA/postgresql.auto.conf" 2>/dev/null)" = "$value" ] ||
        postgresql_admin_query "ALTER SYSTEM SET max_slot_wal_keep_size = ${value:-DEFAULT}; SELECT pg_reload_conf()" >/dev/null
}
