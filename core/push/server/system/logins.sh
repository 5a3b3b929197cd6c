#!/bin/sh
# Validates and applies sshd's configuration: its connection limits, and the operators' keys, which sshd accepts in
# addition to each user's authorized_keys. Sourced by push.sh.
set -eu

. "$HERE/deploy-account.sh"

SSHD_KEYS_CONFIG=/etc/ssh/sshd_config.d/10-ha-cluster.conf
SSHD_LIMITS=/etc/ssh/sshd_config.d/11-ha-cluster-limits.conf

# Prints sshd's effective AuthorizedKeysFile paths for a remote client.
list_authorized_keys_files() {
    /usr/sbin/sshd -T -C user=root,host=elsewhere,addr=192.0.2.1 | sed -n 's/^authorizedkeysfile //p' | tr ' ' '\n'
}

# Validates the new sshd configuration. Also refuses one that would disable existing SSH keys, because ha-cluster's
# AuthorizedKeysFile overrides all others.
validate_ssh_login_config() {
    local config_file overridden_paths
    for config_file in $SSHD_KEYS_CONFIG $SSHD_LIMITS $SSHD_DEPLOY_CONFIG; do
        ! validate_has_staged_file "$config_file" || validate_with_command sshd check_sshd_config "$VIEW$config_file"
    done
    validate_has_staged_file $SSHD_KEYS_CONFIG || return 0
    sed -n 's/^AuthorizedKeysFile //p' "$VIEW$SSHD_KEYS_CONFIG" | tr ' ' '\n' >"$INCOMING/keys"
    overridden_paths=$(list_authorized_keys_files | grep -vxF -e none -f "$INCOMING/keys") || return 0
    fail "sshd reads keys from $(echo "$overridden_paths" | paste -s -d ' ') on this server, and this push would disable them. Remove AuthorizedKeysFile from the image's sshd configuration, or remove ssh.authorizedKeys from the stack file."
}

# check_sshd_config FILE: runs `sshd -t`, which needs a host key and /run/sshd. Neither may exist yet.
check_sshd_config() {
    local output
    rm -f "$INCOMING/host-key"
    ssh-keygen -q -t ed25519 -N '' -f "$INCOMING/host-key"
    # Retry, because systemd removes /run/sshd whenever ssh.service stops, which can happen right after the mkdir.
    for _ in 1 2 3; do
        [ -d /run/sshd ] || mkdir -m 0755 /run/sshd
        ! output=$(/usr/sbin/sshd -t -f "$1" -h "$INCOMING/host-key" 2>&1) || return 0
        [ ! -d /run/sshd ] || break
    done
    echo "$output"
    return 1
}

# Reloads sshd if its configuration changed. Open sessions stay connected.
apply_ssh_login_config() {
    update_deploy_account
    file_changed $SSHD_KEYS_CONFIG $SSHD_LIMITS $SSHD_DEPLOY_CONFIG || return 0
    systemctl try-reload-or-restart ssh || fail "cannot reload sshd with the new configuration:
$(recent_logs ssh)"
    if [ -e $SSHD_LIMITS ] && /usr/sbin/sshd -T 2>/dev/null | grep -qx 'passwordauthentication yes'; then
        log "logins: sshd still accepts passwords, because another file enables PasswordAuthentication before $SSHD_LIMITS is read"
    fi
    [ -e $SSHD_KEYS_CONFIG ] || return 0
    list_authorized_keys_files | grep -qxF '/etc/ssh/authorized_keys.%u' ||
        fail "sshd ignores $SSHD_KEYS_CONFIG: /etc/ssh/sshd_config must begin with \"Include /etc/ssh/sshd_config.d/*.conf\", and no earlier file in that folder may set AuthorizedKeysFile"
}
