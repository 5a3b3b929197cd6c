#!/bin/sh
# Has the application run the release that the stack file says, once for each that it says: an operator who leads the link elsewhere
# afterwards decides until it says another one. Sourced by roles.sh and bring-release.sh.
set -eu

RELEASE=/etc/ha-cluster/release # its path below /srv/app; missing where the stack file says none
MIGRATION=/etc/ha-cluster/migrate # a command, see release_migrate
FOLLOWED=$STATE/followed-release # what that said when this machine last did as it says
FORMER=$STATE/former-release     # what ran before the push under way, until it has settled
# shellcheck disable=SC2034 # for take-release.sh and switch-release.sh
PREVIOUS=$STATE/previous-release # what ran before the one that runs
BROUGHT=$STATE/brought-releases  # names of those that bring-release.sh has unpacked, the newest last
KEEP_RELEASES=/etc/ha-cluster/keep-releases # how many of those; five where it is missing

# lead_to_release PATH: in one step.
lead_to_release() {
    ln -sfn "$1" "$APP/next"
    mv -T "$APP/next" "$CURRENT"
}

# wanted_release: prints what the files of this push say; nothing when they don't.
wanted_release() { cat "$INCOMING/files$RELEASE" 2>/dev/null || :; }

# wanted_release_is_here: or ends the push.
wanted_release_is_here() {
    local wanted
    wanted=$(wanted_release)
    if [ -z "$wanted" ] || [ "$wanted" = "$(cat "$FOLLOWED" 2>/dev/null)" ] || [ -d "$APP/$wanted" ]; then return 0; fi
    fail "the stack file says $wanted, and $APP/$wanted is not here"
}

# release_migrate PATH: what has to be done once for that release, before any server runs it. Of a group one server has such a command.
release_migrate() {
    local said
    [ -s $MIGRATION ] || return 0
    # In the first build it may still be founded. On a host that somebody else built it is theirs, and not named.
    [ -z "$(setting "$APP_ENV" DATABASE_HOST)" ] || wait_for 180 database_greets || fail "the database does not answer, and the new release needs: $(cat $MIGRATION)"
    said=$INCOMING/migration
    # systemd takes ${name} for a variable of its own, and $$ for a dollar.
    as_app "$APP/$1" 600 /bin/sh -c "$(sed 's/\$/$$/g' $MIGRATION)" >"$said" 2>&1 || fail "failed in $1, which no server runs: $(cat $MIGRATION)
$(tail -n 30 "$said" | sed 's/^/    /')"
    log "release: did $(cat $MIGRATION)"
}

# database_greets: a load balancer that has none says nothing.
database_greets() { "$HERE/ask.sh" greets "$(setting "$APP_ENV" DATABASE_HOST)" "$(setting "$APP_ENV" DATABASE_PORT)" 5; }

# release_follow: MOVED is yes when another one is linked now.
release_follow() {
    local wanted
    # shellcheck disable=SC2034 # for role-app-server.sh
    MOVED=
    if [ -s "$FORMER" ]; then
        lead_to_release "$(cat "$FORMER")"
        rm -f "$FORMER"
        MOVED=yes
    fi
    [ -z "$WAY_BACK" ] || return 0
    wanted=$(cat $RELEASE 2>/dev/null) || return 0
    if [ "$wanted" = "$(cat "$FOLLOWED" 2>/dev/null)" ] || [ "$wanted" = "$(readlink "$CURRENT")" ]; then return 0; fi
    release_migrate "$wanted"
    readlink "$CURRENT" >"$FORMER"
    sync "$FORMER"
    lead_to_release "$wanted"
    # shellcheck disable=SC2034 # likewise
    MOVED=yes
    log "release: $CURRENT leads to $wanted, and led to $(cat "$FORMER") before"
}

# release_followed: until the stack file says another one, nothing leads the link elsewhere.
release_followed() { [ ! -e $RELEASE ] || cp $RELEASE "$FOLLOWED"; }

# release_brought NAME: notes it as the newest.
release_brought() {
    { grep -vxF -e "$1" "$BROUGHT" 2>/dev/null || :; } >"$BROUGHT.new"
    echo "$1" >>"$BROUGHT.new"
    mv "$BROUGHT.new" "$BROUGHT"
}

release_was_brought() { grep -qsxF -e "${1#releases/}" "$BROUGHT"; }

# release_sweep: of what was brought the newest stay, what runs, and what ran before. What somebody has put there by hand is theirs.
release_sweep() {
    local running before name
    [ -e "$BROUGHT" ] || return 0
    running=$(readlink "$CURRENT")
    before=$(cat "$PREVIOUS" 2>/dev/null) || :
    head -n "-$(cat $KEEP_RELEASES 2>/dev/null || echo 5)" "$BROUGHT" | while read -r name; do
        case releases/$name in "$running" | "$before") continue ;; esac
        rm -rf "$APP/releases/${name:?}"
    done
    while read -r name; do
        [ ! -d "$APP/releases/$name" ] || echo "$name"
    done <"$BROUGHT" >"$BROUGHT.new"
    mv "$BROUGHT.new" "$BROUGHT"
}
