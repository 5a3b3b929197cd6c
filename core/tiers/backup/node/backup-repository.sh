#!/bin/sh
# The restic repository that the stack file names. Sourced, after common.sh.
set -eu

BACKUP_FACTS=/etc/ha-cluster/backup
BACKUP_HOST_KEY=/etc/ha-cluster/backup-host-key
BACKUP_KEY=/etc/ha-cluster/secrets/backup-key
BACKUP_PASSWORD=/etc/ha-cluster/secrets/backup-password # PASSWORD=…, which a push hides as a whole and not word by word
# shellcheck disable=SC2034 # for those who source this
BACKUP_TIMER=ha-cluster-backup.timer

CACHE=--no-cache # one would vouch for what the repository has lost

backup_fact() { setting "$BACKUP_FACTS" "$1"; }

by_ssh() { [ -n "$(backup_fact HOST)" ]; }

backup_place() { echo "$(! by_ssh || echo "$(backup_fact USER)@$(backup_fact HOST):")$(backup_fact FOLDER)"; }

backup_ssh() {
    echo "ssh -F none -i $BACKUP_KEY -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR -o HostKeyAlias=backup" \
        "-o UserKnownHostsFile=$BACKUP_HOST_KEY -o GlobalKnownHostsFile=none -o StrictHostKeyChecking=yes -o UpdateHostKeys=no" \
        "-o ConnectTimeout=8 -o ServerAliveInterval=15 -p $(backup_fact PORT) -l $(backup_fact USER) $(backup_fact HOST)"
}

# repository_become_restic SECONDS WORDS…: in the place of this shell; 0 seconds are no limit.
repository_become_restic() {
    local seconds="$1"
    shift
    if ! by_ssh; then
        set -- --repo "local:$(backup_fact FOLDER)" "$@"
    elif [ "$(backup_fact APPEND_ONLY)" = true ]; then
        set -- --repo "rclone:$(backup_fact FOLDER)" --option "rclone.program=$(backup_ssh) rclone" \
            --option 'rclone.args=serve restic --stdio --append-only' "$@"
    else
        set -- --repo "sftp:backup:$(backup_fact FOLDER)" --option "sftp.command=$(backup_ssh) -s sftp" "$@"
    fi
    TZ=UTC exec timeout -k 5 "$seconds" restic "$CACHE" --password-command "cut -d = -f 2- $BACKUP_PASSWORD" "$@" 7>&- 8>&- 9>&-
}

repository_within() { (repository_become_restic "$@"); }

# folder_lacks: no server makes the folder. Somebody has, once: so whoever sees it shares it with the others.
folder_lacks() {
    local device
    if ! device=$(timeout -k 1 8 stat -c %d "$(backup_fact FOLDER)/" 2>/dev/null); then
        echo "this server does not see that folder: mount what all of them share, and make it there once"
    elif stat -c %d / /var/lib /tmp /run | grep -qx "$device"; then
        echo "that is on this server's own disk, and would be lost with it: mount what all of them share"
    fi
}

# repository_lets_in: RESTIC_SAID has why not. restic loses the words of its ssh.
repository_lets_in() {
    local code
    if ! by_ssh; then
        RESTIC_SAID=$(folder_lacks)
        [ -z "$RESTIC_SAID" ]
        return
    fi
    code=0
    # shellcheck disable=SC2046 # its words
    RESTIC_SAID=$(timeout 9 $(backup_ssh) true 2>&1 </dev/null) || code=$?
    RESTIC_SAID=$(printf '%s\n' "$RESTIC_SAID" | tail -n 1 | backup_one_line)
    [ $code -ne 255 ] && [ $code -ne 124 ]
}

# repository_opens: RESTIC_SAID has why not.
repository_opens() {
    repository_lets_in || return 1
    RESTIC_SAID=$(repository_within 40 --no-lock cat config 2>&1 </dev/null) && return
    RESTIC_SAID=$(printf '%s\n' "$RESTIC_SAID" | backup_one_line)
    return 1
}

# repository_ready: makes it where there is none; restic makes none over another.
repository_ready() {
    local made
    ! repository_opens || return 0
    case $RESTIC_SAID in *'unable to open config file'*) ;; *) return 1 ;; esac
    # Two that make it at once leave one that opens by chance. Databases get their push beside a store's.
    [ "$(backup_fact MAKES)" != no ] || return 0
    if ! made=$(repository_within 120 init 2>&1 </dev/null); then
        RESTIC_SAID=$(printf '%s\n' "$made" | backup_one_line)
        return 1
    fi
    log "backups: $(backup_place) had no repository, and has a new one"
}

# backup_one_line: of restic's words, which repeat themselves as it tries again.
backup_one_line() { tr -d '\r' | awk 'NF && !seen[$0]++ && ++count <= 3' | cut -c 1-240 | paste -s -d ' ' | grep . || echo 'no answer in time'; }
