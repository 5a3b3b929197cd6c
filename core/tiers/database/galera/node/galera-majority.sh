#!/bin/sh
# Going on after a power cut without a node that stays away; Galera itself waits for all of them, for ever. Sourced by galera-guard.sh.
#
# A transaction is acknowledged when the writer has it on its disk, and the others in their memory. So most of those that wrote together
# go on by themselves only where the writer is among them: then nothing that was acknowledged is missing.
set -eu

AWAY_SECONDS=60 # machines take their time to boot, and one that comes after the others went on may be refused
FORGET_SECONDS=30

# alike: "ADDRESS" of each of the others that wait, and lost their power in the same view as this one.
alike() {
    local view each
    view=$(history_last_view | cut -d ' ' -f 1,2)
    for each in $(history_of_table 'mode == "waiting"'); do
        [ "$(history_told_by "$each" "$STATUS_VIEW" | cut -d ' ' -f 1,2)" != "$view" ] || echo "$each"
    done
}

has_writer() {
    local each
    [ ! -e "$WRITES" ] || return 0
    for each in $BACK; do ! history_reports "$each" "$STATUS_LAST_WRITER" || return 0; done
    return 1
}

# newest: the address of that one of BACK and this node which has the most; nothing while one of them can't say.
newest() {
    { printf '%s here %s\n' "$(setting "$GALERA" NODE)" "$MINE" && printf '%s\n' "$TABLE"; } | sort |
        awk -v "back=$(echo "$BACK" | paste -s -d ' ')" -v "own=${MINE%:*}" '
        $2 != "here" && index(" " back " ", " " $1 " ") == 0 { next }
        { split($3, part, ":"); if (part[1] != own || part[2] !~ /^[0-9]+$/) unsure = 1 }
        best == "" || part[2] + 0 > most { best = $1; most = part[2] + 0 }
        END { if (!unsure) print best }
    '
}

# why_not_without: nothing where this node is to found the cluster anew, by TABLE.
why_not_without() {
    local members first
    BACK=$(alike)
    members=$(($(history_last_view | wc -w) - 3))
    if [ $((2 * ($(echo "$BACK" | wc -w) + 1))) -le $members ]; then
        echo "no more than half of the $members that wrote together are back"
    elif history_no_uuid; then
        echo "Galera does not vouch for the data here"
    elif ! has_writer; then
        echo "none of those that are back is known to have been the writer, and only the writer is sure to have the last transactions that were" \
            "acknowledged. Bring the missing one back; to go on without these: npm run recover -- database"
    else
        first=$(newest)
        [ "$first" = "$(setting "$GALERA" NODE)" ] || echo "${first:-whoever has the most} is to start the cluster"
    fi
}

# others_forgot: each of BACK says that it is not the writer any more, and so can't go on with the one that is away.
others_forgot() {
    local each
    for each in $BACK; do
        # One request for both lines: a node that does not answer may still be the writer.
        case $("$HERE/ask.sh" http "$each" "$STATUS_PORT" / 5 2>&1) in *"$STATUS_LAST_WRITER"*) return 1 ;; *"$STATUS_VIEW"*) ;; *) return 1 ;; esac
    done
    [ -n "$BACK" ]
}

# majority_goes_on_without: whether this start of MariaDB founds the cluster anew, without those that stay away.
majority_goes_on_without() {
    local why away forgotten
    [ $(($(uptime_centiseconds) - WAITS_SINCE)) -ge $((AWAY_SECONDS * 100)) ] || return 1
    history_recover_position
    MINE=$(history_position_on_disk)
    why=$(why_not_without)
    if [ -n "$why" ]; then
        [ "$why" = "${SAID_WHY-}" ] || echo "MariaDB waits for its cluster: $why. See $NONE_RUNS."
        SAID_WHY=$why
        return 1
    fi
    # One that comes back just now would join unasked, with whatever it has. It looks for this file, and is looked for after it is there.
    away=$(history_of_table "$UNHEARD")
    (umask 022 && echo _WSREP_NEW_CLUSTER=--wsrep-new-cluster >"$FOUNDS")
    BACK=$(alike)
    forgotten=yes
    wait_for $FORGET_SECONDS others_forgot || forgotten=
    TABLE=$(history_ask_peers)
    if [ -z "$forgotten" ] || [ "$(history_of_table "$UNHEARD")" != "$away" ] || [ -n "$(history_of_table 'mode == "primary" || mode == "founding"')" ]; then
        rm "$FOUNDS"
        return 1
    fi
    echo "going on without $away: this node has the most of those that are back"
    history_mark_as_founder
}

# view_is_whole: the witness runs, or was not in it. Else MariaDB would wait for ever, and could not even say what it has.
view_is_whole() {
    [ "$(grep -c ^member: "$GVWSTATE")" -lt 3 ] || [ "$("$HERE/ask.sh" tcp "$(setting "$GALERA" WITNESS)" "$GALERA_PORT" 2)" = open ]
}

# majority_beside_witness: whether MariaDB may start now; DECISION says how. Left to Galera, a witness that kept its power would be the one that has
# the most, and nobody could give that. So it takes a cluster up only where the other database still runs, in the view that this one left.
majority_beside_witness() {
    history_recover_position
    history_decide silent
    if [ -s "$GVWSTATE" ] && [ "$(history_views_of 'mode == "outvoted"' | cut -d ' ' -f 1,2)" = "$(history_last_view | cut -d ' ' -f 1,2)" ] && view_is_whole; then
        DECISION='join'
    fi
    [ -z "$(history_of_table 'mode == "founding"')" ] || return 1
    case $DECISION in
    found) (umask 022 && echo _WSREP_NEW_CLUSTER=--wsrep-new-cluster >"$FOUNDS") && _WSREP_NEW_CLUSTER=yes ;;
    wait)
        [ "$WHY" = "${SAID_WHY-}" ] || echo "$WHY If it stays so: npm run recover -- database"
        SAID_WHY=$WHY
        return 1
        ;;
    esac
}
