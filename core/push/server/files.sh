#!/bin/sh
# Tracks the files that ha-cluster manages, installs changed ones, and restores previous versions. Sourced by push.sh.
#
# State files under $STATE:
#   owned/BUNDLE         the paths that the bundle installed
#   previous/BUNDLE      rollback data of the last push: root/… (the replaced files), absent (paths that did not exist)
#                        and owned (the previous list)
#   journal              the bundle name, then the paths being changed. It exists from the first rename until the push
#                        has finished or rolled back. If it exists when a push starts, an earlier push was killed.
#   interrupted/*/files  the files of killed pushes, which daemons may still have loaded
#   leaving              obsolete secrets: no longer in the secrets bundle, but still referenced by installed files.
#                        Secrets are pushed first, so the files push that drops the reference deletes them. A path that
#                        is also in owned/secrets is not obsolete.
set -eu

JOURNAL=$STATE/journal
OBSOLETE_SECRETS=$STATE/leaving

# Addresses and routes that existed before this push and were not set by ha-cluster ("INTERFACE ADDRESS/LENGTH",
# "INTERFACE via GATEWAY"). A rollback, especially of the first push, must not remove them. Deleted with the journal.
PREEXISTING_NETWORK=$STATE/found

# Rollback data of a package upgrade, deleted when the configuration push has finished or rolled back; see packages.sh.
REPLACED=$STATE/replaced-packages # one line "NAME VERSION" per package that the push replaces
OLD_PACKAGES=$STATE/old-packages  # the .deb files of the replaced packages, because repositories drop old versions

# is_managed_file PATH: whether ha-cluster installed the file. Ignores the BUNDLE.new list that an interrupted push can
# leave. Never returns 2 (grep's status for a missing file), which wait_for would treat as a permanent failure.
is_managed_file() { grep -qsxF "$1" "$STATE/owned/files" "$STATE/owned/secrets" || return 1; }

# is_same_file FILE LIVE: whether both files have the same content, mode and owner.
is_same_file() {
    [ -f "$2" ] && [ ! -L "$2" ] && cmp -s "$1" "$2" || return 1
    # shellcheck disable=SC2046 # split into one argument per file
    set -- $(stat -c '%a,%U:%G' "$1" "$2")
    [ "$1" = "$2" ]
}

# is_file_in_list PATH LIST: whether the path occurs in LIST, a file written by list_bundle_files.
is_file_in_list() { cut -d ' ' -f 3- "$2" | grep -qxF "$1"; }

file_exists() { [ -e "$1" ] || [ -L "$1" ]; }

# is_file_used_by_config PATH: whether an installed, non-secret configuration file mentions the path.
is_file_used_by_config() { [ -s "$STATE/owned/files" ] && xargs grep -qswF -e "$1" <"$STATE/owned/files"; }

# files_list_changes BUNDLE LIST TREE: prints "new|changed|removed PATH" for each file that differs from the disk.
files_list_changes() {
    local path
    while read -r _ _ path; do
        if ! file_exists "$path"; then
            echo "new $path"
        elif ! is_same_file "$3$path" "$path"; then
            echo "changed $path"
        fi
    done <"$2"
    [ -e "$STATE/owned/$1" ] || return 0
    cut -d ' ' -f 3 "$2" >"$INCOMING/listed"
    { grep -vxF -f "$INCOMING/listed" "$STATE/owned/$1" || :; } | while read -r path; do
        if ! file_exists "$path"; then continue; fi
        if [ "$1" = secrets ] && is_file_used_by_config "$path"; then echo "$path" >>"$INCOMING/leaving"; else echo "removed $path"; fi
    done
}

# files_list_unused_secrets LIST TREE: prints "removed PATH" for each obsolete secret that no new file references.
files_list_unused_secrets() {
    local path
    [ ! -e "$OBSOLETE_SECRETS" ] || while read -r path; do
        if ! file_exists "$path" || grep -qxF -e "$path" "$STATE/owned/secrets"; then continue; fi
        is_file_in_list "$path" "$1" || grep -rqwF -e "$path" "$2" || echo "removed $path"
    done <"$OBSOLETE_SECRETS"
}

# files_prune_obsolete_secret_list: removes paths from the list of obsolete secret files once they are deleted or in use again.
files_prune_obsolete_secret_list() {
    local path
    [ -e "$OBSOLETE_SECRETS" ] || return 0
    while read -r path; do
        if file_exists "$path" && ! is_managed_file "$path"; then echo "$path"; fi
    done <"$OBSOLETE_SECRETS" >"$OBSOLETE_SECRETS.new"
    mv "$OBSOLETE_SECRETS.new" "$OBSOLETE_SECRETS"
}

MIN_FREE_KIB=4096

# files_require_disk_space PATH…: fails if a file system is nearly full. A full disk would also block the rollback.
files_require_disk_space() {
    local path full
    full=$(for path in "$@"; do
        while [ -n "$path" ] && [ ! -d "$path" ]; do path=${path%/*}; done
        df -Pk "${path:-/}" | awk -v minimum=$MIN_FREE_KIB 'NR == 2 && $4 < minimum { print "    " $6 ": " $4 " KiB are left" }'
    done | sort -u)
    [ -z "$full" ] || fail "Not enough disk space: a push needs $MIN_FREE_KIB KiB so that it can roll back. Free some space
(df -h; apt-get clean; journalctl --vacuum-size=50M), then run pulumi up again:
$full"
}

# files_save_for_rollback BUNDLE CHANGES: copies the current files and syncs them to disk, before any live file changes.
files_save_for_rollback() {
    local backup_dir kind path
    backup_dir=$STATE/previous/$1.new
    rm -rf "$backup_dir"
    mkdir -p "$backup_dir/root" "$STATE/owned"
    : >"$backup_dir/absent"
    while read -r kind path; do
        case $kind in
        new) echo "$path" >>"$backup_dir/absent" ;;
        *) (cd / && cp -a --parents ".$path" "$backup_dir/root") ;;
        esac
    done <"$2"
    [ ! -e "$STATE/owned/$1" ] || cp "$STATE/owned/$1" "$backup_dir/owned"
    find "$backup_dir" ! -type l -exec sync {} +
    rm -rf "$STATE/previous/$1.old"
    [ ! -d "$STATE/previous/$1" ] || mv "$STATE/previous/$1" "$STATE/previous/$1.old"
    mv "$backup_dir" "$STATE/previous/$1"
    rm -rf "$STATE/previous/$1.old"
}

# files_begin_push_journal BUNDLE PATHS: records that a push is changing files. PATHS is a file with one path per line.
files_begin_push_journal() {
    { echo "$1" && cat "$2"; } >"$JOURNAL.new"
    sync "$JOURNAL.new"
    mv "$JOURNAL.new" "$JOURNAL"
    sync "$STATE"
}

files_remove_push_journal() {
    rm -rf "$JOURNAL" "$STATE/interrupted" "$PREEXISTING_NETWORK" "$REPLACED" "$OLD_PACKAGES"
    sync "$STATE"
}

# install_file_atomically FILE LIVE: installs a file by atomic rename, so that no reader sees partial content. The temporary name
# starts with a dot and has a suffix that conf.d directories ignore.
install_file_atomically() {
    local temporary
    make_directory "${2%/*}" "$1"
    temporary=${2%/*}/.${2##*/}.ha-cluster
    rm -f "$temporary"
    cp -a "$1" "$temporary"
    [ -L "$temporary" ] || sync "$temporary"
    mv -f -T "$temporary" "$2"
}

# make_directory DIRECTORY FILE: creates the directory for FILE. It is world-readable unless FILE is private.
make_directory() {
    [ ! -d "$1" ] || return 0
    make_directory "${1%/*}" "$2"
    case $(stat -c %a "$2") in
    600 | 400) mkdir -m 0700 "$1" ;;
    *) mkdir -m 0755 "$1" ;;
    esac
}

# install_files BUNDLE LIST TREE CHANGES: installs the new and changed files, and deletes the removed ones.
install_files() {
    local kind path
    while read -r kind path; do
        case $kind in
        removed) rm -f "$path" ;;
        *) install_file_atomically "$3$path" "$path" ;;
        esac
    done <"$4"
    files_record_managed_paths "$1" "$2"
}

files_record_managed_paths() {
    local path
    mkdir -p "$STATE/owned"
    if [ -e "$INCOMING/leaving" ]; then
        cat "$OBSOLETE_SECRETS" "$INCOMING/leaving" 2>/dev/null | sort -u >"$OBSOLETE_SECRETS.new"
        sync "$OBSOLETE_SECRETS.new"
        mv "$OBSOLETE_SECRETS.new" "$OBSOLETE_SECRETS"
        while read -r path; do log "  $path is kept until no configuration file references it"; done <"$INCOMING/leaving"
    fi
    cut -d ' ' -f 3- "$2" >"$STATE/owned/$1.new"
    sync "$STATE/owned/$1.new"
    mv "$STATE/owned/$1.new" "$STATE/owned/$1"
}

# files_restore_previous BUNDLE: restores the files from before the last push of BUNDLE. Idempotent.
files_restore_previous() {
    local previous path
    previous=$STATE/previous/$1
    # Handles a power failure between the two renames in files_save_for_rollback, while an earlier configuration push was
    # still unfinished.
    [ -d "$previous" ] || mv "$previous.old" "$previous"
    while read -r path; do rm -f "$path"; done <"$previous/absent"
    find "$previous/root" ! -type d -printf '/%P\n' >"$previous/paths"
    while read -r path; do install_file_atomically "$previous/root$path" "$path"; done <"$previous/paths"
    if [ -e "$previous/owned" ]; then
        cp "$previous/owned" "$STATE/owned/$1.new"
        mv "$STATE/owned/$1.new" "$STATE/owned/$1"
    else
        rm -f "$STATE/owned/$1"
    fi
}

# files_undo_interrupted_push: restores the previous files after a push was killed or lost power. Prints the affected
# paths, so that the next apply step reloads any daemon that read the partly installed files.
files_undo_interrupted_push() {
    local bundle
    [ -e "$JOURNAL" ] || return 0
    bundle=$(head -n 1 "$JOURNAL")
    if [ -d "$INCOMING/files" ]; then
        mkdir -p "$STATE/interrupted"
        mv "$INCOMING/files" "$(mktemp -d "$STATE/interrupted/XXXXXX")/files"
    fi
    files_restore_previous "$bundle"
    tail -n +2 "$JOURNAL"
}

# files_list_removed_lines FILE: prints the lines that were in a replaced version of FILE but are not in the current one.
# $INCOMING/old-trees lists the directories with the replaced versions; see record_pre_push_config_dirs.
files_list_removed_lines() {
    local tree line
    while read -r tree; do
        [ ! -e "$tree$1" ] || cat "$tree$1"
    done <"$INCOMING/old-trees" | sort -u | while read -r line; do
        grep -qsxF "$line" "$1" || echo "$line"
    done
}

# file_changed PATTERN…: whether the current step changes a path that matches one of the glob patterns.
file_changed() {
    local path pattern
    while read -r path; do
        for pattern in "$@"; do
            # shellcheck disable=SC2254 # glob matching is intended
            case $path in $pattern) return 0 ;; esac
        done
    done <"$INCOMING/paths"
    return 1
}

# reload_unit_files: reloads systemd if a unit file changed.
reload_unit_files() { ! file_changed '/etc/systemd/system/*' || systemctl daemon-reload; }
