#!/bin/sh
# forget.sh KEY...: removes these public keys from every user's authorized_keys. Idempotent; open sessions stay open.
# Never installed: it is sent over an SSH connection that uses a different key.
set -eu

# remove_keys USER HOME KEY...: edits the file as USER, who owns the home directory.
remove_keys() {
    local user="$1"
    shift
    # shellcheck disable=SC2016 # expanded by the inner shell
    runuser -u "$user" -- sh -c '
        set -eu
        umask 077
        keys=$1/.ssh/authorized_keys
        shift
        cp "$keys" "$keys.new"
        for key; do
            key_data=${key#* }
            { grep -vF "${key_data%% *}" "$keys.new" || :; } >"$keys.left"
            mv "$keys.left" "$keys.new"
        done
        if cmp -s "$keys.new" "$keys"; then rm "$keys.new"; else mv "$keys.new" "$keys"; fi
    ' sh "$@"
}

# is_any_key_authorized HOME KEY...: whether the authorized_keys file under HOME contains any of the keys.
is_any_key_authorized() {
    local home="$1" key key_data
    shift
    for key; do
        key_data=${key#* }
        ! grep -qsF "${key_data%% *}" "$home/.ssh/authorized_keys" || return 0
    done
    return 1
}

getent passwd | cut -d : -f 1,6 | while IFS=: read -r user home; do
    is_any_key_authorized "$home" "$@" || continue
    remove_keys "$user" "$home" "$@"
    if is_any_key_authorized "$home" "$@"; then
        echo "cannot revoke the old SSH key of user $user. Remove it from $home/.ssh/authorized_keys" >&2
        exit 1
    fi
    echo "$user: revoked the old SSH key"
done
