#!/bin/sh
# Compares the services' pages before and after a release switch. The default health check accepts 403 and 404, which
# a web server may return without running the application. Sourced by role-app-server.sh.
set -eu

PAGES_FILE=/etc/ha-cluster/pages # one URL per line; absent if every service has its own health check
PAGE_BASELINE_FILE=$STATE/page-baseline # the output of request-pages.sh before the switch

request_pages() { "$HERE/request-pages.sh" "$(setting "$APP_ENV" LISTEN_ADDRESS)" "$(setting "$APP_ENV" LISTEN_PORT)" <"$1"; }

# page_record_baseline RELEASE URLS_FILE: records the pages' statuses before a switch to RELEASE. A first release may
# still lack its data, and a rollback must never be blocked, so neither gets a baseline.
page_record_baseline() {
    rm -f "$PAGE_BASELINE_FILE"
    [ -n "$1" ] && [ -e "$2" ] && [ -e "$APP_ENV" ] || return 0
    case $(readlink "$CURRENT_LINK") in "" | "$1" | "$SAMPLE_RELEASE") return 0 ;; esac
    grep -qsxF -e "$1" "$SERVED_RELEASES_FILE" "$PREVIOUS_RELEASE_FILE" || request_pages "$2" >"$PAGE_BASELINE_FILE"
}

# Whether no page got worse: from success to 4xx, or from either to 5xx or no response. Sets PAGE_REGRESSIONS.
are_pages_intact() {
    request_pages $PAGES_FILE >"$INCOMING/pages"
    [ -s "$PAGE_BASELINE_FILE" ] || return 0
    PAGE_REGRESSIONS=$(awk '
        function severity(result) { return result ~ /^[23]/ ? 0 : result ~ /^4/ ? 1 : 2 }
        NR == FNR { before[$1] = $2; next }
        $1 in before && severity($2) > severity(before[$1]) {
            print "    " $1 ": " before[$1] " before, now " substr($0, length($1) + 2)
        }' "$PAGE_BASELINE_FILE" "$INCOMING/pages")
    [ -z "$PAGE_REGRESSIONS" ] || { sleep 1 && return 1; }
}

# Fails if the release that has just started breaks a page. Warns about pages that fail for any other reason.
page_check_release() {
    local url result
    [ -e $PAGES_FILE ] && [ "$(readlink "$CURRENT_LINK")" != "$SAMPLE_RELEASE" ] || return 0
    wait_for "$BAD_RESPONSE_SECONDS" are_pages_intact || fail "the release breaks a page:
$PAGE_REGRESSIONS
$(app_failure_logs)
Fix the release. If the new response is intended, set services.<name>.healthCheck to a path that the application serves."
    while read -r url result; do
        case $result in [234]??) ;; *) log "warning: the release is active, but $url fails ($result). To find the cause, run: ha-cluster logs" ;; esac
    done <"$INCOMING/pages"
}
