#!/bin/sh
# push.sh ROLE BUNDLE [WHO] <bundle: makes this machine what the bundle says, or leaves it as it was.
#
#   ROLE    load-balancer, database, witness, store or app-server; see roles.sh
#   BUNDLE  files (anybody may read them) or secrets; each comes in a push of its own
#   WHO     has made the bundle what it is, for this machine's notes (PUSHES)
#
# The machine's own daemons judge the new files; what is there is kept; the new ones are renamed into place and
# whatever they concern is reloaded and must serve. Otherwise everything returns to what it was, and the
# exit code is 1. The same bundle again changes nothing, but starts and loads what no longer runs on its files. Runs as root; see bundle.sh for the format.
set -eu
umask 077
# An address change can cut the connection that brought the bundle: go on, and end, without it.
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/bundle.sh"
. "$HERE/roles.sh"
. "$HERE/validate.sh"
. "$HERE/differences.sh"

TAKEN_BACK=$STATE/taken-back # by a push that has not told anybody yet

usage() {
    echo "usage: push.sh ROLE files|secrets [WHO] <bundle" >&2
    exit 2
}

lock() {
    mkdir -p "$STATE"
    chmod 0700 "$STATE"
    mkdir -p "${REASON%/*}"
    lock_server
    files_need_room "$STATE"
}

recover() {
    local interrupted
    interrupted=$(files_recover_interrupted)
    rm -rf "$INCOMING"
    mkdir -p "$INCOMING/files"
    if [ -n "$interrupted" ]; then
        printf '%s\n' "$interrupted" >"$INCOMING/carried"
        CARRIED=yes
        : >"$TAKEN_BACK"
    fi
    # What a push of secrets says nobody gets to read: the one after it says it.
    if [ "$BUNDLE" = files ] && [ -e "$TAKEN_BACK" ]; then
        rm "$TAKEN_BACK"
        log "an earlier push did not come to its end: the files from before it are back"
    fi
}

receive() {
    local path
    timeout 60 cat >"$INCOMING/bundle" || fail "the bundle did not come within 60 s"
    list_bundle "$INCOMING/bundle" >"$INCOMING/list"
    if [ -e "$STATE/owned/$OTHER_BUNDLE" ]; then
        path=$(cut -d ' ' -f 3 "$INCOMING/list" | grep -xF -m 1 -f "$STATE/owned/$OTHER_BUNDLE") || path=
        [ -z "$path" ] || fail "$path is in the bundle $OTHER_BUNDLE already"
    fi
    unpack_bundle "$INCOMING/bundle" "$INCOMING/list" "$INCOMING/files"
}

note_all_secrets() {
    local path
    if [ "$BUNDLE" = secrets ]; then register_secrets "$INCOMING/files"; fi
    cat "$STATE/owned/secrets" "$LEAVING" 2>/dev/null | while read -r path; do register_secrets "$path"; done
}

compare() {
    take_boot_over "$INCOMING/list" "$INCOMING/files"
    dress_bundle "$INCOMING/list" "$INCOMING/files"
    files_list_changes "$BUNDLE" "$INCOMING/list" "$INCOMING/files" >"$INCOMING/changes"
    list_boot_changes "$INCOMING/list" >>"$INCOMING/changes"
    [ "$BUNDLE" = secrets ] || files_list_left "$INCOMING/list" "$INCOMING/files" >>"$INCOMING/changes"
}

# Secrets come first to a fresh machine and have nobody to serve yet.
nothing_serves_yet() { [ "$BUNDLE" = secrets ] && [ ! -s "$STATE/owned/files" ]; }

# show_differences: what the first push changes in the files found here. Passwords stay out of it.
show_differences() {
    local kind path
    if ! has_originals || [ -e "$TAKEN_OVER" ] || [ "$BUNDLE" != files ]; then return 0; fi
    while read -r kind path; do
        [ "$kind" = changed ] || continue
        difference "$path" <"$INCOMING/files$path" || :
    done <"$INCOMING/changes" | redact
}

judge_all() {
    validate "$INCOMING/list" "$INCOMING/files"
    call_role_hook pre_install
}

# apply_as_before: for files that were there before; packages return with them, see list_packages.
apply_as_before() {
    WAY_BACK=yes
    running_apply
}

change() {
    install_files "$BUNDLE" "$INCOMING/list" "$INCOMING/files" "$INCOMING/changes"
    nothing_serves_yet || running_apply
}

[ $# -eq 2 ] || [ $# -eq 3 ] || usage
ROLE=$1 BUNDLE=$2 WHO=${3:-} WAY_BACK=
is_role || usage
case $BUNDLE in files) OTHER_BUNDLE=secrets ;; secrets) OTHER_BUNDLE=files ;; *) usage ;; esac
BEGAN=$(uptime_centiseconds)

lock
trap settle_push EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
packages_allow_starts
cancel_leaving
recover

settle_step receive
note_all_secrets
[ -z "$STEP_FAILED" ] || settle_refuse "the bundle is not sound"
settle_step install_packages
[ -z "$STEP_FAILED" ] || settle_refuse "packages are missing"
settle_step compare
[ -z "$STEP_FAILED" ] || settle_refuse "the bundle does not suit this machine"

if [ ! -s "$INCOMING/changes" ]; then
    ENDED='nothing to change'
    settle_interrupted
    if [ -z "$STEP_FAILED" ]; then
        files_record_owned "$BUNDLE" "$INCOMING/list"
        files_forget_left
    fi
    if [ -z "$STEP_FAILED" ] && [ "$BUNDLE" = files ]; then mend_running; fi
    [ -n "$STEP_FAILED" ] || log "$ROLE $BUNDLE: $ENDED ($(seconds_since "$BEGAN") s)"
    [ -z "$STEP_FAILED" ] || exit 1
    exit 0
fi
# shellcheck disable=SC2046 # one word per path; none has a blank
settle_step files_need_room $(cut -d ' ' -f 2 "$INCOMING/changes")
[ -z "$STEP_FAILED" ] || settle_refuse "a disk is full"
if [ "$BUNDLE" = files ]; then
    settle_step running_unapplied_into "$INCOMING/unapplied"
    [ -z "$STEP_FAILED" ] || settle_refuse "this machine's state can't be told"
fi
if ! nothing_serves_yet; then
    settle_step judge_all
    [ -z "$STEP_FAILED" ] || settle_refuse "the new files are not fit to serve"
fi

log "$ROLE $BUNDLE: $(wc -l <"$INCOMING/changes") of $(grep '^removed ' "$INCOMING/changes" | cat "$INCOMING/list" - | wc -l) files differ"
while read -r line; do log "  $line"; done <"$INCOMING/changes"
show_differences
{
    cut -d ' ' -f 2- "$INCOMING/changes"
    [ -z "$CARRIED" ] || cat "$INCOMING/carried"
    [ "$BUNDLE" = secrets ] || cat "$INCOMING/unapplied"
} | sort -u >"$INCOMING/paths"
files_keep_current "$BUNDLE" "$INCOMING/changes"
settle_list_old_trees "$STATE/previous/$BUNDLE/root"
network_note_found
files_open_journal "$BUNDLE" "$INCOMING/paths"
CHANGING=yes
settle_step change
if [ "$STEP_FAILED" = "$GOES_ON" ]; then
    settle_let_go
    exit 1
fi
if [ -n "$STEP_FAILED" ]; then
    settle_take_back
    exit 1
fi
CHANGING=
files_close_journal
files_forget_left
rm -rf "$STATE/refused/$BUNDLE"
settle_note_push changed
log "$ROLE $BUNDLE: done in $(seconds_since "$BEGAN") s"
