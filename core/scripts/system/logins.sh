#!/bin/sh
# Operators' own keys, which sshd reads beside what users have in authorized_keys, and what keeps its door free. Sourced by push.sh.
set -eu

SSHD_SETTING=/etc/ssh/sshd_config.d/10-ha-cluster.conf
SSHD_LIMITS=/etc/ssh/sshd_config.d/11-ha-cluster-limits.conf

# keys_looked_for: where sshd looks for the keys of somebody who comes from elsewhere.
keys_looked_for() {
    /usr/sbin/sshd -T -C user=root,host=elsewhere,addr=192.0.2.1 | sed -n 's/^authorizedkeysfile //p' | tr ' ' '\n'
}

# validate_logins: nobody may lose a login by our setting, which takes the place of any other.
validate_logins() {
    local setting lost
    for setting in $SSHD_SETTING $SSHD_LIMITS; do
        ! validate_in_view "$setting" || validate_by sshd sshd_reads "$VIEW$setting"
    done
    validate_in_view $SSHD_SETTING || return 0
    sed -n 's/^AuthorizedKeysFile //p' "$VIEW$SSHD_SETTING" | tr ' ' '\n' >"$INCOMING/keys"
    lost=$(keys_looked_for | grep -vxF -e none -f "$INCOMING/keys") || return 0
    fail "sshd looks for keys in $(echo "$lost" | paste -s -d ' ') on this machine, and would no longer: take AuthorizedKeysFile out of its image's settings, or ssh.authorizedKeys out of the stack file"
}

# sshd_reads FILE: by a key and a folder that it wants, and may not have yet.
sshd_reads() {
    local said
    rm -f "$INCOMING/host-key"
    ssh-keygen -q -t ed25519 -N '' -f "$INCOMING/host-key"
    # systemd takes the folder away when an ssh.service ends, which may be between these lines.
    for _ in 1 2 3; do
        [ -d /run/sshd ] || mkdir -m 0755 /run/sshd
        ! said=$(/usr/sbin/sshd -t -f "$1" -h "$INCOMING/host-key" 2>&1) || return 0
        [ ! -d /run/sshd ] || break
    done
    echo "$said"
    return 1
}

# Whoever is logged in stays so.
logins_apply() {
    file_changed $SSHD_SETTING $SSHD_LIMITS || return 0
    systemctl try-reload-or-restart ssh || fail "sshd does not take its settings:
$(recent_logs ssh)"
    if [ -e $SSHD_LIMITS ] && /usr/sbin/sshd -T 2>/dev/null | grep -qx 'passwordauthentication yes'; then
        log "logins: sshd still takes passwords: another file says so before $SSHD_LIMITS"
    fi
    [ -e $SSHD_SETTING ] || return 0
    keys_looked_for | grep -qxF '/etc/ssh/authorized_keys.%u' ||
        fail "sshd does not read $SSHD_SETTING: /etc/ssh/sshd_config has to begin with \"Include /etc/ssh/sshd_config.d/*.conf\", and no other file there may set AuthorizedKeysFile before"
}
