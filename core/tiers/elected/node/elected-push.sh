#!/bin/sh
# Manages the service that makes a writer step down when it cannot reach the load balancer (see elected.ts). Sourced by
# the database engines and stores that elect their writer.
set -eu

CONNECTIVITY_MONITOR_UNIT=/etc/systemd/system/ha-cluster-elected.service

apply_connectivity_monitor() { apply_systemd_unit "${CONNECTIVITY_MONITOR_UNIT##*/}"; }

list_unapplied_monitor_files() { ! is_managed_file $CONNECTIVITY_MONITOR_UNIT || is_running "${CONNECTIVITY_MONITOR_UNIT##*/}" || echo $CONNECTIVITY_MONITOR_UNIT; }
