#!/bin/sh
# Installs, validates and runs the monitoring daemons during a push. Sourced by roles.sh.
set -eu

MONITORING_DIR=/etc/prometheus/ha-cluster
ALERTMANAGER_CONFIG=/etc/ha-cluster/secrets/alertmanager.json
PLANNED_STOP_METRIC=/run/ha-cluster-metrics/planned-stop.prom
MONITORING_UNITS='@MONITORING_UNITS@'

monitoring_packages() {
    [ -e "$INCOMING/files$MONITORING_DIR/settings" ] || return 0
    printf '%s\n' prometheus-node-exporter openssl
    [ -e "$INCOMING/files$MONITORING_DIR/prometheus.yml" ] || return 0
    printf '%s\n' prometheus prometheus-alertmanager prometheus-blackbox-exporter ca-certificates curl
}

monitoring_validate_config() {
    validate_has_staged_file $MONITORING_DIR/prometheus.yml || return 0
    grep -q -e " $MONITORING_DIR/" -e " $ALERTMANAGER_CONFIG" "$INCOMING/changes" || return 0
    validate_with_command promtool promtool check config "$VIEW$MONITORING_DIR/prometheus.yml"
    validate_has_staged_file $ALERTMANAGER_CONFIG || return 0
    ! grep -q '"msteamsv2_configs"' "$VIEW$ALERTMANAGER_CONFIG" || dpkg --compare-versions "$(package_version prometheus-alertmanager)" ge 0.28 ||
        fail "monitoring.alerts.teams needs Debian 13 on the load balancers. Change \`loadBalancers.image\` first, or use another receiver."
    # amtool's errors quote the secret URLs.
    amtool check-config "$VIEW$ALERTMANAGER_CONFIG" >/dev/null 2>&1 ||
        fail "Alertmanager rejected the receivers. Check the URLs and addresses in \`monitoring.alerts\`, then run: pulumi up"
}

monitoring_unapplied_files() {
    local unit
    [ -e $MONITORING_DIR/settings ] || return 0
    for unit in $MONITORING_UNITS; do
        ! is_managed_file "/etc/systemd/system/$unit" || is_unit_running_and_enabled "$unit" || echo "/etc/systemd/system/$unit"
    done
}

# monitoring_apply_config: only warns of a failure, because a rollback could move the VIPs or restart a database.
monitoring_apply_config() {
    local unit units=''
    [ -e $MONITORING_DIR/settings ] || file_changed $MONITORING_DIR/settings || return 0
    monitoring_set_planned_stop 0
    ! file_changed $ALERTMANAGER_CONFIG || systemctl restart --no-block ha-cluster-metrics-slow 2>/dev/null || :
    for unit in $MONITORING_UNITS; do
        needs_monitoring_restart "$unit" || continue
        if is_managed_file "/etc/systemd/system/$unit"; then units="$units $unit"; else remove_monitoring_unit "$unit"; fi
    done
    if file_changed "$MONITORING_DIR/*.yml" && is_managed_file $MONITORING_DIR/prometheus.yml; then
        systemctl reload prometheus 2>/dev/null || :
    fi
    [ -n "$units" ] || return 0
    # shellcheck disable=SC2086 # one word per unit
    { SYSTEMCTL_SKIP_SYSV=1 systemctl -q enable --force $units && systemctl restart $units; } ||
        log "monitoring: WARNING: a service failed to start. Run: ha-cluster verify"
}

# monitoring_set_planned_stop 1|0: tells Prometheus whether this server is about to go down on purpose, which delays
# the alert ServerDown.
monitoring_set_planned_stop() {
    [ ! -e $PLANNED_STOP_METRIC ] || echo "ha_cluster_planned_stop $1" >$PLANNED_STOP_METRIC || :
}

# monitoring_wait_for_scrape: waits until every Prometheus has had its turn to read that.
monitoring_wait_for_scrape() {
    local seconds
    [ -e $PLANNED_STOP_METRIC ] || return 0
    seconds=$(($(stat -c %Y $PLANNED_STOP_METRIC) + 32 - $(date +%s)))
    [ $seconds -le 0 ] || sleep $((seconds > 32 ? 32 : seconds))
}

needs_monitoring_restart() {
    case $1 in
    prometheus-alertmanager.*) file_changed "/etc/systemd/system/$1" $ALERTMANAGER_CONFIG $MONITORING_DIR/email.tmpl ;;
    prometheus-blackbox-*) file_changed "/etc/systemd/system/$1" $MONITORING_DIR/blackbox.yml ;;
    *) file_changed "/etc/systemd/system/$1" ;;
    esac
}

remove_monitoring_unit() {
    update_running_unit "$1"
    systemctl stop "${1%.*}.service" 2>/dev/null || :
    systemctl reset-failed "${1%.*}.*" || :
    case $1 in
    prometheus.service) rm -rf /var/lib/ha-cluster-prometheus /var/lib/ha-cluster-alertmanager $MONITORING_DIR/floating-ips.json ;;
    prometheus-node-*) rm -rf /run/ha-cluster-metrics "$STATE/security-updates" ;;
    esac
}
