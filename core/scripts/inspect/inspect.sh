#!/bin/sh
# What `npm run verify` sees of a machine: prints facts, judges nothing, changes nothing. It comes over SSH and is never
# installed, so that it tells the truth of a machine on which anything may be wrong.
#
# Before this text stand the functions show_addresses and status_lines, ASK (the text of ask.pl), SYSCTLS (names of kernel settings, or patterns of names), UNITS and PACKAGES
# (names), WANTED (lines "SHA256 shown|secret PATH" of what was pushed) and, for a database, LOOK: a script that has it speak of itself.
# After it stand the text of its role, if that has one, and the call of sections.
# Every section starts with "@NAME"; "@end" tells a whole answer from one that was cut.
set -eu

STATE=/var/lib/ha-cluster
WORK=$(mktemp -d /run/ha-cluster-inspect.XXXXXX)
trap 'rm -rf "$WORK"' EXIT

# What the text of a role, which comes after this one, may say otherwise: what it notes first, the ids of processes that are no unit's main one, its sections.
role_begins() { :; }
role_processes() { :; }
role_sections() { :; }

# Seconds since 1970 and since boot, read together: what the kernel counts from boot is compared with the times of files.
clock() {
    local uptime
    read -r uptime _ </proc/uptime
    echo "$(date +%s.%N) $uptime"
}

sections() {
    local path mark pid name values
    echo @clock
    clock
    role_begins
    echo @sync
    systemd-detect-virt --container || :
    timedatectl show -p NTPSynchronized --value 2>/dev/null || :
    echo @files
    files
    echo @scripts
    ls -A /opt/ha-cluster 2>/dev/null || :
    echo @version
    # As upgrade.sh finds it, which may be what is broken.
    (cd /opt/ha-cluster && sha256sum -- *) 2>/dev/null | LC_ALL=C sort -k 2 | sha256sum | cut -c 1-12
    echo @owned
    cat $STATE/owned/files $STATE/owned/secrets 2>/dev/null | while read -r path; do [ -e "$path" ] || echo "$path"; done
    echo @interrupted
    if [ -e $STATE/journal ]; then head -n 1 $STATE/journal; fi
    echo @marks
    for mark in /run/ha-cluster/*; do
        [ ! -f "$mark" ] || echo "${mark##*/} $(head -n 1 "$mark")"
    done
    echo @units
    # shellcheck disable=SC2086 # one word per unit
    systemctl show -p Id -p LoadState -p ActiveState -p UnitFileState -p NeedDaemonReload -p MainPID \
        -p StateChangeTimestampMonotonic -- $UNITS
    echo
    echo @started
    # shellcheck disable=SC2086
    for pid in $(systemctl show -p MainPID -- $UNITS | sed -n 's/^MainPID=//p') $(role_processes); do
        [ "$pid" = 0 ] || started "$pid"
    done
    echo @failed
    systemctl list-units --failed --plain --no-legend | cut -d ' ' -f 1
    echo @disk
    df -Pk / /var/lib /var/log 2>/dev/null | awk 'NR > 1 { print $6, $2, $4 }' | sort -u
    echo @inodes
    df -Pi / /var/lib 2>/dev/null | awk 'NR > 1 && $2 > 0 { print $6, $2, $4 }' | sort -u
    echo @sysctls
    for name in $SYSCTLS net.ipv4.ip_nonlocal_bind net.ipv6.ip_nonlocal_bind net.netfilter.nf_conntrack_count net.netfilter.nf_conntrack_max; do
        # shellcheck disable=SC2046 # a pattern is for the shell
        values=$(sort -u /proc/sys/$(echo "$name" | tr . /) 2>/dev/null | paste -s -d ' ')
        [ -z "$values" ] || echo "$name $values"
    done
    echo @addresses
    show_addresses
    echo @routes
    { ip -4 route show default && ip -6 route show default; } | awk '$2 == "via" && $4 == "dev" { print $5, $3 }'
    echo @firewall
    firewall
    echo @packages
    for name in $PACKAGES; do
        # shellcheck disable=SC2016 # dpkg's own
        dpkg-query -W -f='${Package} ${Version} ${db:Status-Status}\n' "$name" 2>/dev/null || :
    done
    echo @updates
    due_updates
    echo @reboot
    if [ -e /run/reboot-required ]; then sort -u /run/reboot-required.pkgs 2>/dev/null | grep . || echo /run/reboot-required; fi
    role_sections
    echo @database
    if [ -n "$LOOK" ]; then sh -c "$LOOK"; fi
    echo @backup
    [ ! -e /etc/ha-cluster/backup ] || timeout 20 /opt/ha-cluster/backup.sh look 2>/dev/null </dev/null || echo 'trouble backup.sh look does not come to its end'
    echo @end
}

# "PATH MODE OWNER:GROUP CHANGED same|differs", or "PATH absent|other"; the text of one that differs follows, unless it is
# secret. All files at once: a process for each would cost seconds on a busy machine.
files() {
    local path facts
    printf '%s\n' "$WANTED" >"$WORK/wanted-files"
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

# started PID: "PID SECONDS" since boot (proc(5), field 22, behind a name that may hold anything).
started() { sed -n 's/^.*) //p' "/proc/$1/stat" 2>/dev/null | awk -v pid="$1" '{ printf "%s %.2f\n", pid, $20 / 100 }'; }

# Lines "NAME VERSION", by the lists that apt has, for what unattended-upgrades leaves to `npm run patch`. Versions that the
# stack file names, or an operator holds, are meant.
due_updates() {
    local names name installed candidate
    cut -d ' ' -f 1 /etc/ha-cluster/packages >"$WORK/named" 2>/dev/null || :
    sed -n 's/^ *"\(.*\)";$/\1/p' /etc/apt/apt.conf.d/52ha-cluster >"$WORK/left" 2>/dev/null || :
    # shellcheck disable=SC2016 # dpkg's own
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

# "<" and ">" lines where the loaded rules differ from what the file makes of an empty machine.
firewall() {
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
