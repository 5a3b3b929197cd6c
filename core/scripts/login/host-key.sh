#!/bin/sh
# host-key.sh beside|alone KIND CLIENT PORT ADDRESS PORT: has sshd show a host key of that KIND beside those of other kinds, the private
# one that is set in front of this text as "key"; or alone, the one that it has. The rest is $SSH_CONNECTION: where sshd can be asked.
# Comes over SSH and is never installed. Whoever is logged in stays so; the same again changes nothing.
set -eu
umask 077

what=$1 kind=$2 address=$5 port=$6
FILE=/etc/ssh/ssh_host_${kind}_key
SETTINGS="HostKey and HostKeyAlgorithms in /etc/ssh/sshd_config and /etc/ssh/sshd_config.d"

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

# What sshd shows to a newcomer, "type key" each.
shown() { ssh-keyscan -T 5 -p "$port" -t ed25519,ecdsa,rsa "$address" 2>/dev/null | sed -n 's/^[^# ][^ ]* //p'; }

shows() { shown | grep -qxF "$1"; }

shows_nothing_else() {
    shown >"$FILE.shown"
    grep -q "^[^ ]*$kind" "$FILE.shown" && ! grep -qv "^[^ ]*$kind" "$FILE.shown"
}

# For 10 s: sshd begins anew by itself.
wait_until() {
    local end
    end=$(($(date +%s) + 10))
    until "$@"; do
        [ "$(date +%s)" -lt "$end" ] || return 1
        sleep 0.2
    done
}

# From OpenSSH 9.8 on sshd keeps the keys that it began with; before, it reads them for each newcomer.
reload() {
    local said
    said=$(/usr/sbin/sshd -t 2>&1) || fail "sshd does not take its settings: $said"
    systemctl reload ssh
}

# Debian's package makes keys of the kinds that there are none of, which nobody knows: ours takes the place of such a one.
beside() {
    local public
    printf '%s\n' "${key:?}" >"$FILE.new"
    cmp -s "$FILE.new" "$FILE" || echo "another host key, $kind"
    public=$(ssh-keygen -y -f "$FILE.new" | cut -d ' ' -f 1,2)
    echo "$public" >"$FILE.pub"
    chmod 0644 "$FILE.pub"
    mv "$FILE.new" "$FILE"
    ! shows "$public" || return 0
    reload
    wait_until shows "$public" || fail "sshd does not show $FILE: see $SETTINGS"
}

alone() {
    local each
    [ -e "$FILE" ] || fail "there is no $FILE: sshd would not start again without the others"
    for each in /etc/ssh/ssh_host_*_key; do
        [ "$each" != "$FILE" ] || continue
        rm -f "$each" "$each.pub"
        echo "no ${each##*/} any more"
    done
    ! shows_nothing_else || return 0
    reload
    wait_until shows_nothing_else || fail "sshd still shows an old host key: see $SETTINGS"
}

trap 'rm -f "$FILE.shown"' EXIT
$what
