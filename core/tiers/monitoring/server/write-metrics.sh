#!/bin/sh
# write-metrics.sh health|slow: runs the checks that pushes and `ha-cluster verify` use, and writes their results for the
# node exporter's textfile collector. The files are in /run, so that a full disk doesn't stop them.
set -eu
umask 022
export LC_ALL=C TZ=UTC

HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/common.sh"

SETTINGS=/etc/prometheus/ha-cluster/settings
METRICS=/run/ha-cluster-metrics
SECURITY_UPDATES=$STATE/security-updates # one line "TIME PACKAGE" per pending update, with the time it was first seen

# print_metric NAME VALUE [LABELS]
print_metric() { printf 'ha_cluster_%s{%s} %s\n' "$1" "${3-}" "${2:-0}"; }

# print_problem CHECK NAME TEXT: exports a check's message, if there is one, for alerts to quote.
print_problem() {
    [ -n "$3" ] || return 0
    print_metric problem 1 "check=\"$1\",name=\"$2\",text=\"$(printf %s "$3" | tr -cs '[:graph:]' ' ' | cut -c 1-300 | sed 's/["\\]/\\&/g')\""
}

print_health() {
    local problem
    if problem=$(timeout -k 5 45 "$HERE/patch.sh" "$ROLE" serves 2>&1); then
        print_metric healthy 1
    else
        print_metric healthy 0
        print_problem health "$ROLE" "${problem:-the health check timed out}"
    fi
}

# Asking apt takes seconds, so it is repeated only after its lists or the installed packages have changed.
print_security_updates() {
    local pending
    [ -e "$SECURITY_UPDATES" ] || touch -d @0 "$SECURITY_UPDATES" || :
    if [ -n "$(find /var/lib/apt/lists /var/lib/dpkg/status -maxdepth 0 -newer "$SECURITY_UPDATES")" ] &&
        pending=$(timeout 180 "$HERE/patch.sh" "$ROLE" look cached); then
        printf '%s\n' "$pending" | awk -v now="$NOW" '
            FILENAME == ARGV[1] { seen[$2] = $1 }
            $1 == "update" && $5 == "security" { print ($2 in seen ? seen[$2] : now), $2 }
        ' "$SECURITY_UPDATES" - >"$SECURITY_UPDATES.new" && mv "$SECURITY_UPDATES.new" "$SECURITY_UPDATES"
    fi
    print_metric security_updates_since_timestamp_seconds "$(sort -n "$SECURITY_UPDATES" | sed -n '1s/ .*//p')"
}

# print_tier_metrics health|slow: calls print_TIER_health_metrics or print_TIER_slow_metrics in each installed tier script.
print_tier_metrics() {
    local script hook
    for script in "$HERE"/metrics-*.sh; do
        # shellcheck source=/dev/null
        . "$script"
        hook=${script##*-}
        hook=print_${hook%.sh}_$1_metrics
        ! command -v "$hook" >/dev/null || "$hook"
    done
}

case ${1-} in health | slow) ;; *) fail "usage: write-metrics.sh health|slow" ;; esac
ROLE=$(setting $SETTINGS ROLE) NOW=$(date +%s)
mkdir -p $METRICS
[ -e $METRICS/planned-stop.prom ] || echo 'ha_cluster_planned_stop 0' >$METRICS/planned-stop.prom # see monitoring-push.sh
{
    # The node exporter drops a metric whose help differs between files, and its default help contains the file name.
    echo '# HELP ha_cluster_problem The message of a failed check.'
    echo '# HELP ha_cluster_collected_timestamp_seconds When the checks last ran.'
    if [ "$1" = health ]; then print_health; else print_security_updates; fi
    print_tier_metrics "$1"
    print_metric collected_timestamp_seconds "$NOW" "collector=\"$1\""
} >"$METRICS/$1.new"
mv "$METRICS/$1.new" "$METRICS/$1.prom"
