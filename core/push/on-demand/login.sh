#!/bin/sh
# login.sh USER KEY: creates USER if necessary, grants it passwordless sudo and authorizes the public KEY.
# Never installed: it is sent over SSH as a user who already has root access. Idempotent. It stops no service and
# revokes no login.
set -eu
umask 022

user=$1 key=$2
SUDOERS=/etc/sudoers.d/ha-cluster-$user

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

# get_passwd_field NUMBER: prints that field of the user's line in passwd(5).
get_passwd_field() { getent passwd "$user" | cut -d : -f "$1"; }

create_user() {
    ! getent passwd "$user" >/dev/null || return 0
    if getent group "$user" >/dev/null; then set -- -g "$user"; else set --; fi
    useradd --create-home --shell /bin/bash "$@" "$user"
    echo "$user: created without a password"
}

# An existing user may be a service account that has no login shell.
check_user() {
    case $(get_passwd_field 7) in
    */nologin | */false) fail "user $user already exists and cannot log in (its shell is $(get_passwd_field 7)). Choose a different ssh.user." ;;
    esac
    [ "$user" = root ] || command -v sudo >/dev/null || fail "sudo is not installed, but user $user needs it to become root. Install the sudo package."
}

# sudo ignores files with a dot in their name, so the rule takes effect only when the temporary file is renamed.
grant_sudo() {
    local staged_rule
    [ "$user" != root ] || return 0
    staged_rule=/etc/sudoers.d/.ha-cluster-$user.new
    echo "$user ALL=(ALL:ALL) NOPASSWD:ALL" >"$staged_rule"
    chmod 0440 "$staged_rule"
    if [ -e "$SUDOERS" ] && cmp -s "$staged_rule" "$SUDOERS"; then
        rm "$staged_rule"
    else
        visudo -cqf "$staged_rule" || fail "visudo rejected the sudoers rule for user $user"
        mv "$staged_rule" "$SUDOERS"
        echo "$user: granted sudo access"
    fi
    runuser -u "$user" -- sudo -n true || fail "user $user cannot run sudo without a password. Check /etc/sudoers and /etc/sudoers.d for a conflicting rule."
}

# Edits authorized_keys as the user, who owns the home directory. Removes other lines with the same key, because sshd
# uses the first match, and cloud-init gives root a line that only prints "Please login as ...".
authorize_key() {
    local home
    home=$(get_passwd_field 6)
    [ -d "$home" ] || install -d -o "$user" -g "$(id -gn "$user")" "$home"
    # shellcheck disable=SC2016 # expanded by the inner shell
    runuser -u "$user" -- sh -c '
        set -eu
        umask 077
        key=$1 keys=$2/.ssh/authorized_keys
        mkdir -p "${keys%/*}"
        touch "$keys"
        key_data=${key#* }
        { grep -vF "${key_data%% *}" "$keys" || :; echo "$key"; } >"$keys.new"
        if cmp -s "$keys.new" "$keys"; then rm "$keys.new"; exit; fi
        mv "$keys.new" "$keys"
        echo "$3: authorized the SSH key"
    ' sh "$key" "$home" "$user"
}

create_user
check_user
grant_sudo
authorize_key
