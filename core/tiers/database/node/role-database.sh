#!/bin/sh
# What a database server does with changed files; what it is, a folder beside this one knows. Sourced by roles.sh.
set -eu

# shellcheck disable=SC2034 # for the engines
DATABASE_SECRET=/etc/ha-cluster/secrets/database # DATABASE_PASSWORD=…

. "$HERE/backup-push.sh"
. "$HERE/database-users.sh"
for each in "$HERE"/engine-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done

# engine: what this database is, by the file of its own that every engine has: the one that comes, else the one that is here, or was
# before this push. Nothing on a fresh machine.
engine() {
    local tree each
    for tree in "$INCOMING/files" '' $(cat "$INCOMING/old-trees" 2>/dev/null); do
        for each in "$HERE"/engine-*.sh; do
            each=${each##*/engine-} && each=${each%.sh}
            [ ! -e "$tree/etc/ha-cluster/$each" ] || {
                echo "$each"
                return
            }
        done
    done
}

# engine_does NAME: nothing where there is none yet, as secrets come first.
engine_does() {
    local engine
    engine=$(engine)
    [ -z "$engine" ] || "${engine}_$1"
}

database_packages() {
    echo nftables
    engine_does packages
    backup_packages perl
}

database_daemons() { engine_does daemons; }

database_validate() { engine_does validate; }

# other_engine: says so where these scripts are not those of the data here.
other_engine() {
    local each
    [ -s "$STATE/owned/files" ] || return 0
    for each in "$HERE"/engine-*.sh; do
        each=${each##*/engine-}
        ! file_owned "/etc/ha-cluster/${each%.sh}" || return 0
    done
    echo "this machine has its data in another engine: write \`database.engine\` as it was"
}

database_take() {
    [ -z "$(other_engine)" ] || fail "$(other_engine)"
    engine_does take
    backup_take
}

database_apply() {
    reload_unit_files
    network_apply
    engine_does apply
    users_apply "$(engine)"
    backup_apply
}

database_unapplied() {
    engine_does unapplied
    # Not for an update: after a run that was cut, this node's files are older than the cluster's users.
    [ "$BUNDLE" != files ] || [ -z "$(users_lacks "$(engine)")" ] || echo "$USERS_FACTS"
    backup_unapplied
}

# upgrade.sh asks new scripts this before they take the place of those that run.
database_not_serving() {
    other_engine
    engine_does not_serving
}

database_leaves() { engine_does leaves; }

database_yields() { engine_does yields; }

database_stops_all() { echo yes; }

database_stays() { engine_does stays; }

database_goes_on() { engine_does goes_on; }
