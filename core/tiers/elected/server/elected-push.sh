#!/bin/sh
# Manages the service that makes a writer step down when it cannot reach the load balancer (see elected.ts). Sourced by
# the database engines and stores that elect their writer.
set -eu

CONNECTIVITY_MONITOR_UNIT=/etc/systemd/system/ha-cluster-elected.service

elected_update_monitor_service() { update_running_unit "${CONNECTIVITY_MONITOR_UNIT##*/}"; }

elected_unapplied_files() { ! is_managed_file $CONNECTIVITY_MONITOR_UNIT || is_unit_running_and_enabled "${CONNECTIVITY_MONITOR_UNIT##*/}" || echo $CONNECTIVITY_MONITOR_UNIT; }
