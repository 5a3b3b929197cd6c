#!/bin/sh
# Access to the restic repository that is configured in the stack file. Source common.sh first.
# Only database servers reach it directly. The others run restic there; see backup-proxy.sh.
set -eu

BACKUP_SETTINGS=/etc/ha-cluster/backup
BACKUP_HOST_KEY=/etc/ha-cluster/backup-host-key
BACKUP_KEY=/etc/ha-cluster/secrets/backup-key
BACKUP_S3_KEY=/etc/ha-cluster/secrets/backup-s3
BACKUP_S3_CA=/etc/ha-cluster/backup-ca.pem
# The restic password file. The form PASSWORD=… makes log redaction hide the whole password rather than each word.
BACKUP_PASSWORD=/etc/ha-cluster/secrets/backup-password
# shellcheck disable=SC2034 # used by the scripts that source this file
BACKUP_TIMER=ha-cluster-backup.timer LOG_TIMER=ha-cluster-backup-logs.timer

RESTIC_CACHE_OPTION=--no-cache # a cache would hide that the repository has lost data
REPOSITORY_LOGIN_SECONDS=30    # enough for a busy server; a host that is down fails sooner, at ssh's ConnectTimeout
REPOSITORY_STALL_SECONDS=300   # how long a running backup waits for a repository that has stopped responding
REPOSITORY_PROXY=              # the address of the database server that runs restic for this one

backup_setting() { setting "$BACKUP_SETTINGS" "$1"; }

is_ssh_repository() { [ -n "$(backup_setting HOST)" ]; }

is_s3_repository() { [ -n "$(backup_setting S3_URL)" ]; }

is_proxied_repository() { [ -n "$(backup_setting PROXIES)" ]; }

backup_destination() {
    if is_proxied_repository; then
        echo "the database servers' repository"
    elif is_s3_repository; then
        echo "$(backup_setting S3_URL)/$(backup_setting FOLDER | sed 's|^/*||')"
    else
        echo "$(! is_ssh_repository || echo "$(backup_setting USER)@$(backup_setting HOST):")$(backup_setting FOLDER)"
    fi
}

# repository_ssh_command KEY KNOWN_HOSTS ARGUMENT…
repository_ssh_command() {
    local key="$1" known_hosts="$2"
    shift 2
    echo "ssh -F none -i $key -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR" \
        "-o UserKnownHostsFile=$known_hosts -o GlobalKnownHostsFile=none -o StrictHostKeyChecking=yes -o UpdateHostKeys=no" \
        "-o ServerAliveInterval=15 -o ServerAliveCountMax=$((REPOSITORY_STALL_SECONDS / 15)) -p $(backup_setting PORT) $*"
}

backup_ssh_command() {
    repository_ssh_command "$BACKUP_KEY" "$BACKUP_HOST_KEY" -o HostKeyAlias=backup -o ConnectTimeout=8 -l "$(backup_setting USER)" "$(backup_setting HOST)"
}

# repository_proxy_command ADDRESS
repository_proxy_command() {
    repository_ssh_command "$(backup_setting KEY)" "$(backup_setting KNOWN_HOSTS)" -o HostKeyAlias=proxy -o ConnectTimeout=4 -l root -- "$1"
}

# repository_choose_proxy SECONDS: sets REPOSITORY_PROXY to the first database server that reaches the repository.
repository_choose_proxy() {
    local address error errors='' deadline=$(($(uptime_centiseconds) + $1 * 100))
    for address in $(backup_setting PROXIES); do
        # shellcheck disable=SC2046 # the command line must be split into arguments
        if error=$(timeout "$1" $(repository_proxy_command "$address") true 2>&1 </dev/null); then
            REPOSITORY_PROXY=$address
            return 0
        fi
        errors="$errors$error
"
        [ "$(uptime_centiseconds)" -lt $deadline ] || break
    done
    REPOSITORY_ERROR=$(printf %s "$errors" | backup_summarize_error)
    return 1
}

# repository_exec_restic SECONDS ARGUMENT…: replaces this shell with restic. A timeout of 0 means no limit.
repository_exec_restic() {
    local seconds="$1"
    shift
    if is_proxied_repository; then
        [ -n "$REPOSITORY_PROXY" ] || repository_choose_proxy "$REPOSITORY_LOGIN_SECONDS" || fail "$REPOSITORY_ERROR"
        # shellcheck disable=SC2046 # the command line must be split into arguments
        exec timeout -k 5 "$seconds" $(repository_proxy_command "$REPOSITORY_PROXY") "$@" 6>&- 7>&- 8>&- 9>&-
    elif is_s3_repository; then
        AWS_ACCESS_KEY_ID=$(setting "$BACKUP_S3_KEY" ACCESS_KEY_ID) AWS_SECRET_ACCESS_KEY=$(setting "$BACKUP_S3_KEY" SECRET_ACCESS_KEY)
        # Without a key, restic would request one from the cloud's metadata service.
        [ -n "$AWS_SECRET_ACCESS_KEY" ] || fail "The S3 access key is missing on $(uname -n). Run: ha-cluster verify --repair"
        AWS_DEFAULT_REGION=$(backup_setting S3_REGION)
        export AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_DEFAULT_REGION
        [ -z "$(backup_setting S3_PRIVATE_CA)" ] || set -- --cacert "$BACKUP_S3_CA" "$@"
        set -- --repo "s3:$(backup_destination)" "$@"
    elif ! is_ssh_repository; then
        set -- --repo "local:$(backup_setting FOLDER)" "$@"
    elif [ "$(backup_setting APPEND_ONLY)" = true ]; then
        set -- --repo "rclone:$(backup_setting FOLDER)" --option "rclone.program=$(backup_ssh_command) rclone" \
            --option 'rclone.args=serve restic --stdio --append-only' "$@"
    else
        set -- --repo "sftp:backup:$(backup_setting FOLDER)" --option "sftp.command=$(backup_ssh_command) -s sftp" "$@"
    fi
    TZ=UTC exec timeout -k 5 "$seconds" restic "$RESTIC_CACHE_OPTION" --password-command "cut -d = -f 2- $BACKUP_PASSWORD" "$@" 6>&- 7>&- 8>&- 9>&-
}

repository_run_restic() { (repository_exec_restic "$@"); }

# backup_folder_problem: prints why the backup folder is unusable, if it is. Only the operator creates the folder,
# and only once, so its presence shows that this server has mounted the shared file system.
backup_folder_problem() {
    local device
    if ! device=$(timeout -k 1 8 stat -c %d "$(backup_setting FOLDER)/" 2>/dev/null); then
        echo "the folder is not accessible on this server. Mount the shared file system, and create the folder on it once."
    elif stat -c %d / /var/lib /tmp /run | grep -qx "$device"; then
        echo "the folder is on this server's own disk, so the backups would be lost with the server. Mount a shared file system there."
    fi
}

# repository_is_reachable SECONDS: sets REPOSITORY_ERROR on failure. Runs ssh directly, because restic drops ssh's errors.
repository_is_reachable() {
    local code
    if is_proxied_repository; then
        repository_choose_proxy "$1"
        return
    fi
    ! is_s3_repository || return 0 # restic reports S3 errors itself
    if ! is_ssh_repository; then
        REPOSITORY_ERROR=$(backup_folder_problem)
        [ -z "$REPOSITORY_ERROR" ]
        return
    fi
    code=0
    # shellcheck disable=SC2046 # the command line must be split into arguments
    REPOSITORY_ERROR=$(timeout "$1" $(backup_ssh_command) true 2>&1 </dev/null) || code=$?
    REPOSITORY_ERROR=$(printf '%s\n' "$REPOSITORY_ERROR" | tail -n 1 | backup_summarize_error)
    [ $code -ne 255 ] && [ $code -ne 124 ]
}

# repository_is_readable: whether restic can read the repository. Sets REPOSITORY_ERROR on failure.
repository_is_readable() {
    repository_is_reachable "$REPOSITORY_LOGIN_SECONDS" || return 1
    REPOSITORY_ERROR=$(repository_run_restic 40 --no-lock cat config 2>&1 </dev/null) && return
    REPOSITORY_ERROR=$(printf '%s\n' "$REPOSITORY_ERROR" | backup_summarize_error)
    return 1
}

# repository_ensure_exists: creates the repository if it is missing. restic never overwrites an existing one.
repository_ensure_exists() {
    local output
    ! repository_is_readable || return 0
    ! is_proxied_repository || return 1
    if is_s3_repository; then
        # "unable to open config file" also means a rejected access key or a network error here. For a missing bucket,
        # Debian 13's restic never gets that far, because it retries until the timeout.
        case $REPOSITORY_ERROR in *'key does not exist'* | *'bucket does not exist'* | *'repository does not exist'*) ;; *) return 1 ;; esac
    else
        case $REPOSITORY_ERROR in *'unable to open config file'*) ;; *) return 1 ;; esac
    fi
    if ! output=$(repository_run_restic 120 init 2>&1 </dev/null); then
        REPOSITORY_ERROR=$(printf '%s\n' "$output" | backup_summarize_error)
        return 1
    fi
    log "backups: created a new repository at $(backup_destination)"
}

# backup_summarize_error: joins the first three distinct input lines. restic repeats its errors when it retries.
backup_summarize_error() { tr -d '\r' | awk 'NF && !seen[$0]++ && ++count <= 3' | cut -c 1-240 | paste -s -d ' ' | grep . || echo 'no answer in time'; }
