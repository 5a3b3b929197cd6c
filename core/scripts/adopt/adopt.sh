#!/bin/sh
# adopt.sh <facts: prepares a host that somebody else built for the first push, and changes nothing of it.
#
# Refuses what does not suit; then keeps, for good, every file that pushes will replace, and what the host does.
# Runs again whenever the facts change, and keeps what has come to them. leave.sh is the way back.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

check_release() {
    local found stated
    found=$(setting /etc/os-release ID)-$(setting /etc/os-release VERSION_ID)
    stated=$(setting "$1" RELEASE)
    [ "$found" = "$stated" ] || fail "this host runs $found, but its \`release\` in the stack file is $stated:
write \`release: $found\` for it there"
}

mkdir -p "$STATE"
chmod 0700 "$STATE"
lock_server

mkdir -p "$ORIGINAL/root"
cat >"$ORIGINAL/facts.new"
check_release "$ORIGINAL/facts.new"
ROLE=$(originals_role_in "$ORIGINAL/facts.new")
call_role_hook check_adoptable "$ORIGINAL/facts.new"
if ! has_originals; then call_role_hook record_original_state; fi
touch "$ORIGINAL/kept" "$ORIGINAL/absent" "$ORIGINAL/directories"
before=$(wc -l <"$ORIGINAL/kept")
sed -n 's/^OURS=//p' "$ORIGINAL/facts.new" >"$ORIGINAL/paths"
while read -r path; do keep_original "$path"; done <"$ORIGINAL/paths"
mv "$ORIGINAL/facts.new" "$ORIGINAL/facts"
sync "$ORIGINAL"/*
: >"$ORIGINAL/complete"
log "adoption: $(($(wc -l <"$ORIGINAL/kept") - before)) paths are kept as they are, for the way back ($ORIGINAL)"
