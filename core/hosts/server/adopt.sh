#!/bin/sh
# adopt.sh <FACTS: prepares a pre-existing host for its first configuration push, without reconfiguring the host.
#
# Refuses an unsuitable host. Otherwise, saves every file that pushes will replace, and the state of the host's
# services, for leave.sh to restore. Runs again whenever FACTS (the host's settings) change, to save newly listed paths.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"

check_os_release() {
    local actual configured
    actual=$(setting /etc/os-release ID)-$(setting /etc/os-release VERSION_ID)
    configured=$(setting "$1" RELEASE)
    [ "$actual" = "$configured" ] || fail "this host runs $actual, but its \`release\` in the stack file is $configured.
Set \`release: $actual\` for this host."
}

mkdir -p "$STATE"
chmod 0700 "$STATE"
lock_server

mkdir -p "$ORIGINAL/root"
cat >"$ORIGINAL/facts.new"
check_os_release "$ORIGINAL/facts.new"
ROLE=$(originals_read_host_role "$ORIGINAL/facts.new")
call_role_hook check_adoptable "$ORIGINAL/facts.new"
if ! has_saved_original_files; then call_role_hook record_original_state; fi
touch "$ORIGINAL/kept" "$ORIGINAL/absent" "$ORIGINAL/directories"
previous_count=$(wc -l <"$ORIGINAL/kept")
sed -n 's/^OURS=//p' "$ORIGINAL/facts.new" >"$ORIGINAL/paths"
while read -r path; do save_original_file "$path"; done <"$ORIGINAL/paths"
mv "$ORIGINAL/facts.new" "$ORIGINAL/facts"
sync "$ORIGINAL"/*
: >"$ORIGINAL/complete"
log "adoption: saved the original state of $(($(wc -l <"$ORIGINAL/kept") - previous_count)) paths in $ORIGINAL"
