#!/bin/sh
# PostgreSQL under Patroni, with etcd: what role-database.sh asks of an engine. Sourced by it.
set -eu

. "$HERE/postgresql-ask.sh"
. "$HERE/postgresql-account.sh"
. "$HERE/postgresql-leave.sh"
. "$HERE/elected-push.sh"

PATRONI_UNIT=/etc/systemd/system/patroni.service
PATRONI_WATCHDOG=/etc/systemd/system/patroni.service.d/watchdog.conf
ETCD_UNIT=/etc/systemd/system/etcd.service
PG_STUCK_SECONDS=120 # without any progress
PG_JOIN_SECONDS=700  # of a push, which is stopped from outside after 900 (components/remote.ts)

postgresql_packages() { printf '%s\n' postgresql patroni python3-etcd etcd-server etcd-client; }

postgresql_daemons() { printf '%s\n' patroni etcd postgresql 'postgresql@*'; }

# Patroni's own --validate-config wants its ports free, and etcd's in use.
postgresql_validate() {
    ! validate_in_view "$PATRONI_CONFIG" ||
        validate_by patroni python3 -B -c 'import sys, patroni.config; patroni.config.Config(sys.argv[1])' "$VIEW$PATRONI_CONFIG"
}

postgresql_pre_install() {
    if grep -qE " ($PATRONI_CONFIG|$PATRONI_UNIT|$PATRONI_WATCHDOG|$ETCD_UNIT)\$" "$INCOMING/changes" && pg_counts; then
        pg_need_peers "these files restart this database"
    fi
}

# pg_counts: whether others may rely on something that runs here.
pg_counts() {
    [ -e "$PG_FACTS" ] && { etcd_agrees "$(pg_fact NODE)" || patroni_is "$(pg_fact NODE)" primary; }
}

postgresql_apply() {
    elected_apply
    if ! file_owned "$PATRONI_CONFIG"; then
        pg_withdraw
        return
    fi
    if file_changed "$PATRONI_CONFIG" $PATRONI_UNIT $PATRONI_WATCHDOG $ETCD_UNIT; then
        # Debian's own cluster, 15/main, has the same port.
        systemctl -q disable --now postgresql
        systemctl stop 'postgresql@*'
        # On the way back there may be nobody to hand over to.
        if [ -z "$WAY_BACK" ]; then pg_hand_over; else (pg_hand_over) || :; fi
        pg_stop
    fi
    pg_may_found
    keep_running_at_boot etcd
    keep_running_at_boot patroni
    systemctl start --no-block etcd patroni
    pg_wait
    rm -f "$PG_MAY_FOUND"
    pg_forget_departed
    pg_settings_apply
    if file_changed "$PG_FACTS" "$DATABASE_SECRET" && [ -e "$DATABASE_SECRET" ]; then
        setting "$DATABASE_SECRET" DATABASE_PASSWORD | pg_accept also
    fi
}

# pg_withdraw: a first push is taken back, after which the cluster must not count on this member. The data stay.
pg_withdraw() {
    local facts tree
    facts=$PG_FACTS
    while read -r tree; do
        PG_FACTS=$tree$facts
        [ ! -e "$PG_FACTS" ] || (pg_stop) || :
    done <"$INCOMING/old-trees"
    PG_FACTS=$facts
    systemctl -q disable --now patroni etcd 2>/dev/null || :
}

# pg_may_found: a state that was lost gives leave anew. It holds only where no other machine has anything running.
pg_may_found() {
    local peer
    [ -e "$PG_MAY_FOUND" ] && [ ! -d "$ETCD_DATA" ] || return 0
    for peer in $(pg_peers); do
        wait_for 60 pg_hears "$peer" || fail "cannot tell whether a cluster exists: $peer does not answer (port $PG_HEARD_AT: neither open nor closed).
Start that machine and let the database servers reach each other, then push again."
        [ "$PG_HEARD" = closed ] || rm -f "$PG_MAY_FOUND"
    done
    [ ! -e "$PG_MAY_FOUND" ] || etcd_may_begin
}

pg_hears() {
    # etcd listens without a majority too, Patroni only with one.
    for PG_HEARD_AT in 2379 2380 8008 5432; do
        PG_HEARD=$("$HERE/ask.sh" tcp "$1" $PG_HEARD_AT 2)
        [ "$PG_HEARD" = closed ] || break
    done
    [ "$PG_HEARD" != silent ]
}

# pg_wait: until this node serves, however long it takes to get data that keep coming.
pg_wait() {
    local node started moved seen now
    node=$(pg_fact NODE) started=$(uptime_centiseconds) moved=$(uptime_centiseconds) seen=
    until wait_for 3 pg_serves "$node"; do
        case $PG_LACKS in *"$ETCD_IS_LEARNER"*) "$HERE/postgresql-etcd.sh" vote || : ;; esac
        pg_renew
        now="$(du -s "$PG_DATA" 2>/dev/null | cut -f 1) $(pg_value "$node" 'SELECT pg_last_wal_replay_lsn()' || :)"
        [ "$now" = "$seen" ] || seen=$now moved=$(uptime_centiseconds)
        [ $(($(uptime_centiseconds) - moved)) -lt $((PG_STUCK_SECONDS * 100)) ] || fail "$PG_LACKS, and nothing has moved for $PG_STUCK_SECONDS s (docs/postgresql.md):
$(recent_logs etcd)
$(recent_logs patroni)"
        if [ $(($(uptime_centiseconds) - BEGAN)) -ge $((PG_JOIN_SECONDS * 100)) ]; then
            pg_join_words >&2
            exit "$GOES_ON"
        fi
    done
    log "postgresql: serves as $(pg_part "$node") ($(seconds_since "$started") s)"
}

# pg_renew: a standby that was away for more than the writer keeps (wal_keep_size) asks for that for ever. It has nothing of its own.
pg_renew() {
    [ "$(pg_source "$node" || :)" = nobody ] || return 0
    journalctl -q -o cat -u patroni --since -2s | grep 'requested WAL segment .* has already been removed' >/dev/null || return 0
    log "postgresql: was away for longer than the writer remembers, and takes all data anew"
    patroni_do reinit --force "$(pg_fact CLUSTER)" "$(pg_fact NAME)" >/dev/null || :
}

pg_join_words() { echo "this database is still taking the data of the others, and goes on with that: run up again, which waits for it"; }

# A datacenter that has left would count as a member that is down.
pg_forget_departed() {
    local id address
    pg_departed | while read -r id address; do
        wait_for 20 etcd_forgets "$(pg_fact NODE)" "$id" || fail "etcd does not forget its member $address, which has left"
        log "etcd: has forgotten $address"
    done
}

pg_departed() {
    etcd_members "$(pg_fact NODE)" | awk -v nodes=" $(pg_fact NODES) $(pg_fact WITNESS) " '!index(nodes, " " $2 " ") { print $1, $2 }'
}

# Patroni reads these from etcd alone, where they are the same for all nodes.
pg_settings_apply() {
    pg_settings_hold || {
        # shellcheck disable=SC2046 # one word per setting
        patroni_do edit-config --force --quiet $(pg_fact SETTINGS | sed 's/[^ ]*/--set &/g') "$(pg_fact CLUSTER)" >/dev/null
        log "patroni: has $(pg_fact SETTINGS), on all nodes"
    }
}

pg_settings_hold() {
    local lacking
    lacking=$(pg_settings_lacking) && [ -z "$lacking" ]
}

postgresql_unapplied_files() {
    file_owned "$PATRONI_CONFIG" || return 0
    if ! is_running patroni || ! is_running etcd || ! wait_for 3 pg_serves "$(pg_fact NODE)" || ! pg_settings_hold ||
        [ -n "$(pg_departed)$(pg_account_lacks "$DATABASE_SECRET")" ]; then
        echo "$PG_FACTS"
    fi
    elected_unapplied
    pg_unread patroni "$PATRONI_CONFIG"
    pg_unread patroni $PATRONI_UNIT
    pg_unread etcd $ETCD_UNIT
}

# pg_unread UNIT FILE: prints FILE where it is newer than the daemon that runs.
pg_unread() {
    local second
    second=$(running_since "$(unit_property "$1" MainPID)")
    [ -z "$second" ] || ! changed_while_running "$second" "$2" || echo "$2"
}

postgresql_health_problem() { pg_lacks "$(pg_fact NODE)"; }

postgresql_leave_service() {
    # Also where it is stopped: what this machine has may be the newest, and its disk may be about to go.
    pg_need_peers "this database is about to go"
    pg_hand_over
    : >"$STOPPED"
    pg_stop
}

# Nothing is waited for: by then the way may be open again.
postgresql_step_down() { ! patroni_find sync >/dev/null || pg_hand_over 1; }

postgresql_resume_service() { [ ! -e "$STOPPED" ] || systemctl start --no-block etcd patroni || :; }

postgresql_background_task() { ! pgrep -x pg_basebackup >/dev/null || pg_join_words; }
