#!/bin/sh
# Installs a database's TLS certificates. They are copied from the pushed secret files, which arrive before the
# database's user exists. The first argument of each function is the engine, whose ENGINE-tls.sh defines:
#   ENGINE_tls_folder             prints the folder from which the database reads ca.pem and node.pem
#   ENGINE_tls_group              prints the group that may read them
#   ENGINE_tls_reload             makes a running database load them, and returns 1 if it is too early for that
#   ENGINE_tls_accepts_plaintext  succeeds if the running database accepts clients without TLS
#   ENGINE_tls_peer_problem       prints any manual change that affects TLS between the nodes
set -eu

tls_is_witness() { [ -e /etc/ha-cluster/witness ]; }

tls_settings_path() { if tls_is_witness; then echo /etc/ha-cluster/witness; else echo "/etc/ha-cluster/$1"; fi; }

tls_override_path() { echo "$STATE/$1-certificates"; }

# This file has the certificates that the database has loaded, or will load at its next start.
tls_loaded_certs_path() { echo "$("$1_tls_folder")/taken"; }

tls_deployed_certs_path() { [ ! -e "$(tls_settings_path "$1")" ] || setting "$(tls_settings_path "$1")" CERTIFICATES; }

tls_effective_certs_path() { if [ -e "$(tls_override_path "$1")" ]; then tls_override_path "$1"; else tls_deployed_certs_path "$1"; fi; }

# tls_extract_pem ENGINE ca.pem|node.pem: prints that part of the certificates file (tiers/database/tls.ts). The key and
# its chain share one file so that they change atomically, because a peer's connection may read them at any time.
tls_extract_pem() {
    case $2 in
    ca.pem) sed '/BEGIN PRIVATE KEY/,$d' "$(tls_effective_certs_path "$1")" ;;
    node.pem) sed -n '/BEGIN PRIVATE KEY/,$p' "$(tls_effective_certs_path "$1")" ;;
    esac
}

tls_is_up_to_date() {
    local part
    [ -n "$(tls_deployed_certs_path "$1")" ] || return 0
    for part in ca.pem node.pem; do tls_extract_pem "$1" $part | cmp -s - "$("$1_tls_folder")/$part" || return 1; done
    cmp -s "$(tls_effective_certs_path "$1")" "$(tls_loaded_certs_path "$1")"
}

tls_rollout_step_number() { case $(setting "$1" TLS) in offered) echo 1 ;; used) echo 2 ;; required) echo 3 ;; *) echo 0 ;; esac }

# tls_refuse_skipped_rollout_step ENGINE IS_SERVING: refuses to skip a step of the TLS rollout (none, offered, used,
# required) while the command IS_SERVING succeeds. Repeats the check in core/tiers/database/diff/tls.ts, because the Pulumi state
# may be older than this server's files.
tls_refuse_skipped_rollout_step() {
    local settings="/etc/ha-cluster/$1" current_step
    [ -e "$INCOMING/files$settings" ] && [ -e "$settings" ] || return 0
    case $(($(tls_rollout_step_number "$INCOMING/files$settings") - $(tls_rollout_step_number "$settings"))) in -1 | 0 | 1) return ;; esac
    current_step=$(setting "$settings" TLS)
    ! "$2" || fail "This database is at \`database.tls: ${current_step:-none}\`, which can change by only one step per run. See docs/database-settings.md."
}

tls_install_certificates() {
    local part folder certificates
    ! tls_is_up_to_date "$1" || return 0
    folder=$("$1_tls_folder") certificates=$(tls_effective_certs_path "$1")
    [ -s "$certificates" ] || fail "The database certificates are missing from $certificates. The secrets bundle must be pushed first."
    install -d -m 0750 -g "$("$1_tls_group")" "$folder"
    rm -f "$(tls_loaded_certs_path "$1")"
    for part in ca.pem node.pem; do
        tls_extract_pem "$1" $part | install -m 0640 -g "$("$1_tls_group")" /dev/stdin "$folder/new"
        sync "$folder/new"
        mv "$folder/new" "$folder/$part"
    done
    sync "$folder"
    "$1_tls_reload" || return 0
    install -m 0600 "$certificates" "$(tls_loaded_certs_path "$1")"
}

# tls_receive_override ENGINE <CERTIFICATES: overrides this node's pushed certificates during a rotation, with a set that
# works with both the old and the new CA. The override ends when the input equals the pushed certificates.
# The last line of the input must be "end".
tls_receive_override() {
    local override
    override=$(tls_override_path "$1")
    cat >"$override.new"
    [ "$(tail -n 1 "$override.new")" = end ] || fail "The upload of the database certificates was truncated. Run pulumi up again."
    sed -i '$d' "$override.new"
    sync "$override.new"
    mv "$override.new" "$override"
    ! cmp -s "$override" "$(tls_deployed_certs_path "$1")" || rm "$override"
}

# tls_lacks ENGINE: prints how the TLS setup differs from the deployed one. Keep this name: on-demand/inspect.sh also
# calls it on servers with older scripts.
tls_lacks() {
    if ! tls_is_up_to_date "$1"; then
        echo "the certificates in $("$1_tls_folder") differ from the pushed ones"
    elif [ "$(setting "$(tls_settings_path "$1")" TLS)" = required ] && "$1_tls_accepts_plaintext"; then
        echo "clients can connect without TLS"
    else
        "$1_tls_peer_problem"
    fi
}
