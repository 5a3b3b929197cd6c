#!/bin/sh
# Saves and restores the files and packages that a host had before ha-cluster took it over. Sourced, never run.
#
#   original/facts        the stack's settings for this host; see core/hosts/render/existing.ts
#   original/kept         all tracked paths, one per line
#   original/root         copies of the tracked paths that existed
#   original/absent       the tracked paths that did not exist
#   original/directories  the parent directories that did not exist, deepest last
#   original/installed    the packages that pushes added
#   original/users        the users that existed before any of those installations
#   original/leavings     "unit|user NAME FILE" for each unit and user of those packages, recorded before the purge
#   original/taken-over   exists while the daemons run with ha-cluster's configuration
set -eu

ORIGINAL=$STATE/original
# shellcheck disable=SC2034 # used by theirs.sh
HOST_MANAGED_MARKER=$ORIGINAL/taken-over

has_saved_original_files() { [ -e "$ORIGINAL/complete" ]; }

# Whether the host keeps the operator's own haproxy.cfg and keepalived.conf; see own-config.sh.
uses_original_config() { grep -qsx OWN_CONFIG=yes "$ORIGINAL/facts"; }

# originals_read_host_role FACTS: prints the host's role in the stack.
originals_read_host_role() {
    local configured
    configured=$(setting "$1" ROLE)
    echo "${configured:-load-balancer}"
}

# original_daemon_supports FEATURE: whether an adopted host's daemons support FEATURE. Always true on other servers.
original_daemon_supports() { ! has_saved_original_files || [ "$(setting "$ORIGINAL/facts" "$1")" = yes ]; }

# save_original_file PATH: saves PATH only once, so that a pushed file never overwrites the saved original.
save_original_file() {
    ! grep -qsxF "$1" "$ORIGINAL/kept" || return 0
    if file_exists "$1"; then
        (cd / && cp -a --parents ".$1" "$ORIGINAL/root")
    else
        echo "$1" >>"$ORIGINAL/absent"
        record_missing_directories "${1%/*}"
    fi
    echo "$1" >>"$ORIGINAL/kept"
}

record_missing_directories() {
    if [ -d "$1" ] || grep -qsxF "$1" "$ORIGINAL/directories"; then return 0; fi
    record_missing_directories "${1%/*}"
    echo "$1" >>"$ORIGINAL/directories"
}

# Restores the content, mode and owner of the saved files. Idempotent.
restore_original_files() {
    local path directory
    while read -r path; do
        if [ -e "$ORIGINAL/root$path" ] || [ -L "$ORIGINAL/root$path" ]; then
            install_file_atomically "$ORIGINAL/root$path" "$path"
        else
            rm -f "$path"
        fi
    done <"$ORIGINAL/kept"
    [ ! -e "$ORIGINAL/directories" ] || sort -r "$ORIGINAL/directories" | while read -r directory; do
        rmdir "$directory" 2>/dev/null || :
    done
}

# originals_record_new_packages APT_ARGUMENT...: records the packages that this apt-get command would add, so that
# leave.sh can purge them. Upgrades do not match, because apt prints them as "Inst NAME [OLD] (NEW ...)".
originals_record_new_packages() {
    has_saved_original_files || return 0
    cut -d : -f 1 /etc/passwd >>"$ORIGINAL/users"
    LC_ALL=C apt-get -s "$@" | sed -n 's/^Inst \([^ ]*\) (.*/\1/p' >>"$ORIGINAL/installed"
    sync "$ORIGINAL/installed"
}

# is_original_host_package PACKAGE: whether this is a pre-existing host on which ha-cluster did not install PACKAGE.
is_original_host_package() { has_saved_original_files && ! grep -qsxF "$1" "$ORIGINAL/installed"; }

# Purges the packages that pushes added. dpkg keeps any that another package now depends on, directly or indirectly.
originals_purge_new_packages() {
    local remaining
    [ -s "$ORIGINAL/installed" ] || return 0
    : >"$APT_LOG"
    list_package_leftovers >>"$ORIGINAL/leavings"
    packages_block_daemon_starts
    # shellcheck disable=SC2046 # one word per package
    packages_retry_while_locked dpkg --purge $(sort -u "$ORIGINAL/installed") || :
    packages_allow_daemon_starts
    # The purge also deletes configuration files that existed before their package was installed.
    restore_original_files
    # shellcheck disable=SC2046 # one word per package
    remaining=$(dpkg-query -W -f='${db:Status-Status} ${Package}\n' $(sort -u "$ORIGINAL/installed") 2>/dev/null |
        sed -n 's/^installed //p' | paste -s -d ' ')
    [ -z "$remaining" ] || log "kept these packages that ha-cluster installed, because other packages now depend on them: $remaining"
    remove_package_leftovers
}

# Lists what a purge leaves behind: users created by sysusers.d(5), and units started at boot, which keep running
# because policy-rc.d also prevents the purge from stopping them.
list_package_leftovers() {
    local path
    sort -u "$ORIGINAL/installed" | xargs dpkg-query -L 2>/dev/null | while read -r path; do
        case $path in
        */systemd/system/*@.*) ;;
        */systemd/system/*.service | */systemd/system/*.timer | */systemd/system/*.socket) echo "unit ${path##*/} $path" ;;
        */sysusers.d/*.conf) [ ! -e "$path" ] || awk '$1 ~ /^u/ { print "user", $2, FILENAME }' "$path" ;;
        esac
    done
}

remove_package_leftovers() {
    local kind name path
    systemctl daemon-reload
    while read -r kind name path; do
        [ ! -e "$path" ] || continue # the package is still installed
        if [ "$kind" = user ]; then
            if [ ! -s "$ORIGINAL/users" ] || grep -qxF "$name" "$ORIGINAL/users" || ! grep -q "^$name:" /etc/passwd; then continue; fi
            userdel "$name" || log "cannot delete user $name, which a purged package created. Delete it with: userdel $name"
        elif [ "$(unit_property "$name" LoadState)" = not-found ]; then
            systemctl stop "$name" 2>/dev/null || :
            systemctl reset-failed "$name" 2>/dev/null || :
            rm -f "/var/lib/systemd/timers/stamp-$name"
        fi
    done <"$ORIGINAL/leavings"
}
