#!/bin/sh
# Updates of a machine's packages, and reboots; `npm run patch` asks for them, on one machine at a time.
#
#   patch.sh ROLE look          prints what there is to do, one fact a line; touches nothing but apt's lists
#   patch.sh ROLE run REBOOT    farewell, updates, and back to service; or a reboot, after which the boot has it serve. REBOOT
#                               says when: needed, always or never. It comes to its end also when nobody listens any more
#   patch.sh ROLE serves        whether it does what its role is for; if not, why
#
#   ROLE  load-balancer, database, witness, store or app-server; see roles.sh
set -eu
umask 022
trap '' HUP PIPE

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/roles.sh"
. "$HERE/updates.sh"

ENDED=$RUN/patch-ended # exit code of the last run since the machine booted
# Protocol token for patch/rollout.ts, which also reads the output of older scripts. The value must never change.
REBOOT_TOKEN='reboots now'

usage() {
    echo "usage: patch.sh ROLE look|serves|run needed|always|never" >&2
    exit 2
}

lock() {
    local path
    mkdir -p "$RUN" "$STATE" "${REASON%/*}"
    lock_server
    [ ! -e "$JOURNAL" ] || fail "a push did not come to its end on this machine: pulumi up first"
    rm -rf "$INCOMING"
    mkdir -p "$INCOMING/files"
    : >"$APT_WORDS"
    [ ! -e "$STATE/owned/secrets" ] || while read -r path; do register_secrets "$path"; done <"$STATE/owned/secrets"
}

# serve: what a push does for files that are as they were, but not in force.
serve() {
    cancel_leaving
    running_unapplied_into "$INCOMING/paths"
    settle_list_old_trees
    running_apply
    must_serve
}

must_serve() {
    local why_not
    why_not=$(call_role_hook health_problem)
    [ -z "$why_not" ] || fail "$why_not"
}

# Its daemons start afresh, on whatever they use that is new.
stop_daemons() {
    AWAY=yes # a signal that comes meanwhile is dealt with when the farewell is said
    LOCK_IS_HELD=yes "$HERE/farewell.sh" "$ROLE" || {
        AWAY=
        exit 1
    }
    # shellcheck disable=SC2046 # one word per service
    [ -n "$(call_role_hook stops_all_daemons)" ] || systemctl stop $(call_role_hook daemons)
}

return_to_service() {
    settle_step serve
    case $STEP_FAILED in
    '') log "$ROLE: serves again" ;;
    "$GOES_ON") settle_say_reason ;;
    *)
        UNFIT=yes
        settle_complain "$ROLE: does not serve again:"
        settle_say_reason
        ;;
    esac
    AWAY=
    [ -z "$UNFIT" ]
}

run() {
    local begun why
    begun=$(uptime_centiseconds)
    if ! { updates_fetch_lists && updates_list_pins && updates_with_pins upgrade --with-new-pkgs --download-only; }; then packages_fail upgrade; fi
    stop_daemons
    FAILED=
    settle_step update
    if [ -n "$STEP_FAILED" ]; then
        FAILED=yes
        settle_complain "$ROLE: the updates failed:"
        settle_say_reason
    else
        log "$ROLE: updated ($(seconds_since "$begun") s)"
    fi
    why=$(updates_reboot_reasons | paste -s -d ';')
    if [ -z "$FAILED" ] && { [ "$1" = always ] || { [ "$1" = needed ] && [ -n "$why" ]; }; }; then
        log "$REBOOT_TOKEN: ${why:-asked for}"
        AWAY=
        systemctl reboot
        exit 0
    fi
    return_to_service || FAILED=yes
    [ -z "$FAILED" ]
}

# finish: on every exit but SIGKILL.
finish() {
    local code=$?
    set +e
    trap '' INT TERM
    if [ -n "$AWAY" ]; then
        return_to_service || code=1
    fi
    call_role_hook post_push
    packages_allow_starts
    rm -rf "$INCOMING" "$REASON"
    echo $code >"$ENDED"
    exit $code
}

[ $# -ge 2 ] || usage
# A push of secrets says nothing of versions: those that are installed stay.
ROLE=$1 BUNDLE=secrets WAY_BACK='' AWAY='' BEGAN=$(uptime_centiseconds)
is_role || usage
case $2 in
look)
    updates_look
    exit 0
    ;;
serves)
    must_serve
    exit 0
    ;;
run) ;;
*) usage ;;
esac
case ${3-} in needed | always | never) ;; *) usage ;; esac
lock
rm -f "$ENDED"
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
packages_allow_starts
run "$3"
