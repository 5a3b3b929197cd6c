#!/bin/sh
# The backup hooks that all stores share; backup.sh lists them. Sourced by backup-NAME.sh, which defines dump_file_name,
# store_backup_start_scratch_instance and, if its dumps omit anything, OMITTED_MESSAGE.
#
# A hook is the function store_backup_HOOK if that exists, and otherwise the command of the same name in backup-NAME.py.
# That script's commands are:
#   writer, data        print the writer's address, and the dataset ID
#   dump, drop          print a dump of the data, and delete the data
#   omits               prints what a dump omits
#   dismiss             closes the applications' connections
#   scratch_answers     succeeds once the scratch instance responds
#   state [shut|open]   prints or sets the lockout state. It is saved in the store itself, so that it also reaches
#                       servers that are down or are created later
#   read <dump          fails if the dump is incomplete
#   load <dump          loads the dump into an empty store, verifies the result and prints a summary
#   beside              prints the name for a restored copy, and fails if that copy already exists
# If the environment variable BESIDE holds a backup ID, then drop, read and load act on the copy, not on the live data.
# shellcheck disable=SC2034 # used by backup.sh
set -eu

. "$HERE/role-store.sh"

NODE=$(store_setting NODE)
NODES=$(echo "$NODE $(store_setting PEERS)" | xargs -n 1 | sort -V)
DEFAULT_DATABASE=$ENGINE
TARGET_NOUN=store
FLAVOR_KEY=stores.$ENGINE.flavor
COPY_BACKUP_ID=
DUMP_LABEL=
OMITTED_MESSAGE=
VERIFIED_MESSAGE='the restored data matches the backup'

call_backup_hook() {
    if command -v "store_backup_$1" >/dev/null; then "store_backup_$1" "${2-}"; else run_backup_python "$@"; fi
}

# Runs a command of backup-NAME.py. The temporary instance that tests a restore is reachable only inside its own network
# namespace.
run_backup_python() {
    set -- env "LAST_LINE=$DUMP_TRAILER" "SCRATCH=$SCRATCH" "IN_SCRATCH=$IN_SCRATCH" "BESIDE=$COPY_BACKUP_ID" "$HERE"/backup-"$ENGINE".py "$@"
    [ -z "$IN_SCRATCH" ] || set -- nsenter --net --target "$(unit_property "$SCRATCH_UNIT" MainPID)" "$@"
    "$@"
}

# is_store_scratch_instance_ready: returns 2 if the scratch instance has exited, which makes wait_for give up.
is_store_scratch_instance_ready() {
    systemctl -q is-active "$SCRATCH_UNIT" || return 2
    run_backup_python scratch_answers 2>/dev/null || { sleep 0.5 && false; }
}

list_databases() { echo "$DEFAULT_DATABASE"; }

store_backup_is_healthy() { [ -z "$(call_store_hook node_problem "$1")" ]; }

store_backup_find_writer() { run_backup_python writer 2>/dev/null; }

store_backup_dataset_id() { if [ -n "$1" ]; then run_backup_python data "$1"; else run_backup_python data 2>/dev/null || :; fi; }

store_backup_database_owner() { :; }

store_backup_create_database() { :; }

store_backup_drop_database() { run_backup_python drop "$1"; }

store_backup_list_dump_omissions() { [ -z "$OMITTED_MESSAGE" ] || run_backup_python omits; }

# pipe_dump_to_hook ID HOOK ACTION: passes the backup's dump to the hook. ACTION is the verb for the error message.
pipe_dump_to_hook() {
    local code
    code=0
    restore_download_dump "$1" | { call_backup_hook "$2" || code=$?; cat >/dev/null; exit $code; } >"$WORK/found" 2>"$WORK/words" || code=$?
    [ ! -e "$WORK/unread" ] || fail "Cannot read backup $1: $(cat "$WORK/unread")"
    [ $code -eq 0 ] || fail "Cannot $3 backup $1: $(cat "$WORK/short" "$WORK/words" 2>/dev/null | backup_summarize_error)"
    cat "$WORK/found" 2>/dev/null || :
}

restore_verify_dump() { pipe_dump_to_hook "$1" read restore; }

load_and_verify_dump() { if command -v store_backup_load_dump >/dev/null; then store_backup_load_dump "$1"; else pipe_dump_to_hook "$1" load load; fi; }

restore_as_copy() {
    local began
    began=$(uptime_centiseconds) COPY_BACKUP_ID=${1:?}
    lock_server
    COPY_NAME=$(call_backup_hook beside)
    restore_verify_dump "$1"
    restore_require_disk_space "$1" 2 # twice the dump size, to allow for indexes or a log rewrite
    trap 'call_backup_hook drop_database "$DATABASE" || echo "Cannot remove the incomplete copy ($COPY_NAME). Delete it manually." >&2; remove_temporary_data' EXIT
    load_and_verify_dump "$1"
    trap remove_temporary_data EXIT
    log "backup $1: restored as $COPY_NAME in $(seconds_since "$began") s; the live data is unchanged"
}

store_backup_client_lockout_state() { if [ -e "$STORE_BLOCK_CLIENTS_UNIT" ]; then echo shut; else run_backup_python state 2>/dev/null || :; fi; }

# The firewall rule is a systemd unit, so that it survives a reboot. It restarts with nftables.service, which flushes
# all tables when it stops.
enable_lockout_firewall() {
    cat >"$STORE_BLOCK_CLIENTS_UNIT.new" <<END
[Unit]
Description=Keeps applications out until a restore has come to its end
After=nftables.service
PartOf=nftables.service
Before=$(store_setting UNITS)

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/sbin/nft "table ip ha_cluster_shut { chain input { type filter hook input priority -1; \
tcp dport $(store_setting PORT) ip saddr != { $(store_setting PLACES | tr ' ' ,) } reject with tcp reset; }; }"
ExecStop=-/usr/sbin/nft delete table ip ha_cluster_shut

[Install]
WantedBy=multi-user.target
END
    chmod 0644 "$STORE_BLOCK_CLIENTS_UNIT.new"
    mv "$STORE_BLOCK_CLIENTS_UNIT.new" "$STORE_BLOCK_CLIENTS_UNIT"
    systemctl -q enable --now "${STORE_BLOCK_CLIENTS_UNIT##*/}"
    sync "$STORE_BLOCK_CLIENTS_UNIT" "${STORE_BLOCK_CLIENTS_UNIT%/*}" "${STORE_BLOCK_CLIENTS_UNIT%/*}/multi-user.target.wants"
}

disable_lockout_firewall() {
    [ -e "$STORE_BLOCK_CLIENTS_UNIT" ] || return 0
    systemctl -q disable --now "${STORE_BLOCK_CLIENTS_UNIT##*/}"
    rm "$STORE_BLOCK_CLIENTS_UNIT"
    systemctl daemon-reload
}

# Blocks or unblocks applications in the firewall, depending on whether a restore is running. Holds a separate lock, so
# that the backup timer cannot apply a state that it read before a restore started.
sync_client_lockout() (
    flock 6
    state=$(run_backup_python state)
    if [ "$state" = shut ]; then enable_lockout_firewall; else disable_lockout_firewall; fi
) 6>"$STATE/shut-lock"

store_backup_lock_out_clients() {
    run_backup_python state shut
    sync_client_lockout
}

store_backup_disconnect_clients() {
    (flock 6 && enable_lockout_firewall) 6>"$STATE/shut-lock"
    ! store_is_healthy || run_backup_python dismiss
}

store_backup_end_client_lockout() {
    run_backup_python state open
    sync_client_lockout
}
