#!/bin/sh
# Questions to PostgreSQL, Patroni and etcd, here or on another node. Sourced, after common.sh.
# shellcheck disable=SC2034 # for those who source this
set -eu

PG_FACTS=/etc/ha-cluster/postgresql
PG_DATA=/var/lib/postgresql/ha-cluster
PG_MAY_FOUND=$STATE/postgresql-may-found
PATRONI_CONFIG=/etc/patroni/config.yml
ETCD_DATA=/var/lib/etcd/ha-cluster
ETCD_IS_LEARNER='has no vote yet' # printed by etcd_part; pg_wait then promotes the member
PG_BEHIND_SECONDS=30 # a standby that replays later than this does not serve
# For PGOPTIONS of the superuser in somebody's database, whose owner's operators and functions it would else run (CVE-2018-1058).
PG_NOTHING_OF_THEIRS='-c search_path=pg_catalog,pg_temp'

pg_fact() { setting "$PG_FACTS" "$1"; }

pg_peers() {
    local each
    for each in $(pg_fact NODES); do [ "$each" = "$(pg_fact NODE)" ] || echo "$each"; done
}

# pg_programs: the folder of the major version that the data is of; without data, of the newest.
pg_programs() {
    if [ -s $PG_DATA/PG_VERSION ]; then
        echo "/usr/lib/postgresql/$(tr -cd 0-9 <$PG_DATA/PG_VERSION)/bin"
    else
        printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1
    fi
}

# pg_sql ADDRESS [SECONDS]: runs its standard input as the superuser, and stops at the first error; never hangs on a node that does.
pg_sql() {
    PGCONNECT_TIMEOUT=2 timeout -k 1 "${2:-4}" "$(pg_programs)/psql" --no-psqlrc --no-password --quiet --tuples-only --no-align \
        --field-separator ' ' --set ON_ERROR_STOP=1 --host "$1" --username postgres postgres
}

# pg_value ADDRESS QUERY
pg_value() { { printf '%s\n' "$2" | pg_sql "$1"; } 2>/dev/null; }

# pg_refuses ADDRESS USER PASSWORD: of which there is only a salted hash, so it is tried.
pg_refuses() {
    PGPASSWORD=$3 PGCONNECT_TIMEOUT=2 "$(pg_programs)/psql" --no-psqlrc --no-password --host "$1" --username "$2" postgres \
        2>&1 </dev/null | grep 'password authentication failed' >/dev/null
}

# patroni_is ADDRESS primary|replica|sync
patroni_is() { "$HERE/ask.sh" http "$1" 8008 "/$2" 2 >/dev/null 2>&1; }

# patroni_find primary|sync: the address of the one that is.
patroni_find() {
    local each
    for each in $(pg_fact NODE) $(pg_peers); do
        patroni_is "$each" "$1" || continue
        echo "$each"
        return
    done
    return 1
}

patroni_do() { timeout -k 2 60 patronictl --config-file $PATRONI_CONFIG "$@" </dev/null; }

# etcd_do ADDRESS WORDS…
etcd_do() {
    local endpoint
    endpoint=http://$1:2379
    shift
    ETCDCTL_API=3 etcdctl --endpoints "$endpoint" --dial-timeout 2s --command-timeout 3s "$@"
}

# etcd_agrees ADDRESS: it has just heard from a majority.
etcd_agrees() { "$HERE/ask.sh" http "$1" 2379 /health 2 >/dev/null 2>&1; }

# etcd_value ADDRESS KEY: of Patroni's keys, which are in the store of API 2.
etcd_value() {
    "$HERE/ask.sh" http "$1" 2379 "/v2/keys/service/$(pg_fact CLUSTER)/$2?quorum=true" 3 2>/dev/null |
        sed -n 's/.*"value":"\(.*\)","modifiedIndex".*/\1/p'
}

# pg_settings_lacking: those of the stack file that Patroni does not have, one a line; 1 where etcd does not say.
pg_settings_lacking() {
    local held each key
    held=$(etcd_value "$(pg_fact NODE)" config | tr -d '\\ ')
    [ -n "$held" ] || return 1
    for each in $(pg_fact SETTINGS); do
        key=${each%=*}
        case $held in *"\"${key##*.}\":${each#*=}"[,\}]*) ;; *) echo "$each" ;; esac
    done
}

# etcd_members ADDRESS: lines "ID ADDRESS LEARNER", the last true or false; 1 where it does not say, as a learner doesn't.
etcd_members() {
    local listed
    listed=$(etcd_do "$1" member list 2>/dev/null) || return 1
    printf '%s\n' "$listed" | awk -F ', ' '{ gsub(/^http:\/\/|:2380$/, "", $4); print $1, $4, $6 }'
}

# pg_id: what tells the data here from that of another cluster; nothing without any.
pg_id() {
    LC_ALL=C "$(pg_programs)/pg_controldata" $PG_DATA 2>/dev/null | sed -n 's/^Database system identifier: *//p'
}

# etcd_part ADDRESS: "votes", or what it does instead.
etcd_part() {
    if [ "$("$HERE/ask.sh" tcp "$1" 2379 2)" != open ]; then
        echo 'does not answer'
    elif ! etcd_agrees "$1"; then
        echo 'has no majority'
    elif ! etcd_members "$1" >/dev/null; then
        echo "$ETCD_IS_LEARNER"
    else
        echo votes
    fi
}

# etcd_may_begin: one that is founded anew may get the id of the former, and a witness of that would win its first election.
etcd_may_begin() {
    local witness
    witness=$(pg_fact WITNESS)
    [ -z "$witness" ] || [ "$("$HERE/ask.sh" tcp "$witness" 2380 2)" != open ] ||
        fail "no etcd is founded anew while the witness runs with the former one: on $witness, systemctl stop etcd"
}

# pg_source ADDRESS: the node that it takes changes from, itself where it writes, "nobody"; 1 where it does not answer.
pg_source() {
    pg_value "$1" "SELECT CASE WHEN pg_is_in_recovery() THEN coalesce((SELECT sender_host FROM pg_stat_wal_receiver), 'nobody') ELSE '$1' END"
}

# pg_part ADDRESS: "primary", "standby", or what it does instead.
pg_part() {
    local source sent
    source=$(pg_source "$1") || source=
    case $source in
    '') echo 'does not answer' ;;
    nobody) echo 'follows nobody' ;;
    "$1") if patroni_is "$1" primary; then echo primary; else echo 'is open for writes, and its Patroni does not say that it leads'; fi ;;
    *)
        # Whether it has caught up only the other side knows.
        sent=$(pg_value "$source" "SELECT state = 'streaming' AND coalesce(replay_lag, '0') < '$PG_BEHIND_SECONDS s'
            FROM pg_stat_replication WHERE client_addr = '$1' ORDER BY backend_start DESC LIMIT 1") || sent=
        if [ "$sent" != t ]; then
            echo "is behind $source"
        elif patroni_is "$1" replica; then
            echo standby
        else
            echo 'runs without its Patroni'
        fi
        ;;
    esac
}

# pg_lacks ADDRESS: why that node does not do its part; nothing when it does.
pg_lacks() {
    local part
    part=$(pg_part "$1")
    case $part in primary | standby) ;; *) echo "PostgreSQL $part" ;; esac
    part=$(etcd_part "$1")
    [ "$part" = votes ] || echo "etcd $part"
}
