#!/bin/sh
# The steps of a push that concern ACME certificates. A push never contacts the CA. Sourced by role-load-balancer.sh.
set -eu

. "$HERE/acme-store.sh"

acme_packages() { [ ! -e "$INCOMING/files$ACME_CERTIFICATES" ] || printf '%s\n' lego socat curl openssl; }

# Creates the missing certificate files, without which HAProxy rejects the staged configuration. Prefers a certificate
# that this server already has for the first domain, so that clients see no error while the order is pending.
acme_create_initial_certificates() {
    local name domain
    validate_has_staged_file "$ACME_CERTIFICATES" || return 0
    while read -r name _ _ _ domain _; do
        mkdir -p "$ACME_STATE/$name"
        acme_is_usable "$ACME_PEM_DIR/$name.pem" || create_initial_certificate "$name" "$domain"
        acme_write_names "$name"
    done <"$VIEW$ACME_CERTIFICATES"
}

# create_initial_certificate NAME DOMAIN
create_initial_certificate() {
    if ! print_existing_certificate "$2" >"$INCOMING/initial.pem"; then
        log "acme: found no certificate for $2 on this server; clients get a self-signed one until it is issued"
        print_placeholder_certificate >"$INCOMING/initial.pem"
    fi
    install_file_atomically "$INCOMING/initial.pem" "$ACME_PEM_DIR/$1.pem"
}

# print_existing_certificate DOMAIN: searches the files and folders that the live haproxy.cfg names after "crt", and then
# ha-cluster's certificate folder.
print_existing_certificate() {
    local path file
    for path in $(grep -soP '\scrt\s+\K/\S+' "$HAPROXY_CONFIG") "$ACME_PEM_DIR"; do
        for file in "$path" "$path"/*; do
            openssl x509 -in "$file" -noout -checkend 0 >/dev/null 2>&1 || continue
            if openssl x509 -in "$file" -noout -checkhost "$1" 2>/dev/null | grep -q 'does match' && acme_is_usable "$file"; then
                cat "$file"
                return
            fi
        done
    done
    return 1
}

print_placeholder_certificate() {
    echo "$ACME_PLACEHOLDER_HEADER"
    openssl ecparam -name prime256v1 -genkey -noout >"$INCOMING/initial.key"
    openssl req -x509 -key "$INCOMING/initial.key" -days 365 -subj /CN=acme-pending.invalid
    cat "$INCOMING/initial.key"
}

# Must run before keepalived starts, so that a new load balancer has the current certificates when it takes the VIPs.
acme_apply_config() {
    [ -d "$ACME_STATE" ] || return 0
    if is_managed_file "$ACME_CERTIFICATES"; then
        mkdir -p "$INCOMING/acme"
        acme_download_from_peers "$INCOMING/acme"
        acme_install_best_certificates "$INCOMING/acme"
        ! file_changed "$ACME_PEER_IDENTITY" || systemctl try-restart ha-cluster-acme-share.service
    else
        acme_stop_units
    fi
    update_running_unit ha-cluster-acme-share.service
    update_running_unit ha-cluster-acme.timer
}

acme_stop_units() {
    [ -d "$ACME_STATE" ] || return 0
    systemctl stop 'ha-cluster-acme*'
    systemctl reset-failed 'ha-cluster-acme*'
    rm -f /etc/systemd/system/*.target.wants/ha-cluster-acme*
}

acme_unapplied_files() {
    local name
    is_managed_file "$ACME_CERTIFICATES" || return 0
    { is_unit_running_and_enabled ha-cluster-acme.timer && is_unit_running_and_enabled ha-cluster-acme-share; } || echo "$ACME_CERTIFICATES"
    acme_list_certificates | while read -r name _; do
        acme_is_usable "$ACME_PEM_DIR/$name.pem" || echo "$ACME_CERTIFICATES"
    done
}

# Prints HAProxy's certificate files, except the ACME certificates, which change without a reload.
list_non_acme_certificate_files() {
    local path
    for path in "$ACME_PEM_DIR"/*; do
        [ -d "$ACME_STATE/$(basename "$path" .pem)" ] || echo "$path"
    done
}

# Deletes the state and the private keys of ACME certificates that were removed from the stack file.
acme_delete_removed_certificates() {
    local folder path
    if [ ! -d "$ACME_STATE" ] || [ -e "$JOURNAL" ]; then return 0; fi
    for folder in "$ACME_STATE"/*; do
        ! grep -qs "^${folder##*/} " "$ACME_CERTIFICATES" || continue
        path=$ACME_PEM_DIR/${folder##*/}.pem
        is_managed_file "$path" || is_file_used_by_config "$path" || [ -e "$ORIGINAL/root$path" ] || rm -f "$path"
        rm -rf "$folder"
    done
    rmdir --ignore-fail-on-non-empty "$ACME_STATE"
}
