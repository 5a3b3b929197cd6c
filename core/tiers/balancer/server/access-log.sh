#!/bin/sh
# Runs the service that stores HAProxy's access log. Sourced by role-load-balancer.sh.
set -eu

ACCESS_LOG_FOLDER='@ACCESS_LOG_FOLDER@'
ACCESS_LOG_UNITS='ha-cluster-access-log.socket ha-cluster-access-log.service'

# Must run before HAProxy reloads, so that the new worker's first lines have a receiver.
access_log_apply_config() {
    local unit
    for unit in $ACCESS_LOG_UNITS; do
        if is_managed_file "/etc/systemd/system/$unit" || file_changed "/etc/systemd/system/$unit"; then update_running_unit "$unit"; fi
    done
}

access_log_unapplied_files() {
    local unit
    for unit in $ACCESS_LOG_UNITS; do
        ! is_managed_file "/etc/systemd/system/$unit" || is_unit_running_and_enabled "$unit" || echo "/etc/systemd/system/$unit"
    done
}

# Must run after the push, because a rollback could not bring the files back.
access_log_delete_if_off() { is_managed_file /etc/systemd/system/ha-cluster-access-log.service || rm -rf $ACCESS_LOG_FOLDER; }
