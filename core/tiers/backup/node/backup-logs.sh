#!/bin/sh
# What a database was at any moment: a base, which is a copy of the whole server, and the server's own log from there on, in parts.
# Sourced by backup.sh. Each node has a log of its own, which a start may exchange for another: so a chain is of one run of one node.
#
# logs-ENGINE.sh has, as functions ENGINE_NAME:
#   log_size              prints how much of it a load leaves on the disk for a while, in sizes of its dump; spare gives that room back
#   run                   prints what tells this run of the server from others
#   position              prints from where on a base that is begun now needs the log
#   base                  prints it
#   mark                  prints "SECOND POSITION": all that was acknowledged before that second is here, up to there
#   has_logs FROM TO      whether none between these positions is gone; logs FROM TO prints them as a tar
#   replay_base           brings its standard input into SCRATCH
#   replay SECOND         and then the logs of SCRATCH/logs, up to that second; afterwards the scratch instance answers
set -eu

CHAIN=$STATE/backup/chain # "RUN BASE FROM PART POSITION": the base is good from that second on; the next part, and where it begins
BASES=$STATE/backup/bases # a byte for each that was begun since the chain of the newest went on

keeps_logs() { [ -n "$(backup_fact LOG_DAYS)" ]; }

log_size() { if keeps_logs; then engine log_size; else echo 0; fi; }

# logs_spare: all nodes log the same, and would be full together.
logs_spare() { ! keeps_logs || [ "$(restore_free_kib)" -ge $((SPARE_KIB * 4)) ] || engine spare || :; }

note_chain() { echo "$*" >"$CHAIN.new" && mv "$CHAIN.new" "$CHAIN"; }

# logs_send: the next part of this node's chain; CHAIN is gone where that has come to its end.
logs_send() {
    local run base from part position marked
    [ -s "$CHAIN" ] || return 0
    read -r run base from part position <"$CHAIN"
    marked=$(engine mark 2>"$WORK/words") || fail "the log was not kept: $(backup_one_line <"$WORK/words")"
    if [ "$run" != "$(this_run)" ] || ! engine has_logs "$position" "${marked#* }"; then
        rm "$CHAIN"
        return
    fi
    backup_keep logs.tar "ha-cluster-logs,why=logs,base=$base,part=$part,from=$from,until=${marked% *}" engine logs "$position" "${marked#* }" ||
        fail "the log was not kept: $UNKEPT"
    note_chain "$run" "$base" "$from" $((part + 1)) "${marked#* }"
    [ "$part" -eq 1 ] || [ "$from" -lt "$(backup_last_due)" ] || rm -f "$BASES"
    log "log: kept until $(logs_utc "${marked% *}") UTC"
}

this_run() { echo "$(engine run)@$(backup_fact PLACE)"; }

# end_broken_chain: where the repository has lost its base or a part, nothing that is sent after that can be replayed.
end_broken_chain() {
    local base part kept
    read -r _ base _ part _ <"$CHAIN"
    backup_snapshots 300 --tag "base=$base" >"$WORK/parts"
    kept=$(grep -o '"part=[0-9]*"' "$WORK/parts" | tr -cd '0-9\n' | sort -u | awk -v next_part="$part" '$1 < next_part + 0' | wc -l)
    if [ "$kept" -eq $((part - 1)) ] && grep -q "$base\$" "$WORK/listing"; then return; fi
    log "log: the repository has lost base $base, or a part after it"
    rm "$CHAIN"
}

# logs_due WHY: after backup_listing. A new base with each backup of the schedule, so that no replay is longer than that.
logs_due() {
    local new_run begins
    keeps_logs || return 0
    backup_unlock || :
    [ ! -s "$CHAIN" ] || end_broken_chain
    logs_send
    [ ! -s "$CHAIN" ] || [ "$(cut -d ' ' -f 3 "$CHAIN")" -lt "$(backup_last_due)" ] || return 0
    [ "$1" = operator ] || ! backup_tried_enough "$BASES" || fail "the log was not kept: two bases in a row came to nothing (docs/backups.md, \"To a moment\")"
    echo >>"$BASES"
    new_run=$(this_run)
    begins=$(engine position)
    backup_keep base "ha-cluster-logs,why=base" engine base || {
        backup_clear_leftovers
        fail "no base for the log was taken: $UNKEPT"
    }
    set -- "$new_run" "$SNAPSHOT" $(($(date +%s) + 1)) 1 "$begins"
    log "log: base $SNAPSHOT taken on $(uname -n)"
    # Until that second has begun; the chain before goes up to there.
    sleep 1
    logs_send
    note_chain "$@"
    logs_send
    [ -e "$CHAIN" ] || fail "the log was not kept: the database has cleared it away, or restarted, while its base was taken"
}

# logs_forget: a base lasts until the next one is due.
logs_forget() {
    ! keeps_logs || repository_within 0 forget --quiet --prune --tag "ha-cluster-logs,data=$DATA" --group-by '' \
        --keep-within "$(backup_fact LOG_DAYS)d$(backup_fact EVERY_HOURS)h"
}

logs_utc() { date -u -d "@$1" '+%F %T'; }

# logs_replay SECOND BASE PART…: into a scratch instance.
logs_replay() {
    local began second base part
    began=$(uptime_centiseconds) second=$1 base=$2
    shift 2
    restore_scratch_begin
    mkdir "$SCRATCH/logs"
    for part in "$@"; do unpack "$part" logs.tar tar -x --no-same-owner -C "$SCRATCH/logs"; done
    unpack "$base" base engine replay_base
    engine replay "$second" >"$WORK/words" 2>&1 || fail "the log does not replay: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_one_line)"
    log "log: base $base and $# part(s) replayed up to $(logs_utc "$second") UTC, in a scratch instance on $(uname -n), in $(seconds_since "$began") s"
}

# unpack ID FILE COMMAND…
unpack() {
    local id file code
    id=$1 file=$2 code=0
    shift 2
    restore_fetch "$id" "$file" | { "$@" || code=$?; cat >/dev/null; exit $code; } >"$WORK/words" 2>&1 || code=$?
    [ ! -e "$WORK/unread" ] || fail "$file of $id can't be read: $(cat "$WORK/unread")"
    [ $code -eq 0 ] || fail "$file of $id does not load: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_one_line)"
}

# logs_moment CLUSTER DATA SECOND BASE PART…: takes the backup that this cluster would have taken then.
logs_moment() {
    # shellcheck disable=SC2034 # for backup_keep
    CLUSTER=$1 DATA=$2 MOMENT=$(logs_utc "$3")
    shift 2
    logs_replay "$@"
    engine has "$DATABASE" || fail "there was no database $DATABASE at that moment"
    ! is_shut || fail "a restore of $DATABASE was under way at that moment: choose one before it, or after"
    take moment
}
