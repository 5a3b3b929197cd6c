#!/bin/sh
# Validates and applies database.settings. Source it after postgresql-ask.sh.
#
# Patroni accepts parameters such as max_connections only from its cluster-wide configuration in etcd, and their
# restart order depends on the nodes' roles. The first push therefore applies the settings to all nodes.
set -eu

PG_PARAMETERS_FILE=/etc/ha-cluster/postgresql-settings.conf
# This key of Patroni's configuration lists the parameters from the stack file. All others belong to the operator.
PG_MANAGED_NAMES_KEY=ha_cluster_parameters

# Starts PostgreSQL on an empty data directory, which also loads the libraries and allocates the shared memory.
pg_validate_parameters() {
    validate_has_staged_file $PG_PARAMETERS_FILE && grep -q " $PG_PARAMETERS_FILE\$" "$INCOMING/changes" || return 0
    # shellcheck disable=SC2016 # expanded by the inner shell
    (cd / && runuser -u postgres -- sh -ec '
        DATA=$(mktemp -d)
        trap "rm -rf $DATA" EXIT
        "$1/initdb" --no-sync --auth reject --encoding UTF8 --locale C.UTF-8 "$DATA" </dev/null
        cat >"$DATA/postgresql.conf"
        "$1/postgres" --single -F -D "$DATA" postgres </dev/null' sh "$(pg_bin_dir)") <"$VIEW$PG_PARAMETERS_FILE" >/dev/null 2>"$INCOMING/judgement" ||
        validate_fail_with_output "PostgreSQL rejected database.settings. Correct or remove the setting that it names"
}

# Prints each setting as "name": "value", in the same format as Patroni's JSON.
print_parameters_as_json() { [ ! -e $PG_PARAMETERS_FILE ] || sed "s/\"/\\\\\"/g; s/^\([^ ]*\) = '\(.*\)'\$/\"\1\": \"\2\"/" $PG_PARAMETERS_FILE; }

list_parameter_names() { print_parameters_as_json | cut -d '"' -f 2; }

read_patroni_config() { "$HERE/ask.sh" http "$(pg_fact NODE)" 8008 /config 3 2>/dev/null; }

# list_differing_parameters JSON: prints the names that Patroni's configuration must add, change or remove.
list_differing_parameters() {
    local pair
    {
        print_parameters_as_json | while read -r pair; do
            case $1 in *"$pair"*) ;; *) printf '%s\n' "$pair" | cut -d '"' -f 2 ;; esac
        done
        { list_parameter_names && printf '%s\n' "$1" | sed -n "s/.*\"$PG_MANAGED_NAMES_KEY\": \"\([^\"]*\)\".*/\1/p" | xargs -r -n 1; } | sort | uniq -u
    } | sort -u
}

# pg_unapplied_parameters: prints the names that differ from database.settings. Fails if Patroni does not answer.
pg_unapplied_parameters() {
    local config
    config=$(read_patroni_config) && list_differing_parameters "$config"
}

# Saves the settings in etcd, and sets PG_CHANGED_PARAMETERS if they differed. A removed parameter returns to the value
# in the bootstrap section of Patroni's file. If there is none, the empty YAML value deletes the parameter.
pg_store_parameters() {
    local names name
    names=$(wait_for 20 pg_unapplied_parameters) || fail "Cannot read Patroni's configuration. Check journalctl -u patroni, then run pulumi up again."
    [ -n "$names" ] || return 0
    {
        printf '%s: "%s"\npostgresql:\n  parameters:\n' $PG_MANAGED_NAMES_KEY "$(list_parameter_names | xargs)"
        for name in $names; do
            print_parameters_as_json | grep "^\"$name\":" || echo "$name: $(sed -n "s/^        $name: //p" "$PATRONI_CONFIG")"
        done | sed 's/^/    /'
    } >"$INCOMING/parameters.yml"
    run_patronictl edit-config --force --quiet --apply "$INCOMING/parameters.yml" "$(pg_fact CLUSTER)" >/dev/null
    PG_CHANGED_PARAMETERS=$(echo "$names" | xargs)
    log "patroni: changed $PG_CHANGED_PARAMETERS on all nodes"
}

# has_loaded_parameters ADDRESS: Patroni saves its configuration in the data directory after it has reloaded PostgreSQL.
has_loaded_parameters() {
    local config
    config=$(pg_value "$1" "SELECT pg_read_file('patroni.dynamic.json')") || return 1
    [ -z "$(list_differing_parameters "$config")" ]
}

# has_restarted ADDRESS PREVIOUS_START_TIME
has_restarted() { [ "$(pg_value "$1" "SELECT pg_postmaster_start_time() <> '$2'")" = t ] && pg_is_healthy "$1"; }

# restart_if_pending ADDRESS: restarts PostgreSQL on that node if a parameter requires it.
restart_if_pending() {
    local member name output started_at
    "$HERE/ask.sh" http "$1" 8008 /patroni 10 >"$INCOMING/patroni-status"
    grep -q '"pending_restart": true' "$INCOMING/patroni-status" || return 0
    for member in $(pg_joined_nodes); do
        wait_for 60 pg_is_healthy "$member" || fail "Cannot restart PostgreSQL to apply database.settings: on $member, $PG_PROBLEMS. Repair that node, then run pulumi up again."
    done
    # In Patroni 3.0.2, a primary waits forever if its last standby stops while it is being made synchronous.
    [ "$(pg_joined_nodes)" = "$1" ] || wait_for 20 patroni_find_node sync >/dev/null || :
    name=$(run_patronictl list --format tsv | awk -F '\t' -v host="$1" '$3 == host { print $2 }')
    started_at=$(pg_value "$1" 'SELECT pg_postmaster_start_time()')
    # A checkpoint now shortens the shutdown.
    echo CHECKPOINT | pg_sql "$1" 120 >/dev/null 2>&1 || :
    # patronictl exits with 0 even if the restart fails. Without --timeout, a starting primary fails over at once.
    output=$(run_patronictl restart --force --timeout 50 "$(pg_fact CLUSTER)" "${name:?}" 2>&1) || :
    wait_for 60 has_restarted "$1" "$started_at" || fail "PostgreSQL on $1 did not restart with the new database.settings. See journalctl -u patroni there.
$output"
    log "postgresql: restarted $name"
}

# False until the rollout has installed the packages of the preloaded libraries on the last node.
are_libraries_on_all_nodes() {
    local name path member
    for name in $(sed -n 's/^[a-z]*_preload_libraries = //p' $PG_PARAMETERS_FILE 2>/dev/null | tr -c 'A-Za-z0-9_-' ' '); do
        path=$(pg_bin_dir)/../lib/$name.so
        [ -e "$path" ] || continue
        for member in $(pg_joined_nodes); do
            [ "$(pg_value "$member" "SELECT size IS NULL FROM pg_stat_file('$path', true)")" != t ] || return 1
        done
    done
}

# A standby's limits, such as max_connections, must never be below the primary's. So the standbys restart first, and
# again after the primary if a limit was lowered. The primary restarts in place: a promoted standby would keep the
# higher limit.
pg_apply_parameters() {
    local member primary standbys
    if ! are_libraries_on_all_nodes; then
        log "postgresql: database.settings will be applied once every node has the libraries to preload"
        return
    fi
    pg_store_parameters
    # Even if etcd already had the new values, a restart may be pending. The exception is a push that also writes
    # Patroni's unit, as on a new node, which must not restart the other nodes.
    [ -n "${PG_CHANGED_PARAMETERS-}" ] || { file_changed $PG_PARAMETERS_FILE && ! file_changed "$PATRONI_UNIT"; } || return 0
    for member in $(pg_joined_nodes); do
        wait_for 60 has_loaded_parameters "$member" || fail "Patroni on $member did not load database.settings. Repair that node, then run pulumi up again."
    done
    primary=$(wait_for 30 patroni_find_node primary) || fail "Cannot apply database.settings: PostgreSQL has no primary. Run: ha-cluster verify"
    standbys=$(pg_joined_nodes | grep -vxF "$primary") || :
    for member in $standbys $primary $standbys; do restart_if_pending "$member"; done
    pg_wait_until_healthy
}
