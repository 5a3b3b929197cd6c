#!/bin/sh
# What a push does about backups. Sourced by role-database.sh and role-store.sh.
# shellcheck disable=SC2030,SC2031 # the files that come are tried in subshells alone
set -eu

. "$HERE/backup-repository.sh"

BACKUP_MEANT=/etc/ha-cluster/secrets/backup-place # PLACE=…, as in BACKUP_FACTS: for which place key and password are
BACKUP_FORMER=$STATE/backup-former-password       # from a push of secrets that could not be tried, until the files have come

# coming PATH: the file that this push brings, else the one that is here.
coming() { if [ -e "$INCOMING/files$1" ]; then echo "$INCOMING/files$1"; else echo "$1"; fi; }

# backup_packages OTHERS…
backup_packages() { [ ! -e "$(coming "$BACKUP_FACTS")" ] || echo "restic openssh-client $*" | xargs -n 1; }

# backup_take: refuses what would end the backups. Not a machine that is new: it has to be made also while their host is away.
backup_take() (
    grep -qE '^(new|changed) /etc/ha-cluster/(secrets/)?backup' "$INCOMING/changes" && [ -s "$STATE/owned/files" ] || exit 0
    former=$BACKUP_PASSWORD
    BACKUP_FACTS=$(coming "$BACKUP_FACTS") BACKUP_HOST_KEY=$(coming "$BACKUP_HOST_KEY")
    BACKUP_KEY=$(coming "$BACKUP_KEY") BACKUP_PASSWORD=$(coming "$BACKUP_PASSWORD")
    # Secrets come first: those of another place are tried when the files say which.
    [ -e "$BACKUP_FACTS" ] || exit 0
    if [ "$(setting "$(coming $BACKUP_MEANT)" PLACE)" != "$(backup_fact PLACE)" ]; then
        [ -e "$BACKUP_FORMER" ] || [ ! -e "$former" ] || cp "$former" "$BACKUP_FORMER"
        exit 0
    fi
    repository_ready || repository_learns "$former" || repository_learns "$BACKUP_FORMER" || fail "backups can't go to $(backup_place): $RESTIC_SAID
Mend \`backup\` in the stack file, or that place (docs/backups.md), then run up again."
    rm -f "$BACKUP_FORMER"
)

# repository_learns FILE: the new password, by the one in FILE.
repository_learns() (
    new=$BACKUP_PASSWORD BACKUP_PASSWORD=$1
    repository_lets_in || exit 1
    [ "$new" != "$1" ] && [ -e "$1" ] && cut -d = -f 2- "$new" | repository_within 60 key add --new-password-file /dev/stdin >/dev/null 2>&1 || exit 1
    log "backups: the repository opens by the new password, and still by the one before"
)

backup_apply() {
    if ! file_owned "$BACKUP_FACTS"; then
        file_changed "$BACKUP_FACTS" || return 0
        systemctl stop 'ha-cluster-backup.*'
        rm -rf "/etc/systemd/system/timers.target.wants/$BACKUP_TIMER" "$BACKUP_FORMER" "$STATE/backup"
        systemctl daemon-reload
        systemctl reset-failed 'ha-cluster-backup.*'
        return
    fi
    running_unit_apply "$BACKUP_TIMER"
    if [ -z "$WAY_BACK" ] && file_changed "$BACKUP_FACTS" && ! repository_ready; then
        log "backups: WARNING: they can't go to $(backup_place): $RESTIC_SAID"
    fi
}

backup_unapplied() { ! file_owned "$BACKUP_FACTS" || is_running "$BACKUP_TIMER" || echo "/etc/systemd/system/$BACKUP_TIMER"; }
