#!/bin/sh
# Copies ACME certificates from the other load balancers, installs them and loads them into HAProxy. Sourced by acme.sh
# and acme-push.sh.
#
# An ACME certificate is stored with its key in /etc/haproxy/certs/NAME.pem, but belongs to no bundle, so pushes do not
# overwrite it. The first line of an issued certificate's file is "# acme DIGEST UNIX_TIME".
set -eu

# Lines "NAME DIGEST DIRECTORY EMAIL DOMAIN…". DIGEST identifies the directory URL and the set of domains.
ACME_CERTIFICATES=/etc/ha-cluster/acme-certificates
ACME_PEERS=/etc/ha-cluster/acme-peers            # the other load balancers, as lines "ADDRESS:PORT"
ACME_PEER_IDENTITY=/etc/ha-cluster/acme-peer.pem # this server's certificate, the CA and the key for mutual TLS
ACME_PEM_DIR=/etc/haproxy/certs
ACME_PLACEHOLDER_HEADER='# placeholder' # the first line of a self-signed certificate's file; a protocol token

# Has one folder per certificate, with these files:
#   issued          a new certificate that is not installed yet
#   names           the DNS names of the installed certificate, which HAProxy redirects to HTTPS; none if it is self-signed
#   failure-DIGEST  "UNIX_TIME COUNT MESSAGE" of the last failed order
ACME_STATE=$STATE/acme

# Prints the lines of $ACME_CERTIFICATES. Skips a name if a push has just installed an operator-supplied certificate under
# that name.
acme_list_certificates() {
    local name settings
    [ ! -e $ACME_CERTIFICATES ] || while read -r name settings; do
        is_managed_file "$ACME_PEM_DIR/$name.pem" || echo "$name $settings"
    done <$ACME_CERTIFICATES
}

# acme_download_from_peers FOLDER: saves each reachable load balancer's certificates as a tar archive.
acme_download_from_peers() {
    local peer
    while read -r peer; do
        timeout 15 socat -u "OPENSSL:$peer,connect-timeout=3,cert=$ACME_PEER_IDENTITY,cafile=$ACME_PEER_IDENTITY,verify=1" - \
            >"$1/$peer.tar" 2>"$1/error" || log "acme: cannot copy certificates from $peer: $(tail -n 1 "$1/error" | sed 's/.*: //')"
    done <$ACME_PEERS
}

# acme_install_best_certificates FOLDER: installs newly issued or downloaded certificates that rank above the installed
# ones. The caller must hold the server's lock.
acme_install_best_certificates() {
    local name digest archive
    acme_list_certificates | while read -r name digest _; do
        install_if_better "$name" "$digest" "$ACME_STATE/$name/issued"
        rm -f "$ACME_STATE/$name/issued"
        for archive in "$1"/*.tar; do
            if tar -xOf - "$name.pem" <"$archive" >"$1/candidate" 2>/dev/null; then install_if_better "$name" "$digest" "$1/candidate"; fi
        done
        acme_is_loaded "$ACME_PEM_DIR/$name.pem" || load_into_haproxy "$ACME_PEM_DIR/$name.pem"
        if acme_is_loaded "$ACME_PEM_DIR/$name.pem"; then
            acme_write_names "$name"
            load_names_into_haproxy "$ACME_STATE/$name/names"
        fi
    done
}

# acme_write_names NAME
acme_write_names() {
    local pem="$ACME_PEM_DIR/$1.pem" path="$ACME_STATE/$1/names"
    mkdir -p "${path%/*}"
    if [ "$(openssl x509 -in "$pem" -noout -subject_hash)" != "$(openssl x509 -in "$pem" -noout -issuer_hash)" ]; then
        openssl x509 -in "$pem" -noout -ext subjectAltName 2>/dev/null | grep -oP 'DNS:\K[\w*.-]+' | sort -u
    fi >"$path.new"
    if cmp -s "$path.new" "$path"; then rm "$path.new"; else sync "$path.new" && mv "$path.new" "$path"; fi
}

# load_names_into_haproxy FILE: has no effect if no service redirects by this file.
load_names_into_haproxy() {
    [ "$(echo "show acl $1" | send_to_haproxy | awk '/^0x/ { print $2 }' | sort -u)" != "$(sort -u "$1")" ] || return 0
    { echo "clear acl $1" && sed "s|^|add acl $1 |" "$1"; } | paste -s -d ';' | send_to_haproxy >/dev/null
}

# install_if_better NAME DIGEST FILE
install_if_better() {
    local installed="$ACME_PEM_DIR/$1.pem"
    if [ ! -e "$3" ] || cmp -s "$3" "$installed"; then return 0; fi
    [ "$(rank_certificate "$3" "$2")" -gt "$(rank_certificate "$installed" "$2")" ] || return 0
    install_file_atomically "$3" "$installed"
    rm -f "$ACME_STATE/$1"/failure-*
    log "acme: installed certificate $1, valid until $(date -u -d "@$(acme_expiry_time "$installed")" +%F)"
}

# rank_certificate FILE DIGEST: prints a number. From lowest to highest rank: unusable, self-signed placeholder, supplied
# by the operator, issued for other settings, issued for the current settings. Newer issued certificates rank higher.
rank_certificate() {
    local header
    acme_is_usable "$1" || { echo 0 && return; }
    read -r header <"$1"
    case $header in
    "$ACME_PLACEHOLDER_HEADER") echo 1 ;;
    "# acme $2 "*) echo "1${header##* }" ;;
    '# acme '*) echo "${header##* }" ;;
    *) echo 2 ;;
    esac
}

# acme_is_usable FILE: whether the file contains a certificate and its private key.
acme_is_usable() {
    local public_key
    public_key=$(openssl x509 -in "$1" -noout -pubkey 2>/dev/null) &&
        [ "$public_key" = "$(openssl pkey -in "$1" -passin pass: -pubout 2>/dev/null)" ]
}

# acme_expiry_time FILE: prints the certificate's expiry as Unix time, or 0 if the file is unreadable.
acme_expiry_time() {
    local end
    end=$(openssl x509 -in "$1" -noout -enddate 2>/dev/null) || end=@0
    date -d "${end#notAfter=}" +%s
}

acme_fingerprint() { openssl x509 -in "$1" -noout -fingerprint -sha1 2>/dev/null | sed 's/.*=//; s/://g'; }

# acme_is_loaded FILE: fails if the running HAProxy has a different certificate under this path.
acme_is_loaded() {
    local loaded
    loaded=$(echo "show ssl cert $1" | send_to_haproxy | sed -n 's/^SHA1 FingerPrint: //p')
    [ -z "$loaded" ] || [ "$loaded" = "$(acme_fingerprint "$1")" ]
}

# Uses HAProxy's runtime API, because a reload eventually closes long-lived connections. An empty line ends the payload.
load_into_haproxy() {
    local response
    response=$(
        { echo "set ssl cert $1 <<" && grep . "$1" && echo; } | send_to_haproxy
        echo "commit ssl cert $1" | send_to_haproxy
    )
    ! acme_is_loaded "$1" || return 0
    echo "abort ssl cert $1" | send_to_haproxy >/dev/null
    log "acme: haproxy did not load $1: $(echo "$response" | head -n 1)"
}

# Reads the command from standard input, so that private keys stay out of the process list.
send_to_haproxy() { socat -t 10 - "UNIX-CONNECT:$HAPROXY_STATS" 2>/dev/null || :; }
