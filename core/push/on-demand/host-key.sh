#!/bin/sh
# host-key.sh beside|alone KEY_TYPE CLIENT_ADDRESS CLIENT_PORT SERVER_ADDRESS SERVER_PORT: changes sshd's host keys.
#
#   beside  installs the private key in $key, which the caller prepends to this script, and keeps keys of other types
#   alone   removes all host keys except the one of KEY_TYPE
#
# The last four arguments are $SSH_CONNECTION. The script checks the result at the server's address and port.
# It is sent over SSH and never installed. Idempotent; open sessions stay open.
set -eu
umask 077

mode=$1 key_type=$2 address=$5 port=$6
KEY_FILE=/etc/ssh/ssh_host_${key_type}_key
SETTINGS_TO_CHECK="HostKey and HostKeyAlgorithms in /etc/ssh/sshd_config and /etc/ssh/sshd_config.d"

fail() {
    printf '%s\n' "$*" >&2
    exit 1
}

# Prints "TYPE KEY" for each host key that sshd offers to new connections.
list_offered_keys() { ssh-keyscan -T 5 -p "$port" -t ed25519,ecdsa,rsa "$address" 2>/dev/null | sed -n 's/^[^# ][^ ]* //p'; }

is_key_offered() { list_offered_keys | grep -qxF "$1"; }

are_other_keys_gone() {
    list_offered_keys >"$KEY_FILE.shown"
    grep -q "^[^ ]*$key_type" "$KEY_FILE.shown" && ! grep -qv "^[^ ]*$key_type" "$KEY_FILE.shown"
}

# wait_until COMMAND...: polls for up to 10 s, because sshd re-executes asynchronously after a reload. It backs off,
# because OpenSSH 9.8 and later block an address that keeps leaving without a login (PerSourcePenalties).
wait_until() {
    local delay
    for delay in 0 0.2 0.4 0.8 1.6 3 4; do
        sleep $delay
        ! "$@" || return 0
    done
    return 1
}

# Since OpenSSH 9.8, sshd reads its host keys only at startup. Earlier versions read them for each connection.
reload_sshd() {
    local output
    output=$(/usr/sbin/sshd -t 2>&1) || fail "sshd's configuration is invalid: $output"
    systemctl reload ssh
}

# Overwrites any key of the same type: Debian's package generates keys of missing types, which no client trusts.
add_host_key() {
    local public_key
    printf '%s\n' "${key:?}" >"$KEY_FILE.new"
    cmp -s "$KEY_FILE.new" "$KEY_FILE" || echo "installing a new $key_type host key"
    public_key=$(ssh-keygen -y -f "$KEY_FILE.new" | cut -d ' ' -f 1,2)
    echo "$public_key" >"$KEY_FILE.pub"
    chmod 0644 "$KEY_FILE.pub"
    mv "$KEY_FILE.new" "$KEY_FILE"
    ! is_key_offered "$public_key" || return 0
    reload_sshd
    wait_until is_key_offered "$public_key" || fail "sshd does not offer the host key $KEY_FILE. Check $SETTINGS_TO_CHECK"
}

remove_other_host_keys() {
    local other_key
    [ -e "$KEY_FILE" ] || fail "cannot remove the old host keys: $KEY_FILE is missing, and sshd cannot start without a host key"
    for other_key in /etc/ssh/ssh_host_*_key; do
        [ "$other_key" != "$KEY_FILE" ] || continue
        rm -f "$other_key" "$other_key.pub"
        echo "removed ${other_key##*/}"
    done
    ! are_other_keys_gone || return 0
    reload_sshd
    wait_until are_other_keys_gone || fail "sshd still offers an old host key. Check $SETTINGS_TO_CHECK"
}

trap 'rm -f "$KEY_FILE.shown"' EXIT
case $mode in
beside) add_host_key ;;
alone) remove_other_host_keys ;;
*) fail "host-key.sh: unknown mode \"$mode\". Use beside or alone." ;;
esac
