#!/bin/sh
# Logs in to the mail server for alerts without sending a message, so that a wrong password is noticed before an alert
# is lost. Sourced by write-metrics.sh.
set -eu

MAIL_CHECK=/etc/ha-cluster/secrets/mail-check

print_mail_slow_metrics() {
    local problem
    [ -e $MAIL_CHECK ] || return 0
    if problem=$(curl -q -sS -K $MAIL_CHECK -X NOOP --max-time 20 --retry 2 --retry-delay 15 --retry-connrefused 2>&1 >/dev/null); then
        print_metric mail_server_failing 0
    else
        print_metric mail_server_failing 1
        print_problem receiver email "${problem##*curl: (*) }"
    fi
}
