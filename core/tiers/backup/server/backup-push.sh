#!/bin/sh
# Validates and applies the backup settings during a configuration push. Sourced by the roles that take backups.
# shellcheck disable=SC2030,SC2031 # the incoming files are deliberately used only in subshells
set -eu

. "$HERE/backup-repository.sh"

BACKUP_PROXY_SOCKET=ha-cluster-restic-proxy.socket
# Identifies the backup destination that the SSH key and restic password belong to (PLACE=…, as in BACKUP_SETTINGS).
BACKUP_SECRETS_DESTINATION=/etc/ha-cluster/secrets/backup-place
# The previous restic password, saved while the new one cannot be tested because its backup settings have not arrived.
BACKUP_PREVIOUS_PASSWORD=$STATE/backup-former-password

# newest_config_path PATH: prints the path of this push's version of the file, or else that of the installed file.
newest_config_path() { if [ -e "$INCOMING/files$1" ]; then echo "$INCOMING/files$1"; else echo "$1"; fi; }

# backup_packages EXTRA_PACKAGE…: prints the packages to install if backups are enabled.
backup_packages() {
    local settings
    settings=$(newest_config_path "$BACKUP_SETTINGS")
    [ -e "$settings" ] || return 0
    echo "openssh-client $*" | xargs -n 1
    grep -q ^PROXIES= "$settings" || echo restic
    ! grep -q ^S3_URL=https "$settings" || grep -q ^S3_PRIVATE_CA= "$settings" || echo ca-certificates
}

# backup_validate_settings: rejects settings that would break backups. Skipped on a new server, which must be
# deployable while the backup host is down.
backup_validate_settings() (
    grep -qE '^(new|changed) /etc/ha-cluster/(secrets/)?backup' "$INCOMING/changes" && [ -s "$STATE/owned/files" ] || exit 0
    old_password_file=$BACKUP_PASSWORD
    BACKUP_SETTINGS=$(newest_config_path "$BACKUP_SETTINGS") BACKUP_HOST_KEY=$(newest_config_path "$BACKUP_HOST_KEY")
    BACKUP_KEY=$(newest_config_path "$BACKUP_KEY") BACKUP_PASSWORD=$(newest_config_path "$BACKUP_PASSWORD")
    BACKUP_S3_KEY=$(newest_config_path "$BACKUP_S3_KEY") BACKUP_S3_CA=$(newest_config_path "$BACKUP_S3_CA")
    # Secrets arrive before settings. Credentials for a new backup destination are tested when its settings arrive.
    [ -e "$BACKUP_SETTINGS" ] || exit 0
    if [ "$(setting "$(newest_config_path $BACKUP_SECRETS_DESTINATION)" PLACE)" != "$(backup_setting PLACE)" ]; then
        [ -e "$BACKUP_PREVIOUS_PASSWORD" ] || [ ! -e "$old_password_file" ] || cp "$old_password_file" "$BACKUP_PREVIOUS_PASSWORD"
        exit 0
    fi
    repository_ensure_exists || repository_add_password "$old_password_file" || repository_add_password "$BACKUP_PREVIOUS_PASSWORD" || fail "Cannot back up to $(backup_destination): $REPOSITORY_ERROR
Fix the destination, or \`backup\` in the stack file (docs/backups.md), then run: pulumi up"
    rm -f "$BACKUP_PREVIOUS_PASSWORD"
)

# repository_add_password FILE: adds the new password to the repository, using the old password in FILE.
repository_add_password() (
    new_password_file=$BACKUP_PASSWORD BACKUP_PASSWORD=$1
    repository_is_reachable "$REPOSITORY_LOGIN_SECONDS" || exit 1
    [ "$new_password_file" != "$1" ] && [ -e "$1" ] && cut -d = -f 2- "$new_password_file" | repository_run_restic 60 key add --new-password-file /dev/stdin >/dev/null 2>&1 || exit 1
    log "backups: added the new password to the repository; the previous password remains valid"
)

# apply_backup_log_timer ENGINE
apply_backup_log_timer() {
    if is_managed_file "/etc/systemd/system/$LOG_TIMER"; then
        update_running_unit "$LOG_TIMER"
    elif file_changed "/etc/systemd/system/$LOG_TIMER"; then
        update_running_unit "$LOG_TIMER"
        systemctl stop 'ha-cluster-backup*.service'
        systemctl reset-failed 'ha-cluster-backup*'
        "$HERE/backup.sh" --engine "$1" stop-archiving ||
            log "backups: WARNING: the database may still keep its log for backups. Once it runs, run: $HERE/backup.sh --engine $1 stop-archiving"
    fi
}

apply_backup_settings() {
    if is_managed_file "/etc/systemd/system/$BACKUP_PROXY_SOCKET" || file_changed "/etc/systemd/system/$BACKUP_PROXY_SOCKET"; then
        update_running_unit "$BACKUP_PROXY_SOCKET"
    fi
    if ! is_managed_file "$BACKUP_SETTINGS"; then
        file_changed "$BACKUP_SETTINGS" || return 0
        systemctl stop 'ha-cluster-backup.*' 'ha-cluster-backup-check.*'
        rm -rf "/etc/systemd/system/timers.target.wants/$BACKUP_TIMER" "$BACKUP_PREVIOUS_PASSWORD" "$STATE/backup"
        systemctl daemon-reload
        systemctl reset-failed 'ha-cluster-backup*'
        return
    fi
    update_running_unit "$BACKUP_TIMER"
    if is_proxied_repository; then
        # The proxies may not be deployed yet, so they are not tested. Earlier releases gave this server the repository's
        # credentials, which the copies for a rollback would keep.
        rm -rf "$BACKUP_PREVIOUS_PASSWORD" "$STATE/backup/cache" "$STATE"/previous/*/root"$BACKUP_PASSWORD" \
            "$STATE"/previous/*/root"$BACKUP_KEY" "$STATE"/previous/*/root"$BACKUP_S3_KEY"
    elif [ -z "$ROLLING_BACK" ] && file_changed "$BACKUP_SETTINGS" && ! repository_ensure_exists; then
        log "backups: WARNING: cannot back up to $(backup_destination): $REPOSITORY_ERROR"
    fi
}

backup_unapplied_files() {
    local unit
    for unit in "$BACKUP_TIMER" "$LOG_TIMER" "$BACKUP_PROXY_SOCKET"; do
        ! is_managed_file "/etc/systemd/system/$unit" || is_unit_running_and_enabled "$unit" || echo "/etc/systemd/system/$unit"
    done
}
