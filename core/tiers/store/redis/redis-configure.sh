#!/bin/sh
# What Redis and Sentinel keep in their own folder. Runs as their user, with the variables of their units; see redis.ts.
#
#   redis-configure.sh server|sentinel  before each start: its configuration, of what was pushed and what it has learnt since
#   redis-configure.sh join WRITER      a fresh machine's first; its own address where it founds
#   redis-configure.sh follow WRITER    a stopped server is to start as a replica of that one
#   redis-configure.sh passwords        both use and accept those of the variables, without a restart
#   redis-configure.sh end_writer       takes no more writes, and ends when replicas have all; its unit is to be stopped at once
#   redis-configure.sh tell_server      commands on standard input, each of which has to be answered by OK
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

hashes() {
    local password
    for password; do printf ' #%s' "$(printf %s "$password" | sha256sum | cut -c 1-64)"; done
}

# Applications can't change who writes: not by publishing to __sentinel__:hello either, which Sentinels believe. A pattern that is
# subscribed to has to be allowed letter by letter, hence the selector. "local" is this script, whatever becomes of the other passwords.
# shellcheck disable=SC2086 # one word per password
users() {
    echo "user default on resetpass$(hashes $CLIENT_PASSWORD ${OTHER_CLIENT_PASSWORDS-}) ~* &* +@all -@admin -publish" \
        "clearselectors (+publish &[^_]* &_[^_]* &__[^s]*)"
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

# In milliseconds; 0 before it has had the data.
last_write() {
    if [ -e empty ]; then echo 0; else stat -c %.3Y appendonlydir/* 2>/dev/null | tr -d . | sort -n | tail -n 1 | grep . || echo 0; fi
}

# It starts as a replica that nobody may choose, a former writer as one of nobody; see redis-return.sh.
server() {
    local pushed learnt
    pushed=$(cat $PUSHED/redis.conf)
    learnt=$(grep '^replicaof ' redis.conf) || [ -e alone ] || learnt="replicaof $NODE 1"
    users | replace users.acl
    replace redis.conf <<END
$pushed
dir $PWD
aclfile $PWD/users.acl
maxmemory $(memory)
masterauth $PEER_PASSWORD
$learnt
replica-priority 0
proc-title-template "{title} {listen-addr} last-write $(last_write)"
END
}

# By its address: a machine made anew would else be a fourth voter, as Sentinels forget none.
identity() { printf %s "$1" | sha1sum | cut -c 1-40; }

# It knows all from its start: by itself it learns of replicas every 10 s, and only from a writer that lives.
sentinel() {
    local pushed learnt writer place
    pushed=$(cat $PUSHED/sentinel.conf)
    learnt=$(grep -E '^sentinel (monitor|[a-z]+-epoch) ' sentinel.conf)
    writer=$(echo "$learnt" | awk '$2 == "monitor" { print $4 }')
    {
        echo "$learnt"
        echo "$pushed"
        # Not among what is pushed, for which running clusters would change their writer.
        echo "sentinel notification-script writer ${0%/*}/redis-notified.sh"
        echo "sentinel myid $(identity "$NODE")"
        echo "sentinel auth-pass writer $PEER_PASSWORD"
        for place in $PLACES; do
            [ "$place" = "$writer" ] || echo "sentinel known-replica writer $place $PORT"
            [ "$place" = "$NODE" ] || echo "sentinel known-sentinel writer $place 26379 $(identity "$place")"
        done
    } | replace sentinel.conf
}

join() {
    head -c 24 /dev/urandom | base64 | replace local-password
    echo "sentinel monitor writer $1 $PORT 2" | replace sentinel.conf
    if [ "$1" = "$NODE" ]; then
        rm -f empty
        touch alone
        replace redis.conf </dev/null
    else
        touch empty
        follow "$1"
    fi
}

follow() { echo "replicaof $1 $PORT" | replace redis.conf; }

# tell PORT <commands: not on a command line, which everybody can read. redis-cli ends with 0 whatever the answer is.
tell() {
    local answers
    answers=$(timeout 10 redis-cli -h "$NODE" -p "$1" 2>&1 | sort -u)
    [ "$answers" = OK ] || {
        echo "port $1 of Redis does not do what it is told: ${answers:-no answer}" >&2
        exit 1
    }
}

tell_server() { { echo "AUTH local $(cat local-password)" && cat; } | tell "$PORT"; }

position() { REDISCLI_AUTH=none timeout 1 redis-cli --user check -h "$1" INFO replication | grep -E '^master_repl(id|_offset):'; }

replicas_have_all() {
    local own peer
    own=$(position "$NODE") || return 1
    for peer in $PEERS; do [ "$(position "$peer")" = "$own" ] || return 1; done
}

# By itself it waits for the word that replicas send once a second. They are asked instead, for less time than the pause lasts.
end_writer() {
    local how=SHUTDOWN
    echo 'CLIENT PAUSE 10000 WRITE' | tell_server
    if replicas_have_all || replicas_have_all; then how='SHUTDOWN NOW'; fi
    echo "$how" | REDISCLI_AUTH=$(cat local-password) timeout 2 redis-cli --user local -h "$NODE"
    [ "$how" = SHUTDOWN ] || elect_now
}

tell_sentinel() { timeout 1 redis-cli -p 26379 -h "$@"; }

# Sentinels would wait for downAfter. FAILOVER chooses by offsets of up to 10 s ago, so replicas have to be alike. It asks for no votes
# either, and another Sentinel might win the same epoch: those that have voted stand back (sentinelVoteLeader).
elect_now() {
    local id epoch peer
    id=$(identity "$NODE") epoch=$(sed -n 's/^sentinel current-epoch //p' sentinel.conf)
    [ "$(tell_sentinel "$NODE" SENTINEL get-master-addr-by-name writer | sed -n 1p)" = "$NODE" ] || return 0
    for peer in $PEERS; do
        [ "$(tell_sentinel "$peer" SENTINEL is-master-down-by-addr "$NODE" "$PORT" $((epoch + 1)) "$id" | sed 1d | xargs)" = "$id $((epoch + 1))" ] || return 0
    done
    tell_sentinel "$NODE" SENTINEL FAILOVER writer >/dev/null
}

# One that is stopped reads them at its start.
passwords() {
    if systemctl -q is-active redis-server; then
        { users | sed 's/^user/ACL SETUSER/' && echo "CONFIG SET masterauth $PEER_PASSWORD"; } | tell_server
    fi
    if systemctl -q is-active redis-sentinel; then echo "SENTINEL SET writer auth-pass $PEER_PASSWORD" | tell 26379; fi
}

"$@"
