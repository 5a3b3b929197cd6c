#!/bin/sh
# What Redis and Sentinel keep in their own folder. Runs as their user, with the variables of their units; see redis.ts.
#
#   redis-configure.sh server|sentinel  before each start: its configuration, of what was pushed and what it has learnt since
#   redis-configure.sh join WRITER      a fresh machine's first; its own address where it founds
#   redis-configure.sh follow WRITER    a stopped server is to start as a replica of that one
#   redis-configure.sh passwords        both use and accept those of the variables, without a restart
#   redis-configure.sh promotable       in the background: when this server has caught up, it is as good a successor as any
# shellcheck disable=SC2153 # the units' variables
set -eu
umask 077
cd /var/lib/redis

PUSHED=/etc/redis-ha-cluster

# replace FILE <text: whole or not at all, also when the power goes.
replace() {
    cat >"$1.new"
    sync "$1.new"
    mv "$1.new" "$1"
    sync .
}

hashes() { for password; do printf ' #%s' "$(printf %s "$password" | sha256sum | cut -c 1-64)"; done; }

# Applications can't change who writes. "local" is this script, whatever becomes of the other passwords.
# shellcheck disable=SC2086 # one word per password
users() {
    echo "user default on resetpass$(hashes $CLIENT_PASSWORD ${OTHER_CLIENT_PASSWORDS-}) ~* &* +@all -@admin"
    echo "user peer on resetpass$(hashes $PEER_PASSWORD ${OTHER_PEER_PASSWORDS-}) ~* &* +@all"
    echo "user local on resetpass$(hashes "$(cat local-password)") +@all"
    echo "user check on nopass -@all +info"
}

# Half: rewriting the log forks, and whatever is written meanwhile is there twice.
memory() {
    {
        awk '$1 == "MemTotal:" { printf "%.0f\n", $2 * 1024 }' /proc/meminfo
        cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null || :
    } | grep -x '[0-9]*' | sort -n | awk 'NR == 1 { printf "%.0f\n", $1 / 2 }'
}

# Sentinels choose by the offset of replication, which the log on disk does not keep: after a power cut one that was away for a day
# could win. So until it has caught up, the later its last write, the lower its priority, which is better. 0 is never chosen.
priority() {
    written=$(stat -c %Y appendonlydir/* 2>/dev/null | sort -n | tail -n 1)
    if [ -z "$written" ] || grep -qx 'replica-priority 0' redis.conf; then echo 0; else echo $((3800000000 - written)); fi
}

server() {
    pushed=$(cat $PUSHED/redis.conf)
    learnt=$(sed -n '/^replicaof /p' redis.conf)
    users | replace users.acl
    replace redis.conf <<END
$pushed
dir $PWD
aclfile $PWD/users.acl
maxmemory $(memory)
masterauth $PEER_PASSWORD
$learnt
replica-priority $(priority)
END
}

# By its address: a machine made anew would else be a fourth voter, as Sentinels forget none.
identity() { printf %s "$1" | sha1sum | cut -c 1-40; }

# It knows all from its start: by itself it learns of replicas every 10 s, and only from a writer that lives.
sentinel() {
    pushed=$(cat $PUSHED/sentinel.conf)
    learnt=$(grep -E '^sentinel (monitor|[a-z]+-epoch) ' sentinel.conf)
    writer=$(echo "$learnt" | awk '$2 == "monitor" { print $4 }')
    {
        echo "$learnt"
        echo "$pushed"
        echo "sentinel myid $(identity "$NODE")"
        echo "sentinel auth-pass writer $PEER_PASSWORD"
        for place in $PLACES; do
            [ "$place" = "$writer" ] || echo "sentinel known-replica writer $place $PORT"
            [ "$place" = "$NODE" ] || echo "sentinel known-sentinel writer $place 26379 $(identity "$place")"
        done
    } | replace sentinel.conf
}

# Until it has the data it must not become the writer: all others would take its emptiness over.
join() {
    head -c 24 /dev/urandom | base64 | replace local-password
    echo "sentinel monitor writer $1 $PORT 2" | replace sentinel.conf
    if [ "$1" != "$NODE" ]; then printf 'replicaof %s %s\nreplica-priority 0\n' "$1" "$PORT"; fi | replace redis.conf
}

follow() { echo "replicaof $1 $PORT" | replace redis.conf; }

# tell PORT <commands: not on a command line, which everybody can read. redis-cli ends with 0 whatever the answer is.
tell() {
    answers=$(timeout 10 redis-cli -h "$NODE" -p "$1" 2>&1 | sort -u)
    [ "$answers" = OK ] || {
        echo "port $1 of Redis does not do what it is told: ${answers:-no answer}" >&2
        exit 1
    }
}

tell_server() { { echo "AUTH local $(cat local-password)" && cat; } | tell "$PORT"; }

# One that is stopped reads them at its start.
passwords() {
    if systemctl -q is-active redis-server; then
        { users | sed 's/^user/ACL SETUSER/' && echo "CONFIG SET masterauth $PEER_PASSWORD"; } | tell_server
    fi
    if systemctl -q is-active redis-sentinel; then echo "SENTINEL SET writer auth-pass $PEER_PASSWORD" | tell 26379; fi
}

caught_up() {
    REDISCLI_AUTH=none redis-cli -h "$NODE" --user check INFO replication | grep -qE '^(role:master|master_link_status:up)'
}

promotable() {
    until caught_up && printf 'CONFIG SET replica-priority 100\nCONFIG REWRITE\n' | tell_server; do sleep 0.5; done &
}

"$@"
