#!/bin/sh
# Validates and applies the operator's own haproxy.cfg and keepalived.conf (the stack file key `ownConfig`). Both
# daemons are reloaded in place: moving the VIPs would reset connections and run the operator's notify scripts.
# Sourced by role-load-balancer.sh.
set -eu

. "$HERE/own-server-state.sh"

OWN_SECRETS=/etc/ha-cluster/own-secrets
OWN_PATHS='/etc/(haproxy|keepalived)/' # matches the paths of the operator's files

# Replaces each <secret:NAME> in the received files with the secret that the previous push step installed.
own_config_insert_secrets() {
    # shellcheck disable=SC2016 # Perl code
    find "$INCOMING/files" -type f -exec env "FOLDER=$OWN_SECRETS" perl -0777 -pi -e '
        s{<secret:([\w-]+)>}{
            open(my $file, "<", "$ENV{FOLDER}/$1") or die "The secret $1 is missing. Run: ha-cluster verify --repair\n";
            substr(<$file>, 0, -1)
        }ge' {} +
}

# Keeps the mode and owner of existing files, which track scripts, monitoring agents and deploy users may rely on.
own_config_keep_permissions() {
    local mode owner path
    while read -r mode owner path; do
        if [ -e "$path" ] && echo "$path" | grep -qE "^$OWN_PATHS"; then
            stat -L -c '%04a %u:%g %n' "$path"
        else
            echo "$mode $owner $path"
        fi
    done <"$INCOMING/list" >"$INCOMING/list.new"
    mv "$INCOMING/list.new" "$INCOMING/list"
}

# Stops `pulumi destroy` from restoring outdated certificates and keys, and files that ha-cluster no longer manages.
own_config_keep_current_files() {
    local path
    [ -e "$HOST_MANAGED_MARKER" ] || return 0
    grep -E "^$OWN_PATHS" "$ORIGINAL/kept" | while read -r path; do
        if [ ! -e "$path" ] || [ ! -f "$ORIGINAL/root$path" ] || [ -L "$ORIGINAL/root$path" ]; then continue; fi
        if ! is_managed_file "$path" || grep -q '^-----BEGIN ' "$path"; then
            install_file_atomically "$path" "$ORIGINAL/root$path"
        fi
    done
}

# A file that is removed from `ownConfig.folder` stays on the host, because another tool may maintain it from now on.
own_config_keep_removed_files() { sed -i -E "\\%^removed $OWN_PATHS%d" "$INCOMING/changes"; }

own_config_validate() {
    [ -e "$HOST_MANAGED_MARKER" ] || check_copies_up_to_date
    check_certificates_not_older
    link_unmanaged_files
    validate_with_command haproxy haproxy -c -f "$VIEW$HAPROXY_CONFIG"
    if original_daemon_supports KEEPALIVED_TEST; then
        validate_without_warnings keepalived list_new_keepalived_messages
    else
        validate_with_command keepalived check_original_keepalived_syntax "$VIEW$KEEPALIVED_CONFIG"
    fi
}

# Refuses a takeover that would overwrite a newer file, such as a renewed certificate. The Pulumi program has already
# compared haproxy.cfg and keepalived.conf.
check_copies_up_to_date() {
    local path
    grep -E "^changed $OWN_PATHS" "$INCOMING/changes" | while read -r _ path; do
        case $path in "$HAPROXY_CONFIG" | "$KEEPALIVED_CONFIG") continue ;; esac
        cmp -s "$path" "$INCOMING/files$path" ||
            fail "$path on this host differs from its copy in ownConfig.folder. Update the copy, or delete it to leave the file unmanaged."
    done
}

# Compares the start of validity, not the expiry, because a new certificate may have a shorter lifetime.
check_certificates_not_older() {
    local path installed copy
    grep -E "^changed $OWN_PATHS" "$INCOMING/changes" | while read -r _ path; do
        installed=$(print_certificate_start "$path") || continue
        copy=$(print_certificate_start "$INCOMING/files$path") || continue
        [ "$copy" -ge "$installed" ] || fail "the certificate $path on this host is newer than its copy in ownConfig.folder.
Update the copy, or delete it if a tool on the hosts renews the certificate."
    done
}

# print_certificate_start FILE: prints notBefore in Unix time. Fails if FILE has no certificate.
print_certificate_start() {
    local field
    field=$(openssl x509 -noout -startdate -in "$1" 2>/dev/null) && date -d "${field#*=}" +%s
}

# Links the host's other files into the staging directory, for certificate directories and relative includes.
link_unmanaged_files() {
    local path
    find /etc/haproxy/ /etc/keepalived/ ! -type d | while read -r path; do
        [ -e "$VIEW$path" ] || { mkdir -p "$VIEW${path%/*}" && ln -s "$path" "$VIEW$path"; }
    done
}

# Prints the messages that `keepalived -t` reports for the new keepalived.conf but not for the previous one. keepalived
# does not distinguish errors from warnings, and many working files cause warnings.
list_new_keepalived_messages() {
    local config
    for config in "$KEEPALIVED_CONFIG" "$ORIGINAL/root$KEEPALIVED_CONFIG"; do
        keepalived -t -f "$config" 2>&1 || :
    done >"$INCOMING/known-messages"
    { keepalived -t -f "$VIEW$KEEPALIVED_CONFIG" 2>&1 || [ $? -lt 128 ] || echo "keepalived -t crashed"; } |
        sed "s|$VIEW||g" | awk '
            { message = $0; sub(/^\([^)]*Line [0-9]+\) */, "", message) }
            FILENAME == ARGV[1] { known[message]; next }
            !(message in known) && !/script_security not enabled|keepalived_script.* does not exist/
        ' "$INCOMING/known-messages" -
}

own_config_apply() {
    apply_network_config
    if ! is_managed_file "$KEEPALIVED_CONFIG"; then # the takeover is being rolled back
        rm -f "$HOST_MANAGED_MARKER"
        restore_original_balancer_units
        return
    fi
    list_held_vips >"$INCOMING/held"
    list_faulted_instances >"$INCOMING/faulted"
    apply_own_haproxy_config
    apply_own_keepalived_config
    if [ -z "$ROLLING_BACK" ] && file_changed '/etc/haproxy/*' '/etc/keepalived/*'; then check_vrrp_still_works; fi
    : >"$HOST_MANAGED_MARKER"
}

apply_own_haproxy_config() {
    if ! systemctl -q is-active haproxy; then
        haproxy_start
    elif file_changed '/etc/haproxy/*'; then
        haproxy_list_up_backends >"$INCOMING/served" 2>/dev/null # before the takeover, there may be no runtime socket
        save_own_server_state
        haproxy_reload
        restore_own_server_state
        haproxy_reapply_drains
        [ -n "$ROLLING_BACK" ] || check_own_backends_still_up
    fi
    keep_running_at_boot haproxy
    wait_for 15 haproxy_is_listening || fail "haproxy does not listen on: $(haproxy_missing_listeners)
$(recent_logs haproxy)"
}

# After a reload, HAProxy marks a server as down as soon as its first health check fails.
check_own_backends_still_up() {
    local down_backends
    wait_for 30 have_first_checks_finished || :
    haproxy_list_up_backends >"$INCOMING/serves"
    down_backends=$(haproxy_statistics | haproxy_statuses | awk '$3 == "DOWN" { print $1 }' | sort -u |
        grep -xF -f "$INCOMING/served" | grep -vxF -f "$INCOMING/serves" | paste -s -d ' ')
    [ -z "$down_backends" ] || fail "no server of $down_backends passes its health check with the new haproxy.cfg. Check the servers' addresses and the check."
}

# Column 37 of HAProxy's statistics is check_status.
have_first_checks_finished() { haproxy_statistics | awk -F , '$18 ~ /^UP/ && $37 ~ /INI$/ { pending = 1 } END { exit pending }'; }

apply_own_keepalived_config() {
    if ! systemctl -q is-active keepalived; then
        systemctl reset-failed keepalived 2>/dev/null || :
        systemctl start keepalived || :
    elif file_changed '/etc/keepalived/*'; then
        if original_daemon_supports KEEPALIVED_RELOAD; then keepalived_reload; else systemctl reload keepalived; fi
    fi
    keep_running_at_boot keepalived
    sleep 1 # keepalived exits shortly after it has loaded a file with a fatal error
    systemctl -q is-active keepalived || fail "keepalived is not running:
$(recent_logs keepalived)"
}

# A valid file can still make a track script fail. Checking for FAULT stops the rollout at the first host, while the
# other hosts can still hold the VIPs.
check_vrrp_still_works() {
    sleep "$(print_track_script_seconds)"
    wait_for 5 has_no_new_fault || fail "with the new files, keepalived is in the FAULT state for $(paste -s -d ' ' "$INCOMING/new-faults"). Check the track scripts and interfaces.
$(recent_logs keepalived)"
    wait_for 15 are_vips_still_held || fail "with the new files, this host released $(cut -d ' ' -f 2 "$INCOMING/lingering" | paste -s -d ' '), and no other host took over. Check keepalived.conf.
$(recent_logs keepalived)"
}

# Prints how long the slowest track script can take to be marked as failed, up to one minute.
print_track_script_seconds() {
    awk '
        BEGIN { max["interval"] = max["fall"] = max["timeout"] = 1 }
        $1 in max && $2 + 0 > max[$1] { max[$1] = $2 + 0 }
        END { seconds = max["interval"] * (max["fall"] + 1) + max["timeout"]; print (seconds < 60 ? seconds : 60) }
    ' "$KEEPALIVED_CONFIG"
}

# Prints the VRRP instances whose last logged state is FAULT.
list_faulted_instances() {
    journalctl -q -b -u keepalived -n 1000 -o cat | awk -F '[()]' '
        toupper($3) ~ /ENTERING [A-Z]+ STATE/ { is_faulted[$2] = $3 ~ /FAULT/ }
        END { for (name in is_faulted) if (is_faulted[name]) print name }'
}

has_no_new_fault() { ! list_faulted_instances | grep -vxF -f "$INCOMING/faulted" >"$INCOMING/new-faults"; }

# Prints "INTERFACE ADDRESS" for each configured VIP that this host holds.
list_held_vips() {
    local interface address
    while read -r interface address; do
        [ -z "$(ip -o addr show to "${address%/*}")" ] || echo "$interface ${address%/*}"
    done <"$VIPS"
}

# Whether other hosts hold the VIPs that this host has released. A VIP outside the host's subnets cannot be probed.
are_vips_still_held() {
    local interface address
    while read -r interface address; do
        if ip -o route get "$address" 2>/dev/null | grep -qvE '^local | via '; then echo "$interface $address"; fi
    done <"$INCOMING/held" >"$INCOMING/lingering"
    does_successor_hold_all_vips
}

# Stops keepalived, whose last advert makes a standby take the VIPs. Fails if no standby does.
own_config_leave_service() {
    local interface address
    mkdir -p "$INCOMING"
    list_held_vips >"$INCOMING/held"
    : >"$STOPPED"
    systemctl stop keepalived
    # An IPv6 VIP from a separate range cannot be probed, but moves with its IPv4 address.
    while read -r interface address; do
        ip -6 route get "$address" 2>/dev/null | grep -q ' via ' || echo "$interface $address"
    done <"$INCOMING/held" >"$INCOMING/lingering"
    if wait_for 10 does_successor_hold_all_vips; then return 0; fi
    systemctl start keepalived
    fail "no other load balancer took the VIPs, so this one stays in service. Run \`ha-cluster verify\` to check the others."
}
