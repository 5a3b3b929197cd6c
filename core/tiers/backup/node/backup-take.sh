#!/bin/sh
# How backups come into the repository, and leave it. Sourced by backup.sh.
set -eu

MOMENT= # of which a backup is, where that is not now
DATA=   # see backup_need_data
FORGET_DUE=$STATE/backup/forget-due # since the first backup after which no old ones were removed
# Protocol token for backup/moments.ts, which also reads the output of older scripts. It follows the snapshot id and must never change.
BACKUP_TAKEN_TOKEN=': taken'

backup_need_data() {
    DATA=$(engine data lasting)
    [ -n "$DATA" ] || fail "the database on $(uname -n) does not answer"
}

# backup_snapshots SECONDS WORDS…: there may be thousands, each a file of its own. Which there are the repository says, not the cache.
backup_snapshots() (
    # shellcheck disable=SC2034 # for repository_become_restic
    CACHE=--cache-dir=$STATE/backup/cache within=$1
    shift
    repository_become_restic "$within" --no-lock snapshots --json "$@" </dev/null
)

# backup_listing SECONDS: lines "TIME /FILE ID" of these data, but for what restores have made.
backup_listing() (
    # shellcheck disable=SC2046 # its words
    listed=$(backup_snapshots "$1" $(printf " --tag data=$DATA,why=%s" schedule operator base logs)) || exit 1
    printf '%s\n' "$listed" | grep -oE '"(time|paths|short_id)":\[?"[^"]*"' | cut -d '"' -f 4 | paste -d ' ' - - -
)

# backup_newest FILE <listing: when it began, in seconds since 1970; 0 without one. That of a clock far ahead would keep all others from being due.
backup_newest() {
    awk -v file="/$1" '$2 == file { print $1 }' | date -f - +%s |
        awk -v limit=$(($(date +%s) + 600)) '$1 <= limit && $1 > newest { newest = $1 } END { printf "%d\n", newest }'
}

backup_last_due() (
    now=$(date +%s)
    echo $((now - (now - $(backup_fact HOUR) * 3600) % ($(backup_fact EVERY_HOURS) * 3600)))
)

# backup_tried_enough FILE: which has a byte for each try, that leaves its data there. Twice at once, then once an hour.
backup_tried_enough() { [ -n "$(find "$1" -mmin -55 -size +1c 2>/dev/null)" ]; }

# Databases and stores share the repository, and whoever removes backups needs it alone. restic waits for no lock before 0.16.
was_locked() { grep -q 'is already locked' "$WORK/restic"; }

lets_add() { repository_within 60 cat config >"$WORK/restic" 2>&1 </dev/null || ! was_locked || { sleep 3 && false; }; }

# backup_keep FILE TAGS COMMAND…: what it prints; SNAPSHOT has the id, UNKEPT why there is none.
backup_keep() {
    for _ in 1 2 3 4 5; do
        ! keep_once "$@" || return 0
        was_locked && wait_for 600 lets_add || return 1
    done
    return 1
}

# restic keeps whatever came before the end of its input, so that end does not come of a command that failed.
keep_once() {
    local restic
    rm -f "$WORK/dump" && mkfifo "$WORK/dump"
    repository_become_restic 0 backup --stdin --stdin-filename "$1" --host "$CLUSTER" ${MOMENT:+--time "$MOMENT"} --force \
        --tag "$2,engine=$ENGINE,data=$DATA" <"$WORK/dump" >"$WORK/restic" 2>&1 &
    restic=$! SNAPSHOT=
    shift 2
    exec 7>"$WORK/dump"
    if ("$@") >&7 2>"$WORK/words"; then
        exec 7>&-
        : >"$WORK/words"
        ! wait $restic || SNAPSHOT=$(sed -n 's/^snapshot \([0-9a-f]*\) saved$/\1/p' "$WORK/restic")
    else
        kill $restic 2>/dev/null || :
        wait $restic 2>/dev/null || :
    fi
    UNKEPT=$(cat "$WORK/words" "$WORK/restic" | backup_one_line)
    [ -n "$SNAPSHOT" ]
}

# backup_unlock: only locks of those that have ended.
backup_unlock() { repository_within 60 unlock >/dev/null 2>&1 </dev/null; }

# take WHY: of DATABASE.
take() {
    local began lacking
    began=$(uptime_centiseconds)
    fit_for "$1"
    backup_unlock || :
    backup_keep "$DUMP" "ha-cluster,why=$1" dump_for "$1" || broke_off "$1"
    rm -f "$BROKEN"
    case $1 in schedule | operator) [ -e "$FORGET_DUE" ] || : >"$FORGET_DUE" ;; esac
    log "backup $SNAPSHOT$BACKUP_TAKEN_TOKEN on $(uname -n) in $(seconds_since "$began") s;$(sed -n 's/^processed [0-9]* files,\( .*\) in .*/\1/p' "$WORK/restic") of $DUMPED$DATABASE"
    lacking=$(engine omits | paste -s -d ' ')
    [ -z "$lacking" ] || log "WARNING: $OMITTED: $lacking"
}

dump_for() { engine dump "$DATABASE" && fit_for "$1" && echo "$LAST_LINE"; }

# fit_for WHY: what a restore has half loaded is nobody's backup but that restore's own.
fit_for() {
    [ "$1" = restore ] || case $(engine state) in
    open) ;;
    shut) fail "no backup was taken of $DATABASE: a restore has not come to its end" ;;
    *) fail "no backup was taken: database $DATABASE is not there, or does not answer" ;;
    esac
}

backup_clear_leftovers() {
    if [ "$(backup_fact APPEND_ONLY)" != true ] && backup_unlock; then repository_within 600 prune >/dev/null 2>&1 </dev/null || :; fi
}

# broke_off WHY: what it has left there is not cleared away while applications are shut out.
broke_off() {
    echo >>"$BROKEN"
    [ "$1" = restore ] || backup_clear_leftovers
    fail "no backup was taken of $DATABASE: $UNKEPT"
}

# forget: by the time before the newest one of each database, so that backups which have ceased don't run out. And of these data alone: a
# cluster that was built anew has yet to be given those of the one before.
forget() {
    if [ "$(backup_fact APPEND_ONLY)" = true ] || { backup_unlock || :; { [ -n "$LOGS_FAILED" ] || logs_forget; } &&
        repository_within 0 forget --quiet --prune --tag "ha-cluster,data=$DATA" --group-by paths --keep-within "$(backup_fact KEEP_DAYS)d"; } \
        >"$WORK/restic" 2>&1 </dev/null; then
        rm "$FORGET_DUE"
    elif was_locked && [ -z "$(find "$FORGET_DUE" -mmin +1440)" ]; then
        log "the repository is in use, so old backups are removed later"
    else
        was_locked || rm "$FORGET_DUE"
        fail "the backup is there, but old ones could not be removed: $(backup_one_line <"$WORK/restic")"
    fi
}

# take_all schedule|operator: one that fails keeps no other from being taken.
take_all() {
    local waits name
    backup_need_data
    backup_listing 300 >"$WORK/listing"
    apart logs_due "$1"
    LOGS_FAILED=$ONE_FAILED waits='' # where no base is taken any more, the last one must not run out
    for name in $(databases); do
        choose "$name"
        if [ "$1" = schedule ]; then
            [ "$(backup_newest "$DUMP" <"$WORK/listing")" -lt "$(backup_last_due)" ] || continue
            ! backup_tried_enough "$BROKEN" || { waits=yes && continue; }
        fi
        apart take "$1"
    done
    # The oldest may be the one that is being restored.
    [ ! -e "$FORGET_DUE" ] || [ -n "$(all_shut)" ] || forget
    [ -z "$ONE_FAILED" ] || exit 1
    [ -n "$waits" ] || rm -f "$LAST_FAILURE"
}

# backup_due: makes no repository, which would hide that all backups are gone.
backup_due() {
    repository_opens || fail "backups can't go to $(backup_place): $RESTIC_SAID"
    take_all schedule
}
