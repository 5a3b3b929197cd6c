#!/bin/sh
# The role hooks of a host of the compact layout. Sourced by roles.sh.
set -eu

. "$HERE/guests.sh"

HOST_UNIT=ha-cluster-host.service

host_packages() { printf '%s\n' incus-base lxcfs apparmor wireguard-tools nftables mmdebstrap e2fsprogs iputils-ping nfs-common; }

host_daemons() { printf '%s\n' incus lxcfs; }

host_check_repositories() {
    [ "$(setting /etc/os-release VERSION_ID)" = 13 ] || fail "$(uname -n) must run Debian 13. Set \`image\` to a Debian 13 image."
}

host_pre_install() { :; }

host_health_problem() {
    local stopped
    if [ ! -d /sys/class/net/ha-wg ] || [ ! -d /sys/class/net/ha-br/brif/ha-vx ]; then
        echo "the overlay network is down"
    elif ! systemctl -q is-active incus || ! stopped=$(timeout 30 incus list --format csv --columns ns </dev/null); then
        echo "Incus is not running"
    else
        echo "$stopped" | sed -n '/,RUNNING$/d; s/,.*/ is not running/p'
    fi
}

host_unapplied_files() { ! is_managed_file "$HOST_SETTINGS" || [ -z "$(host_health_problem)" ] || echo "$HOST_SETTINGS"; }

# Incus maps only the IDs that root may hand out. guest.sh needs that of www-data.
allow_guest_ids() {
    local file
    for file in /etc/subuid /etc/subgid; do
        grep -qs '^root:[0-9]\{6\}' $file || echo root:1000000:1000000000 >>$file
        grep -qx root:33:1 $file || echo root:33:1 >>$file
    done
}

host_apply_config() {
    [ "$BUNDLE" = files ] || is_managed_file "$HOST_SETTINGS" || return 0
    reload_unit_files
    apply_network_config
    is_managed_file "$HOST_SETTINGS" || return 0
    sysctl -q -p /etc/sysctl.d/60-ha-cluster-host.conf 2>/dev/null || : # fails in a container
    allow_guest_ids
    keep_running_at_boot $HOST_UNIT
    keep_running_at_boot incus.service
    # nfs-common brings a listener that NFS 4 does not need.
    [ "$(systemctl is-enabled rpcbind.socket)" = masked ] || systemctl -q mask --now rpcbind.socket rpcbind.service
    systemctl reload-or-restart $HOST_UNIT || fail "The overlay network did not start:
$(recent_logs $HOST_UNIT)"
    systemctl start lxcfs incus.socket incus || fail "Incus did not start:
$(recent_logs incus)"
    start_stopped_guests
}

# A guest that fails to start must not keep its host from being updated, or itself from being replaced.
start_stopped_guests() {
    local id
    list_guests status=stopped | while read -r id _; do
        incus start "$id" </dev/null || [ -n "$(list_guests "^$id\$" status=running)" ] || log "WARNING: $id did not start."
    done
}

# drain_guests ROLE…: takes these guests out of service, side by side. Each first checks that its peers can take over.
drain_guests() {
    local id role pid pids='' failed=''
    while read -r id role; do
        case " $* " in *" ${role:-none} "*) ;; *) continue ;; esac
        # shellcheck disable=SC2016 # expanded by the guest's shell
        run_in_guest "$id" sh -c '[ ! -s "$0/owned/files" ] || LOCK_IS_HELD=yes flock -w 120 "$0/lock" "$1/farewell.sh" "$2"' \
            "$STATE" "$HERE" "$role" </dev/null && echo "$id" >>"$RUN/drained-guests" &
        pids="$pids $!"
    done <"$RUN/running-guests"
    for pid in $pids; do wait "$pid" || failed=yes; done
    [ -z "$failed" ] || fail "$(uname -n) stays in service, because one of its servers cannot hand over."
}

# The servers that are most likely to refuse go first. The load balancer is the gateway of the others, and goes last.
host_leave_service() {
    : >"$RUN/drained-guests"
    list_guests status=running >"$RUN/running-guests"
    drain_guests database witness
    drain_guests store
    drain_guests app-server
    drain_guests load-balancer
    monitoring_set_planned_stop 1
    monitoring_wait_for_scrape
    cut -d ' ' -f 1 "$RUN/running-guests" | xargs -r incus stop --timeout 120
}

# A drained server returns to service when it boots.
host_resume_service() {
    local id
    while read -r id; do incus restart --timeout 120 "$id" </dev/null 2>/dev/null || :; done <"$RUN/drained-guests"
    start_stopped_guests
}

host_prepare_last_stop() {
    systemctl stop incus.socket
    ip link del ha-wg 2>/dev/null || :
    ip link del ha-br 2>/dev/null || :
    rm -rf /etc/wireguard/ha-wg.*
}
