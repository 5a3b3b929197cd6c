#!/bin/sh
# Keeps a node out of Patroni while the cluster runs another major version; see upgrade-postgresql.sh. Such a node still
# votes in etcd. Sourced by engine-postgresql.sh.
set -eu

pg_keep_stopped_for_upgrade() {
    : >"$PG_UPGRADE_MARKER"
    sync "$PG_UPGRADE_MARKER" "$STATE"
    SYSTEMCTL_SKIP_SYSV=1 systemctl -q disable --now patroni
}

pg_has_mixed_releases() {
    local peer
    for peer in $(pg_peers); do ! pg_runs_other_release "$peer" || return 0; done
    return 1
}

# pg_decide_whether_to_join: a node without data can copy it only from a primary of its own version.
pg_decide_whether_to_join() {
    local primary
    [ -z "$(pg_id)" ] || return 0
    if ! pg_has_mixed_releases || { primary=$(wait_for 30 patroni_find_node primary) && ! pg_runs_other_release "$primary"; }; then
        rm -f "$PG_UPGRADE_MARKER"
    else
        pg_keep_stopped_for_upgrade
    fi
}

pg_start_etcd_alone() {
    keep_running_at_boot etcd
    systemctl start --no-block etcd
    wait_for "$PG_STUCK_SECONDS" etcd_is_voter "$(pg_fact NODE)" || fail "etcd $(etcd_part "$(pg_fact NODE)"). Recent logs:
$(recent_logs etcd)"
    log "postgresql: stays stopped, because the cluster runs another version. See \"Move from Debian 12 to 13\" in docs/upgrade.md."
}

# pg_require_primary_and_voters ERROR_PREFIX: what must hold before a node that is stopped for an upgrade may leave.
pg_require_primary_and_voters() {
    local member
    wait_for 15 patroni_find_node primary >/dev/null || fail "$1 while an upgrade has paused the database. Finish it with ha-cluster upgrade-database, or add --roll-back."
    for member in $(pg_peers) $(pg_fact WITNESS); do etcd_require_voter "$member" "$1"; done
}

# pg_adapt_package_names: filter that gives extension packages this server's PostgreSQL version, so that one list
# serves both releases.
pg_adapt_package_names() {
    case $(cat /etc/debian_version) in
    12.*) sed 's/^postgresql-17-/postgresql-15-/' ;;
    13.*) sed 's/^postgresql-15-/postgresql-17-/' ;;
    *) cat ;;
    esac
}
