#!/bin/sh
# Mounts the group's NFS export, and replaces each shared folder of a release with a symlink into the mount. Sourced by
# role-app-server.sh.
#
# rm, tar and du do not follow symlinks, so pruning or transferring a release never touches shared files. Without the
# mount, the symlinks dangle and the mount point is writable only by root, so the application's writes fail.
set -eu

SHARED_FOLDERS_FILE=/etc/ha-cluster/shared-folders # one path per line, relative to the release; absent if none is shared
SHARED_MOUNT_POINT=/srv/app_shared
SHARED_EXPORT_FILE=/etc/ha-cluster/nfs-export # EXPORT and FOLDER; exists only with storage.nfs
SHARED_UNIT=srv-app_shared # the name of the mount unit, and of the timer that retries it
SHARED_ORIGINALS=/srv/app/before-sharing # the folders that symlinks replaced, as RELEASE/PATH with % for each / in PATH
SHARED_MARK=.ha-cluster-shared # the symlink's name inside a folder that an image uses as a mount point

shared_packages() { [ ! -e "$INCOMING/files$SHARED_FOLDERS_FILE" ] || { echo rsync && { is_mounted_by_host || echo nfs-common; }; }; }

# Queries systemd, because any access to the mount point blocks while the NFS server is down.
is_shared_mount_missing() {
    [ -e $SHARED_FOLDERS_FILE ] || return 1
    ! if is_mounted_by_host; then grep -q " $SHARED_MOUNT_POINT nfs" /proc/mounts; else systemctl -q is-active $SHARED_UNIT.mount; fi
}

# In the compact layout, the mount point is a folder of the host, which mounts the export on top of it.
is_mounted_by_host() { [ -e /etc/ha-cluster-guest ]; }

shared_mount_storage() {
    [ -e $SHARED_FOLDERS_FILE ] || return 0
    ! is_mounted_by_host || return 0
    [ -n "$ROLLING_BACK" ] || prepare_group_folder
    keep_running_at_boot $SHARED_UNIT.mount
    update_running_unit $SHARED_UNIT.timer
    # A rollback must restore the application even if the storage is down.
    [ -z "$ROLLING_BACK" ] || return 0
    wait_for 90 try_shared_mount || fail "cannot mount the shared storage at $SHARED_MOUNT_POINT. For the cause, run: ha-cluster verify
$(recent_logs $SHARED_UNIT.mount)"
}

prepare_group_folder() {
    [ -e $SHARED_EXPORT_FILE ] && is_shared_mount_missing || return 0
    "$HERE/create-export-folder.sh" "$(setting $SHARED_EXPORT_FILE EXPORT)" "$(setting $SHARED_EXPORT_FILE FOLDER)"
}

try_shared_mount() { systemctl start $SHARED_UNIT.mount 2>/dev/null || { sleep 2 && return 1; }; }

# Unmounts the storage if this push removed the last shared folder.
shared_unmount_unused_storage() {
    [ ! -e $SHARED_FOLDERS_FILE ] && file_changed $SHARED_FOLDERS_FILE && ! is_mounted_by_host || return 0
    update_running_unit $SHARED_UNIT.timer
    umount --lazy --no-canonicalize --internal-only $SHARED_MOUNT_POINT 2>/dev/null || :
    update_running_unit $SHARED_UNIT.mount
    systemctl reset-failed $SHARED_UNIT.mount $SHARED_UNIT.timer 2>/dev/null || :
}

shared_unapplied_files() {
    is_managed_file $SHARED_FOLDERS_FILE || return 0
    { is_mounted_by_host || { is_unit_running_and_enabled $SHARED_UNIT.mount && is_unit_running_and_enabled $SHARED_UNIT.timer; }; } &&
        [ -z "$(list_shared_link_changes "$CURRENT_LINK")" ] || echo /etc/systemd/system/$SHARED_UNIT.mount
}

# list_shared_link_changes RELEASE_DIR: prints "unshare FOLDER" for each obsolete symlink, then "share FOLDER" for each
# missing one. Reads only the local disk.
list_shared_link_changes() {
    local linked folder
    [ -d "$1" ] && { [ -e $SHARED_FOLDERS_FILE ] || [ -d $SHARED_ORIGINALS ]; } || return 0
    linked=$(as_app_user find "$1/" -xdev -lname "$SHARED_MOUNT_POINT/*" ! -path '*[[:space:]]*' -printf '%P %l\n' 2>/dev/null |
        sed "s|/$SHARED_MARK | |" | awk -v root=$SHARED_MOUNT_POINT '$2 == root "/" $1 && $1 ~ /^[A-Za-z0-9_.@+\/-]+$/ { print $1 }')
    for folder in $linked; do grep -qsxF -e "$folder" $SHARED_FOLDERS_FILE || echo "unshare $folder"; done
    grep -svxF -e "$linked" $SHARED_FOLDERS_FILE | sed 's/^/share /'
}

# Updates the symlinks of the running release. If the list of folders changed, stops the application and its workers
# first, so that no file is written during the copy. The caller starts them again.
shared_link_running_release() {
    [ -n "$(list_shared_link_changes "$CURRENT_LINK")" ] || return 0
    if file_changed $SHARED_FOLDERS_FILE; then
        app_drain
        systemctl stop app 'app-worker-*' 'app-election-*'
    fi
    app_run_optional_hook prepare_release "$CURRENT_LINK"
    shared_link_release "$CURRENT_LINK"
}

# shared_link_release RELEASE_DIR: makes the release's symlinks match the list of shared folders.
shared_link_release() {
    local release action folder
    [ ! -e $SHARED_FOLDERS_FILE ] || install -d -m 0700 $SHARED_ORIGINALS
    list_shared_link_changes "$1" | while read -r action folder; do
        release=$(readlink -e "$1")
        enter_release_folder "$release" "$(dirname "$folder")" "share $folder" shared
        "${action}_folder" "$release" "$folder" "$SHARED_ORIGINALS/${release##*/}/$(echo "$folder" | tr / %)" </dev/null
    done
}

# share_folder RELEASE_DIR FOLDER ORIGINAL: copies the folder to the storage, moves it to ORIGINAL and creates the
# symlink. Runs in FOLDER's parent.
share_folder() {
    local name="./${2##*/}" link="$SHARED_ORIGINALS/.link"
    [ ! -f "$name" ] || fail "cannot share $2: $1/$2 is a file. List only folders in appServers.<name>.shared."
    if is_shared_mount_missing || ! timeout -s KILL 120 stat -f $SHARED_MOUNT_POINT >/dev/null; then
        fail "cannot share $2: the shared storage is not mounted or does not respond. Check it with ha-cluster verify."
    fi
    setpriv --reuid=www-data --regid=www-data --clear-groups "$HERE/copy-shared-folder.sh" "$1" "$2" $SHARED_MOUNT_POINT 9>&- ||
        fail "cannot copy $1/$2 to the shared storage. Check that www-data can read all of its files, and that the storage is not full."
    if file_exists "$name"; then
        mkdir -p "${3%/*}"
        mv -T --backup=numbered "$name" "$3"
        log "shared: copied $2 to the storage; the original folder is kept in $3"
    fi
    # Apache's SymLinksIfOwnerMatch, which an .htaccess file may set, requires the owner of the target. The link gets
    # it in a private folder, because the application may be able to write to this one.
    ln -sfT "$SHARED_MOUNT_POINT/$2" "$link"
    chown -h www-data:www-data "$link"
    mv -T "$link" "$name"
}

# unshare_folder RELEASE_DIR FOLDER ORIGINAL: replaces the symlink with the original folder. Runs in FOLDER's parent.
unshare_folder() {
    rm -r "./${2##*/}"
    ! file_exists "$3" || mv -T "$3" "./${2##*/}"
    log "shared: $2 is no longer shared; its files stay on the storage"
}

# shared_prune_originals RELEASE_NAME: deletes the original folders of a pruned release, unless the application wrote to
# them. Such a file may be the only copy, if the storage already had a file with the same name.
shared_prune_originals() {
    [ ! -d "$SHARED_ORIGINALS/$1" ] || [ -n "$(find "$SHARED_ORIGINALS/$1" ! -user root -print -quit)" ] || rm -rf "${SHARED_ORIGINALS:?}/$1"
}
