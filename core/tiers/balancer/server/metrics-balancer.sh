#!/bin/sh
# Exports a load balancer's VIPs, gateways and certificates as metrics. Sourced by write-metrics.sh.
set -eu

. "$HERE/vips.sh"

print_balancer_health_metrics() {
    local interface address family reachable service
    while read -r interface address; do
        print_metric vip_held "$(! has_vip "$interface" "$address" || echo 1)" "vip=\"${address%/*}\""
    done <"$VIPS"
    print_metric failover_timestamp_seconds "$(stat -c %Y "$METRICS/failover" 2>/dev/null)" # see notify.sh
    grep -s '^[^ ]* on ' "$STATE/service-maintenance" | while read -r service _; do # see maintenance.pl
        print_metric maintenance 1 "proxy=\"$service\""
    done
    # checker.pl writes these files. The first is missing while it is not running, and the others are then outdated.
    [ -e /run/ha-cluster/checks ] || return 0
    for family in ipv4 ipv6; do
        reachable=$(cat /run/ha-cluster/gateway-$family 2>/dev/null) || continue
        print_metric gateway_reachable "$reachable" "family=\"$family\""
    done
}

print_balancer_slow_metrics() {
    local path name problem acme_status=''
    [ ! -e /etc/ha-cluster/acme-certificates ] || acme_status=$(timeout 60 "$HERE/acme.sh" status)
    for path in /etc/haproxy/certs/*.pem; do
        # shellcheck disable=SC2046 # the start and the end
        set -- $(openssl x509 -in "$path" -noout -dates 2>/dev/null | cut -d = -f 2 | date -f - +%s)
        [ $# -eq 2 ] || continue
        name=$(basename "$path" .pem)
        print_metric certificate_expiry_timestamp_seconds "$2" "name=\"$name\""
        print_metric certificate_lifetime_seconds $(($2 - $1)) "name=\"$name\""
        problem=$(printf '%s\n' "$acme_status" | awk -v name="$name" '
            $1 == name && ($2 != "issued" || NF > 4) { state = $2; $1 = $2 = $3 = $4 = ""; print (NF > 4 ? substr($0, 5) : "it is " state) }')
        print_metric certificate_renewal_failing "${problem:+1}" "name=\"$name\""
        print_problem renewal "$name" "$problem"
    done
}
