#!/bin/sh
# Lists and installs package updates, and determines whether the server needs a reboot. Sourced by patch.sh.
set -eu

# shellcheck disable=SC2034 # used by fail_with_package_log
RETRY_COMMAND='ha-cluster patch'
APT_PINS_FILE=$INCOMING/preferences # apt_preferences(5) file that holds back the packages pinned in the stack file

# updates_refresh_apt_lists: runs apt-get update. An unreachable repository is an error, because it could hide updates.
updates_refresh_apt_lists() { packages_run_apt -o APT::Update::Error-Mode=any update; }

updates_write_apt_pins() {
    local package
    : >"$APT_PINS_FILE"
    [ ! -e "$VERSIONS" ] || while read -r package _; do
        printf 'Package: %s\nPin: version %s\nPin-Priority: 1001\n\n' "$package" "$(package_version "$package")"
    done <"$VERSIONS" >"$APT_PINS_FILE"
    [ ! -e /etc/apt/preferences ] || cat /etc/apt/preferences >>"$APT_PINS_FILE"
}

# updates_run_apt ARGUMENT…: runs apt-get with the pinned packages held back.
updates_run_apt() { packages_run_apt -o "Dir::Etc::preferences=$APT_PINS_FILE" "$@"; }

# install_package_updates: upgrades packages without starting this role's daemons. It never removes a package, but may add
# some, because a kernel security update is a new package.
install_package_updates() {
    local succeeded
    packages_block_role_daemons
    succeeded=yes
    { repair_broken_packages && updates_run_apt upgrade --with-new-pkgs; } || succeeded=no
    packages_allow_daemon_starts
    [ $succeeded = yes ] || fail_with_package_log upgrade
    # apt-get keeps all downloads by default. Don't wait for its lock here, because the daemons are stopped.
    apt-get clean 2>/dev/null || :
}

updates_print_pending() {
    UPDATES_TEMP_DIR=$(mktemp -d)
    trap 'rm -rf "$UPDATES_TEMP_DIR"' EXIT
    APT_LOG=$UPDATES_TEMP_DIR/apt.log APT_PINS_FILE=$UPDATES_TEMP_DIR/preferences
    : >"$APT_LOG"
    [ "${1-}" = cached ] || updates_refresh_apt_lists || fail_with_package_log upgrade
    updates_write_apt_pins
    echo "boot $(cat /proc/sys/kernel/random/boot_id)"
    dpkg-query -W -f='${db:Status-Status} ${Package}\n' |
        awk '$1 !~ /^(installed|config-files|not-installed)$/ { print "half", $2, $1 }'
    LC_ALL=C apt-get -s -o "Dir::Etc::preferences=$APT_PINS_FILE" upgrade --with-new-pkgs >"$UPDATES_TEMP_DIR/simulated" 2>"$APT_LOG" ||
        fail_with_package_log upgrade
    # Inst NAME [OLD] (NEW ARCHIVE, … [ARCHITECTURE]); a new package has no [OLD].
    sed -n 's/^Inst //p' "$UPDATES_TEMP_DIR/simulated" | awk '
        {
            old = "-"; field = 2
            if ($2 ~ /^\[/) { old = substr($2, 2, length($2) - 2); field = 3 }
            print "update", $1, old, substr($field, 2), ($0 ~ /-[Ss]ecurity/ ? "security" : "other")
        }'
    list_held_packages "$UPDATES_TEMP_DIR/simulated"
    list_stale_processes | sed 's/^/stale /'
    updates_reboot_reasons | sed 's/^/reboot /'
    echo end
}

# list_held_packages SIMULATION: prints "held NAME INSTALLED CANDIDATE REASON" for each update that is held back.
list_held_packages() {
    local package reason
    [ ! -e "$VERSIONS" ] || while read -r package _; do
        print_held_package "$package" "$(call_role_hook version_key "$package")"
    done <"$VERSIONS"
    apt-mark showhold >"${1%/*}/holds"
    awk '/ kept back:$/ { kept = 1; next } !/^  / { kept = 0 } kept { for (i = 1; i <= NF; i++) print $i }' "$1" |
        while read -r package; do
            reason="kept back by apt; run apt-get install $package to see why"
            ! grep -qxF "$package" "${1%/*}/holds" || reason='apt-mark hold'
            print_held_package "$package" "$reason"
        done
}

print_held_package() {
    local installed candidate
    installed=$(package_version "$1")
    candidate=$(LC_ALL=C apt-cache policy "$1" | sed -n 's/^  Candidate: //p')
    ! dpkg --compare-versions "$candidate" gt "$installed" || echo "held $1 $installed $candidate $2"
}

# list_stale_processes: prints "own|other PROGRAM FILE" for each process that uses an executable or library that has
# since been replaced. Login sessions are skipped, because they are temporary.
list_stale_processes() {
    local role_units pid file group owner
    role_units="/($(call_role_hook daemons | paste -s -d '|'))(-[a-z]+)?\\.service"
    grep -HsE '^[0-9a-f-]+ ..x. .* /(usr|lib|lib64|bin|sbin)/[^ ]+ \(deleted\)$' /proc/[0-9]*/maps |
        sed 's|^/proc/\([0-9]*\)/maps:.* \(/[^ ]*\) (deleted)$|\1 \2|' | sort -u | while read -r pid file; do
        group=$(cat "/proc/$pid/cgroup" 2>/dev/null) || continue
        case $group in
        *user.slice*) continue ;;
        */ssh.service*) [ "$pid" = "$(unit_property ssh MainPID)" ] || continue ;;
        esac
        owner=other
        ! printf '%s\n' "$group" | grep -qE "$role_units" || owner=own
        echo "$owner $(tr ' ' _ <"/proc/$pid/comm" 2>/dev/null || echo gone) ${file##*/}"
    done | sort -u
}

# updates_reboot_reasons: prints one reason to reboot per line. Ignores the role's own daemons, which restart anyway.
updates_reboot_reasons() {
    local others
    [ ! -e /run/reboot-required ] ||
        echo "required by $(sort -u /run/reboot-required.pkgs 2>/dev/null | paste -s -d ' ' | grep . || echo '/run/reboot-required')"
    print_kernel_reboot_reason
    others=$(list_stale_processes | sed -n 's/^other \([^ ]*\) .*/\1/p' | sort -u | paste -s -d ' ')
    [ -z "$others" ] || echo "processes use outdated executables or libraries: $others"
}

# Prints a reason to reboot if a newer kernel is installed. Skipped in containers, which use the host's kernel.
print_kernel_reboot_reason() {
    local running release newest version
    ! systemd-detect-virt -q --container || return 0
    running=$(uname -r)
    newest=$(dpkg-query -W -f='${Package} ${db:Status-Status}\n' 'linux-image-[0-9]*' 2>/dev/null |
        sed -n 's/^linux-image-\(.*\) installed$/\1/p' | while read -r release; do
        [ "$(kernel_flavour "$release")" != "$(kernel_flavour "$running")" ] || echo "$release"
    done | sort -V | tail -n 1)
    [ -n "$newest" ] || return 0
    if [ "$newest" != "$running" ]; then
        echo "kernel $running is running, but $newest is installed"
        return
    fi
    version=$(package_version "linux-image-$running")
    case "$(uname -v) " in
    *" $version "*) ;;
    *) echo "the running kernel $running is an older build than the installed $version" ;;
    esac
}

# kernel_flavour RELEASE: prints "cloud-amd64" for 6.1.0-21-cloud-amd64, and "amd64" for 6.12.41+deb13-amd64.
kernel_flavour() { echo "$1" | sed -E 's/^[^-]*(-[0-9][^-]*)?-//'; }
