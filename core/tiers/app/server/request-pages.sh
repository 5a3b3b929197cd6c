#!/bin/sh
# request-pages.sh ADDRESS PORT <URLS: requests each URL from the local application as a load balancer would, and follows
# redirects on the same host. Prints "URL RESULT", where RESULT is the final status or the reason for having none.
set -eu

ADDRESS=$1 PORT=$2

print_url_host() { printf '%s\n' "$1" | sed 's|^[^/]*//||; s|[/?#].*||; s|:[0-9]*$||' | tr '[:upper:]' '[:lower:]'; }

# The application gets HTTPS requests as plain HTTP, for which curl would neither follow redirects nor send cookies.
request_page() {
    local url="$1" scheme="${1%%:*}" responses='' response status
    for _ in $(seq 0 10); do
        response=$(printf '%s\n' "$responses" | sed -n 's/^set-cookie: *\([^;\r]*\).*/\1/Ip' |
            awk -F = '{ cookie[$1] = $0 } END { for (name in cookie) printf "%s%s", count++ ? "; " : "Cookie: ", cookie[name] }' |
            curl -qsg --head -X GET --noproxy '*' --max-time 10 --connect-to "::$ADDRESS:$PORT" -A ha-cluster -H @- \
                -H "X-Forwarded-Proto: $scheme" -H "X-Real-IP: $ADDRESS" -w '\n%{http_code} %{redirect_url}%{errormsg}' "http://${url#*://}") || :
        responses=$(printf '%s\n' "$responses" "$response")
        read -r status url <<END
$(printf '%s\n' "$response" | tail -n 1)
END
        [ "$status" != 000 ] || { printf '%s\n' "$url" && return; }
        [ "$(print_url_host "$url")" = "$(print_url_host "$1")" ] || { echo "$status" && return; }
        ! printf '%s\n' "$response" | grep -qiE '^location: *https?:' || scheme=${url%%:*}
    done
    echo 'a redirect loop'
}

while read -r page; do printf '%s %s\n' "$page" "$(request_page "$page")"; done
