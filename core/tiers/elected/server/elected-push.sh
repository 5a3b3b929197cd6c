#!/bin/sh
# Manages the services that make a server give way when it cannot reach the load balancer, or when its disk hangs (see
# elected.ts). Sourced by the database engines and stores that elect their writer.
set -eu

ELECTED_MONITOR_UNITS='ha-cluster-elected.service ha-cluster-disk-monitor.service'

elected_update_monitor_service() {
    local unit
    for unit in $ELECTED_MONITOR_UNITS; do update_running_unit "$unit"; done
}

elected_unapplied_files() {
    local unit
    for unit in $ELECTED_MONITOR_UNITS; do
        ! is_managed_file "/etc/systemd/system/$unit" || is_unit_running_and_enabled "$unit" || echo "/etc/systemd/system/$unit"
    done
}
