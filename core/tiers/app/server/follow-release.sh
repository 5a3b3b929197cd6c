#!/bin/sh
# Activates the release that the stack file specifies, once per release. If an operator then switches to another one,
# that choice holds until the stack file's release changes. Sourced by role-app-server.sh and bring-release.sh.
set -eu

RELEASE_FILE=/etc/ha-cluster/release # the configured release, relative to /srv/app; absent if none is configured
MIGRATION_FILE=/etc/ha-cluster/migrate # the migration command; see run_release_migration
APPLIED_RELEASE_FILE=$STATE/followed-release # the content of RELEASE_FILE when this server last applied it
ROLLBACK_RELEASE_FILE=$STATE/former-release # the release to roll back to; exists until the current switch succeeds
PREVIOUS_RELEASE_FILE=$STATE/previous-release # the release that ran before the current one
SERVED_RELEASES_FILE=$STATE/served-releases # every release that this server has switched away from
LAST_ROLLOUT_FILE=$STATE/last-rollout # "TIME" of the last switch, or "TIME PATH" once its rollout is complete
UPLOADED_RELEASES_FILE=$STATE/brought-releases # the releases that bring-release.sh unpacked, newest last
FAILED_RELEASES_DIR=$STATE/failed-releases # an empty file for each release whose last activation failed
ATTEMPTED_RELEASE_FILE=$INCOMING/attempted-release # the release that this run tries to activate
# shellcheck disable=SC2034 # for deploy-session.sh and switch-release.sh
RELEASE_ORIGIN_FILE=.ha-cluster-origin # in a release: its name, and the time, commit and key of its deployment
KEEP_RELEASES_FILE=/etc/ha-cluster/keep-releases # how many uploaded releases to keep; 5 if the file is absent

# link_release PATH: atomically points /srv/app/current to PATH.
link_release() {
    data_record_linked_release
    ln -sfn "$1" "$APP_ROOT/next"
    mv -T "$APP_ROOT/next" "$CURRENT_LINK"
}

# Prints the application release that the new configuration specifies, if any.
read_incoming_release() { cat "$INCOMING/files$RELEASE_FILE" 2>/dev/null || :; }

# Fails if the new configuration specifies a new application release that is not on this server.
require_incoming_release() {
    local wanted
    wanted=$(read_incoming_release)
    if [ -z "$wanted" ] || [ "$wanted" = "$(cat "$APPLIED_RELEASE_FILE" 2>/dev/null)" ] || [ -d "$APP_ROOT/$wanted" ]; then return 0; fi
    fail "the stack file specifies $wanted, but $APP_ROOT/$wanted is missing from this server"
}

# prepare_configured_release PATH: runs the steps that precede the activation of the stack file's release.
prepare_configured_release() {
    echo "$1" >"$ATTEMPTED_RELEASE_FILE"
    build_release "$1"
    prepare_release_folders "$APP_ROOT/$1"
    data_require_shared_volumes "$1"
    run_release_migration "$1"
}

# run_release_migration PATH: runs the migration command before any server starts that release. Only one server of each group
# has the command.
run_release_migration() {
    local errors
    [ -s $MIGRATION_FILE ] || return 0
    # In the first deployment, the database may still be bootstrapping. Existing hosts use an unmanaged database, and
    # have no DATABASE_HOST.
    [ -z "$(setting "$APP_ENV" DATABASE_HOST)" ] || wait_for 180 is_database_responding || fail "the database did not respond within 180 s (check it with ha-cluster verify), so this migration cannot run: $(cat $MIGRATION_FILE)"
    data_lend_to_release "$APP_ROOT/$1"
    errors=$(run_release_script $MIGRATION_FILE "$APP_ROOT/$1") || fail "the migration failed, so $1 was not activated: $(cat $MIGRATION_FILE)
$errors$(explain_migration_failure)"
    log "release: ran the migration: $(cat $MIGRATION_FILE)"
}

# MariaDB's message for a table that enforce_storage_engine refuses names only an SQL mode. Many drivers omit its number.
explain_migration_failure() {
    ! grep -qs 'running with the NO_ENGINE_SUBSTITUTION' "$STATE/migrate.log" || echo "
Error 1290 means that the migration creates a table with an engine such as MyISAM, whose rows Galera does not replicate.
Change that statement to ENGINE=InnoDB. If the rows may be lost in a failover, you can instead set database.enforceInnodb: false."
}

# Requires a protocol response, because a load balancer accepts connections even if it has no database to forward to.
is_database_responding() { "$HERE/ask.sh" greets "$(setting "$APP_ENV" DATABASE_HOST)" "$(setting "$APP_ENV" DATABASE_PORT)" 5; }

# is_release_switch_due PATH: whether a push that specifies this release, or none, changes /srv/app/current.
is_release_switch_due() {
    [ ! -s "$ROLLBACK_RELEASE_FILE" ] || return 0
    case $1 in '' | "$(cat "$APPLIED_RELEASE_FILE" 2>/dev/null)" | "$(readlink "$CURRENT_LINK")") return 1 ;; esac
}

# Reverts an unfinished release switch, then points /srv/app/current to the configured release if it is new. Sets
# RELEASE_SWITCHED to yes if the link changed.
release_switch_to_configured() {
    local wanted
    # shellcheck disable=SC2034 # for role-app-server.sh
    RELEASE_SWITCHED=
    if [ -s "$ROLLBACK_RELEASE_FILE" ]; then
        link_release "$(cat "$ROLLBACK_RELEASE_FILE")"
        shared_link_release "$CURRENT_LINK"
        rm -f "$ROLLBACK_RELEASE_FILE"
        RELEASE_SWITCHED=yes
    fi
    [ -z "$ROLLING_BACK" ] || return 0
    wanted=$(cat $RELEASE_FILE 2>/dev/null) || return 0
    is_release_switch_due "$wanted" || return 0
    prepare_configured_release "$wanted"
    release_begin_switch "$wanted"
    # shellcheck disable=SC2034 # for role-app-server.sh
    RELEASE_SWITCHED=yes
    log "release: switched $CURRENT_LINK from $(cat "$ROLLBACK_RELEASE_FILE") to $wanted"
}

# release_begin_switch PATH: links the release, after recording the one to roll back to. An interrupted switch has
# already recorded it.
release_begin_switch() {
    stamp_release_files "$1"
    data_lend_to_release "$APP_ROOT/$1"
    [ -s "$ROLLBACK_RELEASE_FILE" ] || readlink "$CURRENT_LINK" >"$ROLLBACK_RELEASE_FILE"
    sync "$ROLLBACK_RELEASE_FILE"
    link_release "$1"
}

release_commit_switch() {
    ! grep -qsxF -e "$(readlink "$CURRENT_LINK")" "$ROLLBACK_RELEASE_FILE" || rm "$ROLLBACK_RELEASE_FILE"
    [ -e "$ROLLBACK_RELEASE_FILE" ] || return 0
    cat "$ROLLBACK_RELEASE_FILE" >>"$SERVED_RELEASES_FILE"
    mv "$ROLLBACK_RELEASE_FILE" "$PREVIOUS_RELEASE_FILE"
    # A server that catches up takes over its peer's record instead.
    [ -n "${ROLLOUT_PEER-}" ] || release_record_rollout ''
}

release_read_rollout_time() { cut -d ' ' -f 1 "$LAST_ROLLOUT_FILE" 2>/dev/null || echo 0; }

# release_record_rollout PATH: the time, in milliseconds, exceeds every one that this server has seen, even if a peer's
# clock is ahead. An empty PATH records a switch of this server alone. See catch-up.sh.
release_record_rollout() {
    local now last
    now=$(date +%s%3N) last=$(release_read_rollout_time)
    release_write_rollout $((now > last ? now : last + 1)) "$1"
}

release_write_rollout() {
    echo "$1${2:+ $2}" >"$LAST_ROLLOUT_FILE.new"
    sync "$LAST_ROLLOUT_FILE.new"
    mv "$LAST_ROLLOUT_FILE.new" "$LAST_ROLLOUT_FILE"
}

# Marks the release that this run tried to activate as failed, or clears the mark.
release_record_outcome() {
    local attempted
    attempted=$(cat "$ATTEMPTED_RELEASE_FILE" 2>/dev/null) || return 0
    if [ "$attempted" = "$(readlink "$CURRENT_LINK")" ] && ! is_pending_release_linked; then
        rm -f "$FAILED_RELEASES_DIR/${attempted##*/}"
    else
        install -D -m 0644 /dev/null "$FAILED_RELEASES_DIR/${attempted##*/}"
    fi
}

# Records the stack file's release as applied, so that /srv/app/current is left alone until that release changes.
release_record_applied() { [ ! -e $RELEASE_FILE ] || cp $RELEASE_FILE "$APPLIED_RELEASE_FILE"; }

# release_record_upload NAME: records NAME as the newest uploaded release.
release_record_upload() {
    { grep -vxF -e "$1" "$UPLOADED_RELEASES_FILE" 2>/dev/null || :; } >"$UPLOADED_RELEASES_FILE.new"
    echo "$1" >>"$UPLOADED_RELEASES_FILE.new"
    mv "$UPLOADED_RELEASES_FILE.new" "$UPLOADED_RELEASES_FILE"
}

release_was_uploaded() { grep -qsxF -e "${1#releases/}" "$UPLOADED_RELEASES_FILE"; }

# Deletes the oldest uploaded releases, except the current and previous ones. Manually installed releases are kept.
release_prune_old() {
    local running previous name
    [ -e "$UPLOADED_RELEASES_FILE" ] || return 0
    running=$(readlink "$CURRENT_LINK")
    previous=$(cat "$PREVIOUS_RELEASE_FILE" 2>/dev/null) || :
    head -n "-$(cat $KEEP_RELEASES_FILE 2>/dev/null || echo 5)" "$UPLOADED_RELEASES_FILE" | while read -r name; do
        case releases/$name in "$running" | "$previous") continue ;; esac
        data_keep_from_release "$APP_ROOT/releases/$name" 2>&1 || {
            log "warning: $name is not deleted, because the application's files cannot be moved out of it"
            continue
        }
        rm -rf "$APP_ROOT/releases/${name:?}" "${FAILED_RELEASES_DIR:?}/$name"
        shared_prune_originals "$name"
    done
    while read -r name; do
        [ ! -d "$APP_ROOT/releases/$name" ] || echo "$name"
    done <"$UPLOADED_RELEASES_FILE" >"$UPLOADED_RELEASES_FILE.new"
    mv "$UPLOADED_RELEASES_FILE.new" "$UPLOADED_RELEASES_FILE"
    app_run_optional_hook prune_releases
}
