#!/bin/sh
# A host that somebody else built: what it had before anything was replaced. Sourced, never run.
#
#   original/facts        what the stack says of this host, see render/existing.ts
#   original/kept         paths that are looked after, one a line
#   original/root         those that were there, as they were
#   original/absent       those that were not
#   original/directories  directories that were not there, the deepest last
#   original/installed    packages that were not there and have come by a push
#   original/users        names of those that were there before any of these
#   original/leavings     lines "unit|user NAME FILE": of these packages, noted before they go
#   original/taken-over   exists while the daemons run on our files
set -eu

ORIGINAL=$STATE/original
# shellcheck disable=SC2034 # for theirs.sh
TAKEN_OVER=$ORIGINAL/taken-over

has_originals() { [ -e "$ORIGINAL/complete" ]; }

# originals_role_in FACTS: the role that the stack has for this host.
originals_role_in() {
    local stated
    stated=$(setting "$1" ROLE)
    echo "${stated:-load-balancer}"
}

# original_understands FACT: whether this host's daemons do; those of a machine that we made do.
original_understands() { ! has_originals || [ "$(setting "$ORIGINAL/facts" "$1")" = yes ]; }

# keep_original PATH: the first time only, so that what is kept is never ours.
keep_original() {
    ! grep -qsxF "$1" "$ORIGINAL/kept" || return 0
    if file_exists "$1"; then
        (cd / && cp -a --parents ".$1" "$ORIGINAL/root")
    else
        echo "$1" >>"$ORIGINAL/absent"
        note_directories "${1%/*}"
    fi
    echo "$1" >>"$ORIGINAL/kept"
}

note_directories() {
    if [ -d "$1" ] || grep -qsxF "$1" "$ORIGINAL/directories"; then return 0; fi
    note_directories "${1%/*}"
    echo "$1" >>"$ORIGINAL/directories"
}

# restore_originals: the files byte for byte, with mode and owner. May run twice.
restore_originals() {
    local path directory
    while read -r path; do
        if [ -e "$ORIGINAL/root$path" ] || [ -L "$ORIGINAL/root$path" ]; then
            place_file "$ORIGINAL/root$path" "$path"
        else
            rm -f "$path"
        fi
    done <"$ORIGINAL/kept"
    [ ! -e "$ORIGINAL/directories" ] || sort -r "$ORIGINAL/directories" | while read -r directory; do
        rmdir "$directory" 2>/dev/null || :
    done
}

# originals_note_coming WORDS…: what that apt command would install and is not here yet, so that it can go again. Apt names what it
# replaces in brackets: "Inst NAME [OLD] (NEW …)".
originals_note_coming() {
    has_originals || return 0
    cut -d : -f 1 /etc/passwd >>"$ORIGINAL/users"
    LC_ALL=C apt-get -s "$@" | sed -n 's/^Inst \([^ ]*\) (.*/\1/p' >>"$ORIGINAL/installed"
    sync "$ORIGINAL/installed"
}

# is_original PACKAGE: before us.
is_original() { has_originals && ! grep -qsxF "$1" "$ORIGINAL/installed"; }

# originals_remove_installed: with their settings. What another package needs by now dpkg leaves, and all that this one needs.
originals_remove_installed() {
    local left
    [ -s "$ORIGINAL/installed" ] || return 0
    : >"$APT_WORDS"
    list_leavings >>"$ORIGINAL/leavings"
    packages_forbid_starts
    # shellcheck disable=SC2046 # one word per package
    packages_patiently dpkg --purge $(sort -u "$ORIGINAL/installed") || :
    packages_allow_starts
    # Some were there without their package, which has taken them along.
    restore_originals
    # shellcheck disable=SC2046 # likewise
    left=$(dpkg-query -W -f='${db:Status-Status} ${Package}\n' $(sort -u "$ORIGINAL/installed") 2>/dev/null |
        sed -n 's/^installed //p' | paste -s -d ' ')
    [ -z "$left" ] || log "packages that came with us and that others need by now stay: $left"
    drop_leavings
}

# What a purge leaves: units that a boot has started, as policy-rc.d forbids to stop them too, and users of sysusers.d(5).
list_leavings() {
    local path
    sort -u "$ORIGINAL/installed" | xargs dpkg-query -L 2>/dev/null | while read -r path; do
        case $path in
        */systemd/system/*@.*) ;;
        */systemd/system/*.service | */systemd/system/*.timer | */systemd/system/*.socket) echo "unit ${path##*/} $path" ;;
        */sysusers.d/*.conf) [ ! -e "$path" ] || awk '$1 ~ /^u/ { print "user", $2, FILENAME }' "$path" ;;
        esac
    done
}

drop_leavings() {
    local kind name path
    systemctl daemon-reload
    while read -r kind name path; do
        [ ! -e "$path" ] || continue # its package stays
        if [ "$kind" = user ]; then
            if [ ! -s "$ORIGINAL/users" ] || grep -qxF "$name" "$ORIGINAL/users" || ! grep -q "^$name:" /etc/passwd; then continue; fi
            userdel "$name" || log "the user $name came with a package, and stays"
        elif [ "$(unit_property "$name" LoadState)" = not-found ]; then
            systemctl stop "$name" 2>/dev/null || :
            systemctl reset-failed "$name" 2>/dev/null || :
            rm -f "/var/lib/systemd/timers/stamp-$name"
        fi
    done <"$ORIGINAL/leavings"
}
