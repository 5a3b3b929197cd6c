#!/bin/sh
# What a push does about the watch of elected.ts. Sourced by those whose writer is elected.
set -eu

ELECTED_UNIT=/etc/systemd/system/ha-cluster-elected.service

elected_apply() {
    if file_owned $ELECTED_UNIT; then
        running_unit_apply "${ELECTED_UNIT##*/}"
    elif file_changed $ELECTED_UNIT; then
        # systemctl disables no unit whose file is gone.
        systemctl stop "${ELECTED_UNIT##*/}" 2>/dev/null || :
        rm -f "${ELECTED_UNIT%/*}/multi-user.target.wants/${ELECTED_UNIT##*/}"
    fi
}

elected_unapplied() { ! file_owned $ELECTED_UNIT || is_running "${ELECTED_UNIT##*/}" || echo $ELECTED_UNIT; }
