#!/bin/sh
# forget.sh KEY…: no user of this machine is let in by these public KEYs any more. Comes over SSH by somebody who logs in with
# another one, and is never installed. Who is logged in stays so; the same again changes nothing.
set -eu

# forget USER HOME KEY…: as the user itself, whose home it is.
forget() {
    local user="$1"
    shift
    # shellcheck disable=SC2016 # expanded by the other shell
    runuser -u "$user" -- sh -c '
        set -eu
        umask 077
        keys=$1/.ssh/authorized_keys
        shift
        cp "$keys" "$keys.new"
        for key; do
            material=${key#* }
            { grep -vF "${material%% *}" "$keys.new" || :; } >"$keys.left"
            mv "$keys.left" "$keys.new"
        done
        if cmp -s "$keys.new" "$keys"; then rm "$keys.new"; else mv "$keys.new" "$keys"; fi
    ' sh "$@"
}

# holds HOME KEY…: whether one of them is let in there.
holds() {
    local home="$1" key material
    shift
    for key; do
        material=${key#* }
        ! grep -qsF "${material%% *}" "$home/.ssh/authorized_keys" || return 0
    done
    return 1
}

getent passwd | cut -d : -f 1,6 | while IFS=: read -r user home; do
    holds "$home" "$@" || continue
    forget "$user" "$home" "$@"
    if holds "$home" "$@"; then
        echo "$user is still let in by a key that is to go: see $home/.ssh/authorized_keys" >&2
        exit 1
    fi
    echo "$user: has the old key no more"
done
