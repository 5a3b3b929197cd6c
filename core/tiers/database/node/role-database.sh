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

# call_engine_hook NAME: nothing where there is none yet, as secrets come first.
call_engine_hook() {
    local engine
    engine=$(engine)
    [ -z "$engine" ] || "${engine}_$1"
}

database_packages() {
    echo nftables
    call_engine_hook packages
    backup_packages perl
}

database_daemons() { call_engine_hook daemons; }

database_validate() { call_engine_hook validate; }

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

database_pre_install() {
    [ -z "$(other_engine)" ] || fail "$(other_engine)"
    call_engine_hook pre_install
    backup_take
}

database_apply() {
    reload_unit_files
    network_apply
    call_engine_hook apply
    users_apply "$(engine)"
    backup_apply
}

database_unapplied_files() {
    call_engine_hook unapplied_files
    # Not for an update: after a run that was cut, this node's files are older than the cluster's users.
    [ "$BUNDLE" != files ] || [ -z "$(users_lacks "$(engine)")" ] || echo "$USERS_FACTS"
    backup_unapplied
}

# upgrade.sh asks new scripts this before they take the place of those that run.
database_health_problem() {
    other_engine
    call_engine_hook health_problem
}

database_leave_service() { call_engine_hook leave_service; }

database_step_down() { call_engine_hook step_down; }

database_stops_all_daemons() { echo yes; }

database_resume_service() { call_engine_hook resume_service; }

database_background_task() { call_engine_hook background_task; }
