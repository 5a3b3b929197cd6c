#!/bin/sh
# Orders and renews a load balancer's ACME certificates with lego. Runs as root.
#
#   acme.sh run         Copies newer certificates from the other load balancers. The holder of the first VIP then orders
#                       the certificates that are due. ha-cluster-acme.timer runs this every minute.
#   acme.sh renew NAME  Orders a certificate now, even if it is not due. Exits with 1 if the order fails.
#   acme.sh status      Prints "NAME issued|due|pending|unusable EXPIRY FINGERPRINT [ERROR]" for each certificate.
#   acme.sh export      Prints the certificates and their keys as a tar archive, for ha-cluster-acme-share.service.
set -eu
umask 077

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"
. "$HERE/files.sh"
. "$HERE/haproxy.sh"
. "$HERE/vips.sh"
. "$HERE/acme-store.sh"

ACCOUNT_KEY=/etc/ha-cluster/acme-account.key
THUMBPRINT_MAP=/etc/haproxy/acme-thumbprint.map # one line "key THUMBPRINT"
WORK=/run/ha-cluster-acme

FIRST_RETRY_SECONDS=600
MAX_FAILURE_COUNT=7 # the retry delay doubles up to this failure, to 10 h 40 min
UNREACHABLE_RETRY_SECONDS=86400

lock_and_create_work_dir() {
    exec 8>$WORK.lock
    flock 8
    rm -rf $WORK
    mkdir $WORK
    trap 'rm -rf $WORK' EXIT
}

# Waits for a running push, which expects the certificates not to change.
install_under_server_lock() {
    {
        flock 9
        acme_install_best_certificates $WORK
    } 9>"$STATE/lock"
}

holds_first_vip() {
    local interface address
    read -r interface address <"$VIPS" && has_vip "$interface" "$address"
}

# print_renewal_state NAME DIGEST: prints "pending" until a certificate is issued for the current settings, "issued"
# during the first two thirds of its lifetime, and then "due".
print_renewal_state() {
    local issued
    issued=$(sed -n "1s/^# acme $2 //p" "$ACME_PEM_DIR/$1.pem" 2>/dev/null) || :
    if [ -z "$issued" ]; then
        echo pending
    elif [ "$(date +%s)" -lt $(((issued + 2 * $(acme_expiry_time "$ACME_PEM_DIR/$1.pem")) / 3)) ]; then
        echo issued
    else
        echo due
    fi
}

# do_domains_reach_cluster DOMAINS: whether a test challenge for each domain is answered with this cluster's account.
# Like the CA, it follows redirects and accepts any certificate.
do_domains_reach_cluster() {
    local domain
    for domain in $1; do
        [ "$(curl -skL --max-redirs 10 --max-time 10 "http://$domain/.well-known/acme-challenge/test" | head -c 100)" = "test.$(cut -d ' ' -f 2 $THUMBPRINT_MAP)" ] || return 1
    done
}

# order_if_due NAME DIGEST DIRECTORY EMAIL DOMAINS: orders with exponential backoff, because CAs limit failed validations.
# While the test challenge fails, it still orders once a day, because the CA may see other DNS records than this server.
# Those failures are not counted, so an order follows as soon as DNS points at the cluster.
order_if_due() {
    local failed_at=0 count=0 elapsed
    [ "$(print_renewal_state "$1" "$2")" != issued ] || return 0
    [ ! -s "$ACME_STATE/$1/failure-$2" ] || read -r failed_at count _ <"$ACME_STATE/$1/failure-$2"
    elapsed=$(($(date +%s) - failed_at))
    [ "$count" -eq 0 ] || [ $elapsed -ge $((FIRST_RETRY_SECONDS << (count - 1))) ] || return 0
    if do_domains_reach_cluster "$5"; then
        order_certificate "$@" $((count < MAX_FAILURE_COUNT ? count + 1 : count))
    elif [ $elapsed -ge $UNREACHABLE_RETRY_SECONDS ]; then
        order_certificate "$@" 0
    fi
}

# order_certificate NAME DIGEST DIRECTORY EMAIL DOMAINS COUNT: orders and installs a certificate, or records the error
# with COUNT as the number of failures.
order_certificate() {
    local folder="$ACME_STATE/$1" result="$WORK/lego/certificates/${5%% *}" message
    # Record a failure before ordering, so that a full disk or a crash cannot cause a new order every minute.
    echo "$(date +%s) $6" >"$folder/failure-$2"
    if run_lego "$3" "$4" "$5" >$WORK/lego.log 2>&1 </dev/null; then
        { echo "# acme $2 $(date +%s)" && cat "$result.crt" "$result.key"; } >$WORK/issued
        install_file_atomically $WORK/issued "$folder/issued"
        install_under_server_lock
    else
        message=$(grep . $WORK/lego.log | tail -n 1 | sed 's|^[0-9/]* [0-9:]* ||' | tr -cd '[:print:]' | cut -c 1-400)
        printf '%s %s %s\n' "$(date +%s)" "$6" "$message" >"$folder/failure-$2"
        log "acme: the order of certificate $1 failed, so the current certificate stays in use:"
        grep -v '^$' $WORK/lego.log | tail -n 12
    fi
}

# run_lego DIRECTORY EMAIL DOMAINS: the CA finds the existing account by its key, so lego needs no state. HAProxy answers
# the challenges, and the unused webroot only keeps lego from listening on port 80.
run_lego() {
    rm -rf $WORK/lego
    install -D -m 0600 $ACCOUNT_KEY "$WORK/lego/accounts/$(echo "$1" | cut -d / -f 3 | tr : _)/$2/keys/$2.key" || return 1
    # shellcheck disable=SC2046,SC2086 # one option per domain
    timeout --verbose 600 lego --path $WORK/lego --server "$1" --email "$2" --accept-tos --key-type ec256 \
        --http --http.webroot $WORK/lego $(printf ' --domains %s' $3) run
}

synchronize_and_renew() {
    local name digest directory email domains
    acme_download_from_peers $WORK
    install_under_server_lock
    acme_list_certificates | while read -r name digest directory email domains; do
        if holds_first_vip; then order_if_due "$name" "$digest" "$directory" "$email" "$domains"; fi
    done
}

renew_now() {
    local name digest directory email domains
    acme_list_certificates | awk -v name="$1" '$1 == name' >$WORK/settings
    read -r name digest directory email domains <$WORK/settings ||
        fail "There is no ACME certificate \"$1\". List the certificates with: $0 status"
    order_certificate "$name" "$digest" "$directory" "$email" "$domains" 0
    [ ! -e "$ACME_STATE/$name/failure-$digest" ]
}

print_certificate_statuses() {
    local name digest path error
    acme_list_certificates | while read -r name digest _; do
        path=$ACME_PEM_DIR/$name.pem
        if ! acme_is_usable "$path"; then
            echo "$name unusable 0 - $path is missing or damaged"
            continue
        fi
        error=$(sed -n 's/^[0-9]* [0-9]* /the last order failed: /p' "$ACME_STATE/$name/failure-$digest" 2>/dev/null) || :
        acme_is_loaded "$path" || error="haproxy has not loaded $path"
        log "$name $(print_renewal_state "$name" "$digest") $(acme_expiry_time "$path") $(acme_fingerprint "$path") $error"
    done
}

case $#:${1:-} in
1:run)
    lock_and_create_work_dir
    synchronize_and_renew
    ;;
2:renew)
    lock_and_create_work_dir
    renew_now "$2"
    ;;
1:status) print_certificate_statuses ;;
1:export) acme_list_certificates | sed 's/ .*/.pem/' | tar -cf - --ignore-failed-read -C "$ACME_PEM_DIR" -T - ;;
*) fail "usage: acme.sh run | renew NAME | status | export" ;;
esac
