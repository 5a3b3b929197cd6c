#!/bin/sh
# The way back of a backup. Sourced by backup.sh.
set -eu

SCRATCH=/var/lib/ha-cluster-scratch # not in STATE, which is root's alone
SCRATCH_UNIT=ha-cluster-scratch.service
FLAVOR_KEY=database.flavor # unless a store says its own
SPARE_KIB=524288 # of the disk, for the database that serves
SCRATCH_FULL_CODE='[scratch-disk-full]' # error code for backup/restore.ts, which then suggests --skip-test-restore

restore_free_kib() { df -Pk /var/lib | awk 'NR == 2 { print $4 }'; }

# restore_fetch ID [FILE]: prints its dump, or that; WORK/unread says what went wrong, as a pipeline won't. Without a lock, which a full disk has no room for.
restore_fetch() {
    rm -f "$WORK/unread"
    repository_within 0 --no-lock dump "$1" "/${2:-$DUMP}" 2>"$WORK/restic" </dev/null || backup_one_line <"$WORK/restic" >"$WORK/unread"
}

# restore_scratch_run USER COMMAND…: a database that nobody can reach but root, by its socket.
restore_scratch_run() {
    local user="$1"
    shift
    systemd-run -q --collect --unit $SCRATCH_UNIT --uid "$user" --nice 10 -p OOMScoreAdjust=1000 -p PrivateNetwork=yes \
        -p ProtectSystem=strict -p ReadWritePaths=$SCRATCH -p NoNewPrivileges=yes -p KillSignal=KILL "$@"
}

restore_scratch_stop() {
    [ -e $SCRATCH ] || return 0
    systemctl stop $SCRATCH_UNIT 2>/dev/null || :
    rm -rf $SCRATCH
}

# scratch_watch: how much room a dump needs nobody knows before.
scratch_watch() {
    while [ -e $SCRATCH ] && [ -e /proc/$$ ] && [ "$(restore_free_kib)" -ge $SPARE_KIB ]; do sleep 0.2; done
    [ -e $SCRATCH ] || return 0
    echo "The scratch instance on $(uname -n) was stopped: less than $((SPARE_KIB / 1024)) MiB of disk space was left. $SCRATCH_FULL_CODE" >"$WORK/short"
    restore_scratch_stop
}

restore_scratch_room() {
    [ ! -e $SCRATCH ] || return 0
    [ "$(restore_free_kib)" -ge $((SPARE_KIB * 2)) ] || fail "Cannot start a scratch instance on $(uname -n): only $(($(restore_free_kib) / 1024)) MiB of disk space is free. $SCRATCH_FULL_CODE"
    mkdir $SCRATCH
    scratch_watch 8>&- 9>&- >/dev/null 2>&1 &
}

restore_scratch_begin() {
    restore_scratch_room
    # shellcheck disable=SC2034 # for the engines
    IN_SCRATCH=yes
}

restore_try() {
    local began
    began=$(uptime_centiseconds)
    restore_read "$1"
    restore_scratch_begin
    engine scratch >"$WORK/words" 2>&1 || fail "the scratch instance does not start: $(backup_one_line <"$WORK/words")
$(recent_logs $SCRATCH_UNIT)"
    engine make "$DATABASE"
    load "$1" "$DATABASE"
    log "backup $1: restored into a scratch instance on $(uname -n) in $(seconds_since "$began") s; $COMPARED"
}

restore_check() {
    restore_try "$1"
    [ "$(backup_fact APPEND_ONLY)" != true ] || check_append_only
}

# check_append_only: tries what an intruder would, on a snapshot that is there for nothing else.
check_append_only() {
    local mend bait
    mend='allow this key nothing but the command in docs/backups.md, "Backups that an intruder cannot delete"'
    [ "$($(backup_ssh) echo a shell </dev/null 2>/dev/null)" != 'a shell' ] || fail "$(backup_place) runs whatever these servers ask: $mend"
    [ -n "$(bait)" ] || echo bait | repository_within 120 backup --quiet --stdin --tag bait
    bait=$(bait)
    [ -n "$bait" ] || fail "$(backup_place) does not say what it has"
    # A refusal is tried again and again.
    repository_within 10 forget "$bait" >"$WORK/restic" 2>&1 </dev/null || :
    backup_unlock || :
    [ "$(bait)" = "$bait" ] || fail "$(backup_place) lets these servers delete backups: $mend"
    grep -q 403 "$WORK/restic" || fail "whether $(backup_place) lets these servers delete can't be told: $(backup_one_line <"$WORK/restic")"
    log "$(backup_place) lets these servers delete nothing"
}

bait() { repository_within 60 --no-lock snapshots --json --tag bait </dev/null | grep -o '"short_id":"[^"]*"' | cut -d '"' -f 4 | head -n 1; }

# restore_need_room ID TIMES: for so many times its dump, and its log.
restore_need_room() {
    local times bytes needed
    times=$(($2 + $(log_size)))
    [ $times -gt 0 ] || return 0
    bytes=$(repository_within 600 --no-lock stats --json "$1" </dev/null | sed -n 's/.*"total_size":\([0-9]*\).*/\1/p')
    needed=$((${bytes:-0} * times / 1024 + SPARE_KIB))
    [ "$(restore_free_kib)" -ge $needed ] || fail "backup $1 may need $((needed / 1024)) MiB on every server, and $(uname -n) has $(($(restore_free_kib) / 1024)): give them a larger \`$FLAVOR_KEY\`"
}

load_anew() {
    engine drop "$DATABASE"
    engine make "$DATABASE"
    load "$1" "$DATABASE"
}

restore_replace() {
    local began
    trap 'exit 3' EXIT
    need_lock
    trap 'tidy; exit 3' EXIT
    is_shut || fail "applications are not shut out"
    lock_server
    restore_read "$1"
    if [ "$2" != discard ]; then
        backup_need_data
        take restore
    fi
    wait_for 15 is_writer || fail "$(uname -n) is not the writer any more"
    began=$(uptime_centiseconds)
    trap 'tidy; exit 1' EXIT
    : >"$HALF"
    apart load_anew "$1"
    # It could be read a moment ago: another server has pruned the repository under it.
    if [ -n "$ONE_FAILED" ]; then
        [ -e "$WORK/unread" ] || exit 1
        load_anew "$1"
    fi
    engine open
    rm "$HALF"
    trap tidy EXIT
    log "backup $1: restored as $CALLED $DATABASE in $(seconds_since "$began") s; applications are let in"
}
