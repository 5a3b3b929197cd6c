#!/bin/sh
# The ways a push comes to its end: refused, taken back, stopped from outside. Sourced by push.sh.
set -eu

PUSHES=$STATE/pushes # the last 200: "TIME BUNDLE changed|failed FILE…", with who has made them so
REASON=/run/ha-cluster-push/reason # what the last step said on its standard error; not on a disk that may be full
CARRIED=             # yes while daemons may still run on what an interrupted push left
CHANGING=            # yes from the first rename until the push has settled
# shellcheck disable=SC2034 # for push.sh
GOES_ON=75           # exit code of a step: what it has started goes on by itself, and is not taken back
UNFIT=               # yes unless the machine serves with the files from before

# settle_step FUNCTION ARGUMENTS…: in a subshell that ends at the first command that fails, which a condition
# ("if step …") would switch off: ask STEP_FAILED afterwards.
settle_step() {
    set +e
    (
        set -e
        "$@"
    ) 2>"$REASON"
    STEP_FAILED=$?
    set -e
    [ $STEP_FAILED -ne 0 ] || STEP_FAILED=
}

# settle_complain TEXT…: for the operator, like say.
settle_complain() { printf '%s\n' "$*" >&2 2>/dev/null || :; }

settle_say_reason() { redact <"$REASON" >&2 || :; }

# settle_note_push OUTCOME: when what was changed here. A disk that is full by now is no reason to fail.
settle_note_push() {
    local files
    files=$(cut -d ' ' -f 2 "$INCOMING/changes" | sed 's|.*/||' | paste -s -d ' ')
    {
        tail -n 199 "$PUSHES" 2>/dev/null || :
        echo "$(date -u +%Y-%m-%dT%H:%M:%SZ) $BUNDLE $1${WHO:+ by $WHO}: $files"
    } >"$PUSHES.new" || return 0
    mv "$PUSHES.new" "$PUSHES" || :
}

# settle_refuse WHY: the end of a push that has touched nothing.
settle_refuse() {
    cp "$REASON" "$REASON.refused"
    settle_interrupted
    mv "$REASON.refused" "$REASON"
    keep_refused || settle_complain "the refused files could not be kept"
    settle_complain "$ROLE $BUNDLE: refused, nothing was touched: $1"
    settle_say_reason
    exit 1
}

# For a look at them afterwards, root's alone: secrets are among them.
keep_refused() {
    rm -rf "$STATE/refused/$BUNDLE"
    mkdir -p "$STATE/refused/$BUNDLE"
    cp -a "$INCOMING/files" "$STATE/refused/$BUNDLE/files"
    redact <"$REASON" >"$STATE/refused/$BUNDLE/reason"
}

# settle_interrupted: daemons return to the files that files_recover_interrupted put back; when this push brings
# others, its own apply does that.
settle_interrupted() {
    [ -n "$CARRIED" ] || return 0
    CARRIED=
    cp "$INCOMING/carried" "$INCOMING/paths"
    settle_list_old_trees
    settle_step apply_as_before
    if [ -z "$STEP_FAILED" ]; then
        files_close_journal
        return
    fi
    UNFIT=yes
    settle_complain "The files from before the interrupted push are back, but this machine does not serve with them:"
    settle_say_reason
}

# settle_list_old_trees TREE…: the versions that daemons may be running on now; see files_gone.
settle_list_old_trees() {
    {
        [ $# -eq 0 ] || printf '%s\n' "$@"
        find "$STATE/interrupted" -mindepth 2 -maxdepth 2 -name files 2>/dev/null || :
    } >"$INCOMING/old-trees"
}

# settle_take_back: the push has failed in mid-change. Its files are kept for a look, the previous ones return.
settle_take_back() {
    CHANGING=
    UNFIT=yes
    settle_note_push failed
    settle_complain "$ROLE $BUNDLE: failed after $(seconds_since "$BEGAN") s:"
    settle_say_reason
    cp "$REASON" "$REASON.refused"
    files_restore_previous "$BUNDLE"
    boot_as_before
    # Not before: there may be no more room than the way back needs.
    mv "$REASON.refused" "$REASON"
    keep_refused || settle_complain "the refused files could not be kept"
    settle_list_old_trees "$INCOMING/files"
    settle_step apply_as_before
    if [ -z "$STEP_FAILED" ]; then
        UNFIT=
        files_close_journal
        settle_complain "The previous files are back and applied. Mend the cause and push again; the refused files" \
            "lie in $STATE/refused/$BUNDLE on this machine."
    else
        settle_complain "The previous files are back, but this machine does not serve with them either:"
        settle_say_reason
        settle_complain "Log in, mend that first (systemctl --failed), then push again."
    fi
}

# settle_let_go: the files are all in place, and what they started takes longer than a push may; the next one goes on from there.
settle_let_go() {
    CHANGING=
    files_close_journal
    files_forget_left
    settle_complain "$ROLE $BUNDLE: not finished after $(seconds_since "$BEGAN") s:"
    settle_say_reason
}

# settle_push: on every exit but SIGKILL, after which the journal tells the next push.
settle_push() {
    local code=$?
    set +e # all of the following, whatever becomes of the way back
    trap '' INT TERM
    if [ -n "$CHANGING" ]; then
        call_role_hook background_task >"$REASON"
        [ ! -s "$REASON" ] || settle_let_go
    fi
    if [ -n "$CHANGING" ]; then
        echo "the push was stopped from outside (its time limit, or a signal)" >"$REASON"
        (
            set -e
            settle_take_back
            [ -z "$UNFIT" ]
        )
        # Not "( … ) || …": within a condition, nothing in it would end at a command that fails.
        # shellcheck disable=SC2181
        [ $? -eq 0 ] || UNFIT=yes
    fi
    call_role_hook post_push
    packages_allow_starts
    rm -rf "$INCOMING" "$REASON" "$REASON.refused"
    exit $code
}
