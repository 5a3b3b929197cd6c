#!/bin/sh
# Prints facts about a server for `ha-cluster verify`, which evaluates them. Read-only. It is sent over SSH and never
# installed, so that it also works on a server whose installed scripts are damaged.
#
# commands/verify/gather/machine.ts prepends the functions show_addresses and status_lines, and these variables:
#   ASK_PL_SOURCE: the text of ask.pl
#   SYSCTLS: names or glob patterns of kernel settings
#   UNITS, PACKAGES: names of systemd units and of packages
#   EXPECTED_FILES: "SHA256 shown|secret PATH" for each pushed file
#   DATABASE_INSPECT_SCRIPT: on a database server, the engine's script that prints its status
#   STATUS_ONLY: not empty to skip the slow checks that `ha-cluster status` does not show; exported
#   NFS_MOUNT_POINT: on an application server with shared folders, where the storage is mounted
# It appends the script for the server's role, if any, and the call that prints the output.
#
# Every section starts with "@NAME". The final "@end" shows that the output was not truncated.
set -eu

STATE=/var/lib/ha-cluster
WORK=$(mktemp -d /run/ha-cluster-inspect.XXXXXX)
trap 'rm -rf "$WORK"' EXIT

# Hooks that a role's script may override: take initial readings, list PIDs other than the units' main PIDs, and print
# additional sections.
take_initial_readings() { :; }
list_role_pids() { :; }
print_role_sections() { :; }

# Prints Unix time and uptime together, so that times measured since boot can be compared with file timestamps.
print_clock() {
    local uptime
    read -r uptime _ </proc/uptime
    echo "$(date +%s.%N) $uptime"
}

print_sections() {
    local marker pid
    echo @clock
    print_clock
    take_initial_readings
    [ -n "$STATUS_ONLY" ] || print_drift_sections
    echo @marks
    for marker in /run/ha-cluster/*; do
        [ ! -f "$marker" ] || echo "${marker##*/} $(head -n 1 "$marker")"
    done
    echo @units
    # shellcheck disable=SC2086 # one word per unit
    systemctl show -p Id -p LoadState -p ActiveState -p UnitFileState -p NeedDaemonReload -p MainPID \
        -p StateChangeTimestampMonotonic -- $UNITS
    echo
    echo @started
    # shellcheck disable=SC2086
    for pid in $(systemctl show -p MainPID -- $UNITS | sed -n 's/^MainPID=//p') $(list_role_pids); do
        [ "$pid" = 0 ] || print_process_start "$pid"
    done
    echo @addresses
    show_addresses
    print_role_sections
    echo @database
    if [ -n "$DATABASE_INSPECT_SCRIPT" ]; then sh -c "$DATABASE_INSPECT_SCRIPT"; fi
    echo @reserve
    grep -s . /run/ha-cluster-reserve/problem || :
    echo @backup
    [ ! -e /etc/ha-cluster/backup ] || timeout 45 /opt/ha-cluster/backup.sh look 2>/dev/null </dev/null || echo 'trouble the status command "backup.sh look" failed or timed out'
    echo @end
}

print_drift_sections() {
    local path
    echo @sync
    systemd-detect-virt --container || timedatectl show -p NTPSynchronized --value 2>/dev/null || :
    echo @files
    print_file_status
    echo @scripts
    ls -A /opt/ha-cluster 2>/dev/null || :
    echo @version
    # Computes the checksum of the installed scripts without calling upgrade.sh, which may be damaged.
    (cd /opt/ha-cluster && sha256sum -- *) 2>/dev/null | LC_ALL=C sort -k 2 | sha256sum | cut -c 1-12
    echo @owned
    cat $STATE/owned/files $STATE/owned/secrets 2>/dev/null | while read -r path; do [ -e "$path" ] || echo "$path"; done
    echo @interrupted
    if [ -e $STATE/journal ]; then head -n 1 $STATE/journal; fi
    echo @failed
    systemctl list-units --failed --plain --no-legend | cut -d ' ' -f 1
    echo @disk
    df -Pk / /var/lib /var/log 2>/dev/null | awk 'NR > 1 { print $6, $2, $4 }' | sort -u
    echo @inodes
    df -Pi / /var/lib 2>/dev/null | awk 'NR > 1 && $2 > 0 { print $6, $2, $4 }' | sort -u
    echo @sysctls
    # shellcheck disable=SC2086 # one word per name
    print_sysctls $SYSCTLS net.ipv4.ip_nonlocal_bind net.ipv6.ip_nonlocal_bind net.netfilter.nf_conntrack_count net.netfilter.nf_conntrack_max
    echo @routes
    { ip -4 route show default && ip -6 route show default; } | awk '$2 == "via" && $4 == "dev" { print $5, $3 }'
    echo @firewall
    print_firewall_diff
    echo @packages
    # shellcheck disable=SC2016,SC2086 # expanded by dpkg-query; one word per name
    [ -z "$PACKAGES" ] || dpkg-query -W -f='${Package} ${Version} ${db:Status-Status}\n' $PACKAGES 2>/dev/null || :
    echo @updates
    list_pending_updates
    echo @reboot
    if [ -e /run/reboot-required ]; then sort -u /run/reboot-required.pkgs 2>/dev/null | grep . || echo /run/reboot-required; fi
}

# Prints "PATH MODE OWNER:GROUP CTIME same|differs shown|secret" or "PATH absent|other" for each pushed file, followed
# by its content if it differs and is not secret. Works in batches: one process per file takes seconds on a busy server.
print_file_status() {
    local path facts
    printf '%s\n' "$EXPECTED_FILES" >"$WORK/wanted-files"
    cut -d ' ' -f 3 "$WORK/wanted-files" | xargs stat -c 'stat %n %a %U:%G %.9Z %F' >"$WORK/seen" 2>/dev/null || :
    awk '$6 == "regular" { print $2 }' "$WORK/seen" | xargs -r sha256sum 2>/dev/null | sed 's/^/sum /' >"$WORK/sums" || :
    awk '
        $1 == "stat" { facts[$2] = $3 " " $4 " " $5; regular[$2] = $6 == "regular"; next }
        $1 == "sum" { sum[$3] = $2; next }
        !($3 in facts) { print $3, "absent"; next }
        !regular[$3] { print $3, "other"; next }
        { print $3, facts[$3], (sum[$3] == $1 ? "same" : "differs"), $2 }
    ' "$WORK/seen" "$WORK/sums" "$WORK/wanted-files" | while read -r path facts; do
        echo "$path $facts"
        case $facts in *' differs shown') head -c 65536 "$path" | tr '\000' '?' | sed 's/^/|/' && echo ;; esac
    done
}

# print_sysctls NAME…: prints each name with its value, or each glob pattern with its distinct values.
print_sysctls() {
    perl -le 'for my $name (@ARGV) {
        my %values;
        for my $path (glob "/proc/sys/" . $name =~ tr{.}{/}r) {
            open my $file, "<", $path or next;
            $values{s/\n//r} = 1 for <$file>;
        }
        print join " ", $name, sort keys %values if %values;
    }' "$@"
}

# print_process_start PID: prints "PID SECONDS_SINCE_BOOT" from field 22 of /proc/PID/stat (see proc(5)). The command name
# is stripped first, because it may contain any character.
print_process_start() { sed -n 's/^.*) //p' "/proc/$1/stat" 2>/dev/null | awk -v pid="$1" '{ printf "%s %.2f\n", pid, $20 / 100 }'; }

# Prints "NAME VERSION" for each update that unattended-upgrades leaves to `ha-cluster patch`, using apt's cached lists.
# Skips packages that are pinned in the stack file or held by an operator.
list_pending_updates() {
    local names name installed candidate
    cut -d ' ' -f 1 /etc/ha-cluster/packages >"$WORK/named" 2>/dev/null || :
    sed -n 's/^ *"\(.*\)";$/\1/p' /etc/apt/apt.conf.d/52ha-cluster >"$WORK/left" 2>/dev/null || :
    # shellcheck disable=SC2016 # expanded by dpkg-query
    names=$(dpkg-query -W -f='${db:Status-Want} ${db:Status-Status} ${Package}\n' |
        sed -n 's/^install installed //p' | grep -E -f "$WORK/left" | grep -vxF -f "$WORK/named") || :
    # shellcheck disable=SC2086 # one word per name
    [ -z "$names" ] || LC_ALL=C timeout 8 apt-cache policy $names 2>/dev/null | awk '
        /^[^ ]/ { name = substr($1, 1, length($1) - 1) }
        $1 == "Installed:" { installed = $2 }
        $1 == "Candidate:" && $2 != installed { print name, installed, $2 }
    ' | while read -r name installed candidate; do
        ! dpkg --compare-versions "$candidate" gt "$installed" || echo "$name $candidate"
    done
}

# Prints missing ("<") and unexpected (">") firewall rules, compared with loading nftables.conf into an empty network
# namespace.
print_firewall_diff() {
    local family table
    if [ -e /etc/ha-cluster/relay.nft ] && ! nft list table inet ha_cluster_relay >/dev/null 2>&1; then
        echo '< table inet ha_cluster_relay'
    fi
    sed -n 's/^table \([a-z0-9]*\) \([A-Za-z0-9_]*\) *{.*/\1 \2/p' /etc/nftables.conf 2>/dev/null | sort -u >"$WORK/tables"
    while read -r family table; do
        nft -s list table "$family" "$table" 2>/dev/null || :
    done <"$WORK/tables" >"$WORK/loaded"
    unshare -n sh -c 'nft -f /etc/nftables.conf && nft -s list ruleset' >"$WORK/wanted" 2>/dev/null || return 0
    diff "$WORK/wanted" "$WORK/loaded" | sed -n '/^[<>]/p' | tr '\t' ' '
}
