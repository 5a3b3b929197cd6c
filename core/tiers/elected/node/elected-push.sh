#!/bin/sh
# What a push does about the watch of elected.ts. Sourced by those whose writer is elected.
set -eu

ELECTED_UNIT=/etc/systemd/system/ha-cluster-elected.service

elected_apply() { running_unit_apply "${ELECTED_UNIT##*/}"; }

elected_unapplied() { ! file_owned $ELECTED_UNIT || is_running "${ELECTED_UNIT##*/}" || echo $ELECTED_UNIT; }
