#!/bin/sh
# The backup hooks for the shared storage; backup.sh lists them. Sourced by backup.sh. A dump is a tar archive of all
# NFS exports, which the primary streams to and from the repository without a temporary copy.
#
# NFS clients are not locked out during a restore, because a blocked mount would hang every application process that
# uses it. The lockout state only suspends backups, and lets `ha-cluster verify` report an unfinished restore.
# shellcheck disable=SC2034 # used by backup.sh
set -eu

NODE=$(uname -n)
NODES=$NODE # only the primary mounts the file system
DEFAULT_DATABASE=storage
TARGET_NOUN='the shared'
DUMP_LABEL='shared '
RESTORED_MESSAGE='the folders stayed mounted'
CAN_START_SCRATCH_INSTANCE=
VERIFIED_MESSAGE= # unused, because storage backups have no scratch instance
OMITTED_MESSAGE= # unused, because a storage backup omits nothing

VOLUME=/srv/storage
MOUNTED_FOLDERS_FILE=/etc/ha-cluster/storage-folders # the exports and their shared folders, one per line
# These two paths are relative to VOLUME, so the files are replicated and survive a failover.
DATASET_ID_FILE=backup-dataset-id
RESTORE_MARKER=restore-started

call_backup_hook() { "storage_backup_$1" "${2-}"; }

# enter_volume: changes to the replicated file system. Call it in a subshell, and then use only relative paths, which
# cannot lead to the root disk. Pacemaker kills that subshell in order to unmount. A bind mount must not be used
# instead: in the backup service's mount namespace it would survive the unmount, and DRBD could not be demoted.
enter_volume() {
    cd $VOLUME 2>/dev/null && mountpoint -q . && return
    fail "$VOLUME is not mounted on $NODE, because the server is no longer the storage primary. Run the command again."
}

list_databases() { echo $DEFAULT_DATABASE; }

dump_file_name() { echo storage.tar; }

sync_client_lockout() { :; }

storage_backup_database_owner() { :; }

storage_backup_list_dump_omissions() { :; }

storage_backup_disconnect_clients() { :; }

storage_backup_create_database() { :; }

storage_backup_find_writer() { mountpoint -q $VOLUME && echo "$NODE"; }

storage_backup_dataset_id() (
    [ -n "$1" ] || mountpoint -q $VOLUME || exit 0
    enter_volume
    if [ -n "$1" ] && [ ! -s $DATASET_ID_FILE ]; then
        cut -c 1-8 /proc/sys/kernel/random/uuid >$DATASET_ID_FILE
        sync $DATASET_ID_FILE .
    fi
    cat $DATASET_ID_FILE 2>/dev/null || echo none
)

storage_backup_client_lockout_state() (
    enter_volume 2>/dev/null
    if [ -e $RESTORE_MARKER ]; then echo shut; else echo open; fi
)

storage_backup_lock_out_clients() (enter_volume && touch $RESTORE_MARKER && sync .)

storage_backup_end_client_lockout() (enter_volume && rm -f $RESTORE_MARKER && sync .)

# The fixed order lets restic deduplicate unchanged files. tar exits with 1 if a file changes while it is being read.
storage_backup_dump() (
    enter_volume
    tar --create --directory shared --sort=name --sparse --numeric-owner --warning=none . || [ $? -eq 1 ]
)

# pipe_archive_to ID COMMAND…: passes the backup's archive to the command. restic verifies each block's checksum.
pipe_archive_to() {
    local id="$1" code=0
    shift
    restore_download_dump "$id" | { ("$@") || code=$?; cat >/dev/null; exit $code; } 2>"$WORK/words" || code=$?
    [ ! -e "$WORK/unread" ] || fail "Cannot read backup $id: $(cat "$WORK/unread")"
    [ $code -eq 0 ] || fail "Cannot unpack backup $id: $(backup_summarize_error <"$WORK/words")"
}

# require_volume_space ID COLUMNS: fails unless the backup fits into the sum of these columns of df(1).
require_volume_space() {
    local needed available
    needed=$(awk '{ blocks += /^d/ + int(($3 + 4095) / 4096) } END { printf "%.0f", blocks / 256 + 1 }' "$WORK/members")
    available=$(enter_volume && df -m --output="$2" . | awk 'NR == 2 { print $1 + $2 }')
    [ "$needed" -le "$available" ] || fail "Backup $1 needs $needed MiB, but the storage has space for $available MiB. Set a larger \`storage.size\`, then run: pulumi up"
}

# restore_verify_dump ID: checks that the backup is readable and fits on the volume. Lists its files in WORK/members.
restore_verify_dump() {
    [ -e $MOUNTED_FOLDERS_FILE ] || fail "$MOUNTED_FOLDERS_FILE is missing on $NODE. To repair it, run: ha-cluster verify --repair"
    pipe_archive_to "$1" tar --list --verbose --numeric-owner >"$WORK/members"
    require_volume_space "$1" used,avail
    log "backup $1: read $(grep -vc '^d' "$WORK/members") files on $NODE; all checksums match"
}

# Deletes the shared files before a restore.
# Keeps the folders that clients have mounted, because a new inode would make those mounts stale. Also keeps the files
# that were written since the restore started, because the safety backup may lack them. Only the ctime shows that,
# since an application can set any mtime.
storage_backup_drop_database() (
    enter_volume
    # Deleting a hard link changes the ctime of the others, so those are all listed first.
    find shared -ignore_readdir_race ! -type d ! -cnewer $RESTORE_MARKER \( -links 1 -delete -o -printf '%P\0' \) >"$WORK/obsolete"
    # The files that a failed attempt has unpacked are new too. tar lists them with C escapes.
    [ ! -e "$WORK/unpacked" ] ||
        perl -lne 's{^\./}{}; s{\\(?:([0-7]{3})|(.))}{$1 ? chr oct $1 : $2 =~ tr/abfnrtv/\a\b\f\n\r\t\013/r}ge; printf "%s\0", $_' "$WORK/unpacked" >>"$WORK/obsolete"
    delete_shared_files <"$WORK/obsolete"
    set --
    while read -r folder; do set -- "$@" ! -path "shared/$folder"; done <$MOUNTED_FOLDERS_FILE
    find shared -ignore_readdir_race -mindepth 1 "$@" -type d -empty -delete
)

# delete_shared_files <paths: takes NUL-terminated paths below `shared`, and skips any that lead through a symbolic link.
delete_shared_files() {
    perl -MCwd -0 -ne 'BEGIN { $root = getcwd } chomp;
        my ($folder, $name) = "$root/shared/$_" =~ m{(.*)/([^/]+)\z}s or next;
        next unless chdir $folder and getcwd eq $folder and lstat $name and not -d _;
        unlink $name or die "Cannot delete $_: $!\n"'
}

# extract_archive FOLDER <archive: tar runs as the owner of all shared files, and not as root, because an NFS client can
# replace a folder with a symbolic link at any time. Only root can create the exports' own folders.
extract_archive() {
    enter_volume
    (umask 022 && mkdir -p "$1") && cd "$1" &&
        sed -n 's|^d[^.]* \(\./[a-z0-9][^/]*\)/$|\1|p' "$WORK/members" | xargs -r -d '\n' mkdir -p &&
        find . -mindepth 1 -maxdepth 1 -exec chown -hR www-data: {} + &&
        setpriv --reuid www-data --regid www-data --clear-groups tar --extract --same-permissions --strip-components 1 --warning=none \
            --verbose --quoting-style=escape >"$WORK/unpacked" &&
        sync --file-system .
}

load_and_verify_dump() { pipe_archive_to "$1" extract_archive shared; }

restore_as_copy() {
    [ ! -e "$VOLUME/restored-$1" ] || fail "$VOLUME/restored-$1 already exists on $NODE. Delete it, then try again."
    restore_verify_dump "$1"
    require_volume_space "$1" avail
    pipe_archive_to "$1" extract_archive "restored-$1"
    log "backup $1: restored as $VOLUME/restored-$1 on $NODE; the shared folders are unchanged"
}
