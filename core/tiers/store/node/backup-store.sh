#!/bin/sh
# What backup.sh asks, as far as it is the same for all stores. Sourced by backup-NAME.sh, which has dump_name, OMITTED where it omits
# something, and stored_scratch. All else backup-NAME.py does, unless there is a function stored_WHAT for it:
#   writer, data, dump, drop, dismiss
#   state [shut|open]   prints it, or sets it; in the store itself, for servers that are away or yet to come
#   read <dump    refuses one that is not whole
#   load <dump    into an empty store; compares, and prints what it has brought
#   beside        prints what a copy is called; refuses where there is one
# Where BESIDE has a backup's id, drop, read and load are of its copy beside the data.
# shellcheck disable=SC2034 # for backup.sh
set -eu

. "$HERE/role-store.sh"

NODE=$(store_fact NODE)
NODES=$(echo "$NODE $(store_fact PEERS)" | xargs -n 1 | sort -V)
OWN=$ENGINE
CALLED=store
FLAVOR_KEY=stores.$ENGINE.flavor
BESIDE=
DUMPED=
OMITTED=
COMPARED='it has all that the backup has'

engine() {
    if command -v "stored_$1" >/dev/null; then "stored_$1" "${2-}"; else stored_by_python "$@"; fi
}

# The scratch instance has a network of its own.
stored_by_python() {
    set -- env "LAST_LINE=$LAST_LINE" "SCRATCH=$SCRATCH" "IN_SCRATCH=$IN_SCRATCH" "BESIDE=$BESIDE" "$HERE"/backup-"$ENGINE".py "$@"
    [ -z "$IN_SCRATCH" ] || set -- nsenter --net --target "$(unit_property "$SCRATCH_UNIT" MainPID)" "$@"
    "$@"
}

# scratch_answers: for wait_for.
scratch_answers() {
    systemctl -q is-active "$SCRATCH_UNIT" || return 2
    stored_by_python scratch_answers 2>/dev/null || { sleep 0.5 && false; }
}

databases() { echo "$OWN"; }

stored_well() { [ -z "$(call_store_hook node_problem "$1")" ]; }

stored_writer() { stored_by_python writer 2>/dev/null; }

stored_data() { if [ -n "$1" ]; then stored_by_python data "$1"; else stored_by_python data 2>/dev/null || :; fi; }

stored_owner() { :; }

stored_make() { :; }

stored_omits() { [ -z "$OMITTED" ] || stored_by_python omits; }

# with_dump ID WHAT WORDS: has the engine do that with it.
with_dump() {
    local code
    code=0
    restore_fetch "$1" | { engine "$2" || code=$?; cat >/dev/null; exit $code; } >"$WORK/found" 2>"$WORK/words" || code=$?
    [ ! -e "$WORK/unread" ] || fail "backup $1 can't be read: $(cat "$WORK/unread")"
    [ $code -eq 0 ] || fail "backup $1 $3: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_one_line)"
    cat "$WORK/found" 2>/dev/null || :
}

restore_read() { with_dump "$1" read "can't be restored"; }

load() { if command -v stored_load >/dev/null; then stored_load "$1"; else with_dump "$1" load 'does not load'; fi; }

restore_beside() {
    local began
    began=$(uptime_centiseconds) BESIDE=${1:?}
    lock_server
    BESIDE_NAME=$(engine beside)
    restore_read "$1"
    restore_need_room "$1" 2 # with indexes, or the log that is rewritten
    trap 'engine drop "$DATABASE" || echo "a part of the copy is left ($BESIDE_NAME): delete it" >&2; tidy' EXIT
    load "$1"
    trap tidy EXIT
    log "backup $1: restored as $BESIDE_NAME in $(seconds_since "$began") s; all else is as it was"
}

stored_state() { if [ -e "$STORE_SHUT" ]; then echo shut; else stored_by_python state 2>/dev/null || :; fi; }

# A unit, so that it outlasts a boot. nftables.service flushes all tables when it stops.
keep_out() {
    cat >"$STORE_SHUT.new" <<END
[Unit]
Description=Keeps applications out until a restore has come to its end
After=nftables.service
PartOf=nftables.service
Before=$(store_fact UNITS)

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/nft "table ip ha_cluster_shut { chain input { type filter hook input priority -1; \
tcp dport $(store_fact PORT) ip saddr != { $(store_fact PLACES | tr ' ' ,) } reject with tcp reset; }; }"
ExecStop=-/usr/sbin/nft delete table ip ha_cluster_shut

[Install]
WantedBy=multi-user.target
END
    chmod 0644 "$STORE_SHUT.new"
    mv "$STORE_SHUT.new" "$STORE_SHUT"
    systemctl -q enable --now "${STORE_SHUT##*/}"
    sync "$STORE_SHUT" "${STORE_SHUT%/*}" "${STORE_SHUT%/*}/multi-user.target.wants"
}

let_in() {
    [ -e "$STORE_SHUT" ] || return 0
    systemctl -q disable --now "${STORE_SHUT##*/}"
    rm "$STORE_SHUT"
    systemctl daemon-reload
}

# Under a lock of its own: the timer must not act on what it has read before a restore began.
follow() (
    flock 6
    state=$(stored_by_python state)
    if [ "$state" = shut ]; then keep_out; else let_in; fi
) 6>"$STATE/shut-lock"

stored_shut() {
    stored_by_python state shut
    follow
}

stored_disconnect() {
    (flock 6 && keep_out) 6>"$STATE/shut-lock"
    ! store_serves || stored_by_python dismiss
}

stored_open() {
    stored_by_python state open
    follow
}
