#!/bin/sh
# Queries PostgreSQL, Patroni and etcd on this node or a peer. Source it after common.sh.
#
# Do not rename the functions that the scripts in ../on-demand call: those also run on servers of older releases.
# shellcheck disable=SC2034 # the variables are used by the scripts that source this file
set -eu

. "$HERE/database-peer-tls.sh"

PG_SETTINGS_FILE=/etc/ha-cluster/postgresql
PG_DATA=/var/lib/postgresql/ha-cluster
PG_BOOTSTRAP_PERMIT=$STATE/postgresql-may-found
PG_UPGRADE_MARKER=$STATE/stopped-for-upgrade # keeps Patroni stopped; backup.sh reads it too
PATRONI_TEMPLATE='@PATRONI_TEMPLATE@'
PATRONI_CONFIG=/etc/patroni/config.yml          # see postgresql-config.sh
ETCD_DATA=/var/lib/etcd/ha-cluster
ETCD_IS_LEARNER='is still a learner' # printed by etcd_part; pg_wait_until_healthy then promotes the member
PG_MAX_LAG_SECONDS=30 # a standby with more replay lag is unhealthy
# PGOPTIONS for the superuser in a user's database. Without it, the superuser could run operators and functions that
# the database owner has defined (CVE-2018-1058).
PG_SAFE_SEARCH_PATH='-c search_path=pg_catalog,pg_temp'
PG_TLS_FOLDER='@PG_TLS_FOLDER@'
ETCD_TLS_FOLDER='@ETCD_TLS_FOLDER@' # etcd's copy
PG_TLS_STAGE_TAG=peer_tls # protocol token: the Patroni tag that has a node's stage, until it is "used"

postgresql_legacy_tls_stage() { echo none; }

# etcd_ask_without_tls ADDRESS: returns curl's exit code. The peer port answers even without a quorum. ask.sh is
# unsuitable, because it waits for the connection to close, which that port sometimes delays by seconds.
etcd_ask_without_tls() { curl -qs --noproxy '*' --max-time 3 "http://$1:2380/version" >/dev/null; }

postgresql_peer_tls_stage() {
    local status=0
    etcd_ask_without_tls "$1" || status=$?
    case $status in
    0) "$HERE/ask.sh" http "$1" 8008 /patroni 5 2>/dev/null | sed -n "s/.*\"$PG_TLS_STAGE_TAG\": \"\([a-z]*\)\".*/\1\n/p" | grep . || echo legacy ;;
    7 | 28) ;;      # refused, or timed out
    *) echo used ;; # connected, but not to plain HTTP
    esac
}

pg_tls_stage() { peer_tls_stage postgresql "$PG_SETTINGS_FILE"; }

# Earlier releases already required certificates for replication, from `database.tls: used` on.
pg_requires_peer_certificates() { [ "$(pg_tls_stage)" != none ] || grep -qsxE 'TLS=(used|required)' "$PG_SETTINGS_FILE"; }

# The nodes identify each other by certificate. libpq ignores these files if they don't exist.
export PGSSLROOTCERT=$PG_TLS_FOLDER/ca.pem PGSSLCERT=$PG_TLS_FOLDER/node.pem PGSSLKEY=$PG_TLS_FOLDER/node.pem
! pg_requires_peer_certificates || export PGSSLMODE=verify-ca

pg_fact() { setting "$PG_SETTINGS_FILE" "$1"; }

pg_peers() {
    local each
    for each in $(pg_fact NODES); do [ "$each" = "$(pg_fact NODE)" ] || echo "$each"; done
}

# pg_bin_dir: prints the bin directory of the data's major version, or of the newest version if there is no data.
pg_bin_dir() {
    if [ -s $PG_DATA/PG_VERSION ]; then
        echo "/usr/lib/postgresql/$(tr -cd 0-9 <$PG_DATA/PG_VERSION)/bin"
    else
        printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1
    fi
}

# pg_sql ADDRESS [SECONDS]: runs the SQL on standard input as the superuser, and stops at the first error.
# It times out after SECONDS, so a frozen node cannot block the caller. Timeouts in database.settings do not apply.
# A slow statement is not logged, because it may contain a password.
pg_sql() {
    PGOPTIONS="-c statement_timeout=0 -c lock_timeout=0 -c log_min_duration_statement=-1 ${PGOPTIONS-}" PGCONNECT_TIMEOUT=2 \
        timeout -k 1 "${2:-4}" "$(pg_bin_dir)/psql" --no-psqlrc --no-password --quiet --tuples-only --no-align \
        --field-separator ' ' --set ON_ERROR_STOP=1 --host "$1" --username postgres postgres
}

# pg_reload: makes PostgreSQL on this node reread its configuration and certificates, if it is running.
pg_reload() { runuser -u postgres -- "$(pg_bin_dir)/pg_ctl" reload --pgdata $PG_DATA >/dev/null 2>&1 || :; }

# pg_value ADDRESS QUERY: prints the result of QUERY, and discards error messages.
pg_value() { { printf '%s\n' "$2" | pg_sql "$1"; } 2>/dev/null; }

# pg_rejects_password ADDRESS USER PASSWORD: succeeds if the password is wrong.
# It attempts a login, because PostgreSQL stores only a salted hash.
pg_rejects_password() {
    PGPASSWORD=$3 PGCONNECT_TIMEOUT=2 "$(pg_bin_dir)/psql" --no-psqlrc --no-password --host "$1" --username "$2" postgres \
        2>&1 </dev/null | grep 'password authentication failed' >/dev/null
}

# patroni_is ADDRESS primary|replica|sync: succeeds if Patroni reports that role for the node. A standby is "sync" if it
# confirms commits, alone or in a quorum. Patroni reports a standby as the primary before it has promoted it.
patroni_is() {
    local status
    status=$("$HERE/ask.sh" http "$1" 8008 "/$(echo "$2" | sed s/sync/replica/)" 2 2>/dev/null) || return 1
    case $2:$status in
    primary:*'"role": "replica"'*) return 1 ;;
    sync:*'"sync_standby": true'* | sync:*'"quorum_standby": true'*) ;;
    sync:*) return 1 ;;
    esac
}

# patroni_find_node primary|sync: prints the address of the primary or of a synchronous standby.
patroni_find_node() {
    local each
    for each in $(pg_fact NODE) $(pg_peers); do
        patroni_is "$each" "$1" || continue
        echo "$each"
        return
    done
    return 1
}

run_patronictl() { timeout -k 2 60 patronictl --config-file $PATRONI_CONFIG "$@" </dev/null; }

etcd_own_scheme() { if [ "$(pg_tls_stage)" = used ]; then echo https; else echo http; fi; }

# etcd_scheme ADDRESS: members differ only while the cluster moves to TLS; see database-peer-tls.sh.
etcd_scheme() {
    if [ ! -e "$PEER_TLS_STAGE_FILE" ] || [ "$1" = "$(pg_fact NODE)" ] || [ "$(pg_tls_stage)" = none ]; then
        etcd_own_scheme
    elif etcd_ask_without_tls "$1"; then
        echo http
    else
        echo https
    fi
}

# etcd_stop_accepting_plain_members: ends the move to TLS on this server, once all members have finished it.
etcd_stop_accepting_plain_members() {
    local member
    [ -e "$PEER_TLS_STAGE_FILE" ] && [ "$(pg_tls_stage)" = used ] || return 0
    for member in $(pg_fact NODES) $(pg_fact WITNESS); do
        [ "$member" = "$(pg_fact NODE)" ] || [ "$(postgresql_peer_tls_stage "$member")" = used ] || return 0
    done
    rm "$PEER_TLS_STAGE_FILE"
}

# etcd_get ADDRESS PORT PATH SECONDS: prints the body of the response, and returns 1 unless it is a success.
etcd_get() {
    if [ "$(etcd_scheme "$1")" = http ]; then
        "$HERE/ask.sh" http "$@" 2>/dev/null
    else
        # The peer port offers HTTP/2, but doesn't speak it.
        curl -qfs --http1.1 --noproxy '*' --max-time "$4" --cacert $PGSSLROOTCERT --cert $PGSSLCERT "https://$1:$2$3" || return 1
    fi
}

# run_etcdctl ADDRESS ARGUMENT…: runs etcdctl against the member at ADDRESS.
run_etcdctl() {
    local endpoint
    endpoint=$(etcd_scheme "$1")://$1:2379
    shift
    case $endpoint in https:*) set -- --cacert $PGSSLROOTCERT --cert $PGSSLCERT --key $PGSSLKEY "$@" ;; esac
    ETCDCTL_API=3 etcdctl --endpoints "$endpoint" --dial-timeout 2s --command-timeout 3s "$@"
}

# run_etcdctl_v2 ARGUMENT…: runs etcdctl against this node's member, with the API that has Patroni's keys.
run_etcdctl_v2() {
    [ "$(etcd_own_scheme)" = http ] || set -- --ca-file $PGSSLROOTCERT --cert-file $PGSSLCERT --key-file $PGSSLKEY "$@"
    ETCDCTL_API=2 etcdctl --no-sync --endpoints "$(etcd_own_scheme)://$(pg_fact NODE):2379" "$@"
}

# etcd_has_quorum ADDRESS: succeeds if that member can currently reach a quorum.
etcd_has_quorum() { etcd_get "$1" 2379 /health 2 >/dev/null; }

# etcd_read_key ADDRESS KEY: prints the value of one of Patroni's keys, which are stored through etcd's v2 API.
etcd_read_key() {
    etcd_get "$1" 2379 "/v2/keys/service/$(pg_fact CLUSTER)/$2?quorum=true" 3 |
        sed -n 's/.*"value":"\(.*\)","modifiedIndex".*/\1/p'
}

# pg_settings_lacking: prints the settings from the stack file that Patroni should have and does not, one per line.
# Returns 1 if they cannot be read from etcd.
#
# Two settings are held back until the nodes are ready for them, and then stay on. Strict mode needs a standby, which a
# new, recovered or upgraded cluster lacks at first.
pg_settings_lacking() {
    local config each
    config=$(etcd_read_key "$(pg_fact NODE)" config | tr -d '\\ "')
    [ -n "$config" ] || return 1
    for each in $(pg_fact SETTINGS); do
        ! patroni_config_has "$config" "$each" || continue
        case $each in
        'synchronous_mode=quorum') pg_supports_quorum_commit || each=synchronous_mode=true ;;
        'synchronous_mode_strict=true') pg_has_standby || continue ;;
        esac
        patroni_config_has "$config" "$each" || echo "$each"
    done
}

# patroni_config_has CONFIG KEY=VALUE: CONFIG is JSON without quotes and spaces.
patroni_config_has() {
    local key="${2%=*}"
    case $1 in *[,\{]"${key##*.}:${2#*=}"[,\}]*) ;; *) return 1 ;; esac
}

# Quorum commit is safe only once every node runs postgresql-fence.py. Debian 12's Patroni would read it as "off".
pg_supports_quorum_commit() {
    local each
    for each in $(pg_fact NODES); do
        [ "$(pg_value "$each" "SELECT current_setting('server_version_num')::int >= 170000 AND pg_read_file('$PATRONI_CONFIG') ~ 'pre_promote'")" = t ] || return 1
    done
}

pg_has_standby() {
    local primary
    primary=$(patroni_find_node primary) &&
        [ -n "$(pg_value "$primary" "SELECT pid FROM pg_stat_replication WHERE usename = 'replicator' AND application_name <> 'pg_basebackup'")" ]
}

# etcd_members ADDRESS: prints one line "ID ADDRESS IS_LEARNER" per member, where IS_LEARNER is true or false.
# Returns 1 if the query fails, as it always does on a learner.
etcd_members() {
    local members
    members=$(run_etcdctl "$1" member list 2>/dev/null) || return 1
    printf '%s\n' "$members" | awk -F ', ' '{ gsub(/^https?:\/\/|:2380$/, "", $4); print $1, $4, $6 }'
}

pg_is_stopped_for_upgrade() { [ -e "$PG_UPGRADE_MARKER" ]; }

# pg_runs_other_release ADDRESS: whether that node runs another Debian release. It compares etcd's versions, because
# PostgreSQL is stopped on one of the two.
pg_runs_other_release() {
    local version
    version=$(etcd_get "$1" 2379 /version 2 | sed -n 's/.*"etcdserver":"\([0-9]*\.[0-9]*\)\..*/\1/p')
    [ -n "$version" ] && ! etcd --version | grep -F "etcd Version: $version." >/dev/null
}

# pg_joined_nodes: prints the addresses of the database nodes, except those that have not joined the cluster yet or are
# stopped for an upgrade.
pg_joined_nodes() {
    local each
    for each in $(wait_for 10 etcd_members "$(pg_fact NODE)" | awk -v nodes=" $(pg_fact NODES) " 'index(nodes, " " $2 " ") { print $2 }'); do
        pg_runs_other_release "$each" || echo "$each"
    done
}

# pg_id: prints the system identifier of the local data, which is unique per cluster. Prints nothing without data.
pg_id() {
    LC_ALL=C "$(pg_bin_dir)/pg_controldata" $PG_DATA 2>/dev/null | sed -n 's/^Database system identifier: *//p'
}

# etcd_part ADDRESS: prints "votes" for a healthy voting member (postgresql.ts parses this), or else the problem.
etcd_part() {
    if [ "$("$HERE/ask.sh" tcp "$1" 2379 2)" != open ]; then
        echo 'does not answer'
    elif ! etcd_has_quorum "$1"; then
        echo 'has no quorum'
    elif ! etcd_members "$1" >/dev/null; then
        echo "$ETCD_IS_LEARNER"
    else
        echo votes
    fi
}

# etcd_require_stopped_witness: fails if the witness still runs etcd. A newly bootstrapped etcd cluster may get the
# same ID as the previous one, and the old witness would then be elected the new cluster's leader.
etcd_require_stopped_witness() {
    local witness
    witness=$(pg_fact WITNESS)
    [ -z "$witness" ] || [ "$("$HERE/ask.sh" tcp "$witness" 2380 2)" != open ] ||
        fail "Cannot bootstrap a new etcd cluster while the witness still runs the previous one. On $witness, run: systemctl stop etcd"
}

# pg_source ADDRESS: prints the address that the node replicates from. Prints its own address for a primary, and
# "nobody" for a disconnected standby. Fails if the node does not answer.
pg_source() {
    pg_value "$1" "SELECT CASE WHEN pg_is_in_recovery() THEN coalesce((SELECT sender_host FROM pg_stat_wal_receiver), 'nobody') ELSE '$1' END"
}

# pg_part ADDRESS: prints "primary" or "standby" for a healthy node (postgresql.ts parses this), or else the problem.
pg_part() {
    local source is_caught_up
    source=$(pg_source "$1") || source=
    case $source in
    '') echo 'does not answer' ;;
    nobody) echo 'is not replicating from a primary' ;;
    "$1") if patroni_is "$1" primary; then echo primary; else echo 'accepts writes, but Patroni does not report it as the leader'; fi ;;
    *)
        # Only the upstream node can report whether the standby has caught up.
        is_caught_up=$(pg_value "$source" "SELECT state = 'streaming' AND coalesce(replay_lag, '0') < '$PG_MAX_LAG_SECONDS s'
            FROM pg_stat_replication WHERE client_addr = '$1' ORDER BY backend_start DESC LIMIT 1") || is_caught_up=
        if [ "$is_caught_up" != t ]; then
            echo "is behind $source"
        elif patroni_is "$1" replica; then
            echo standby
        else
            echo 'is running without Patroni'
        fi
        ;;
    esac
}

# pg_node_problems ADDRESS: prints the node's PostgreSQL and etcd problems, or nothing if it is healthy.
pg_node_problems() {
    local health
    health=$(pg_part "$1")
    case $health in primary | standby) ;; *) echo "PostgreSQL $health" ;; esac
    health=$(etcd_part "$1")
    [ "$health" = votes ] || echo "etcd $health"
}
