#!/bin/sh
# Lists and installs package updates, and determines whether the server needs a reboot. Sourced by patch.sh.
set -eu

# shellcheck disable=SC2034 # used by fail_with_package_log
RETRY_COMMAND='ha-cluster patch'
APT_PINS_FILE=$INCOMING/preferences # apt_preferences(5) file that holds back the packages pinned in the stack file

# updates_refresh_apt_lists: runs apt-get update, and sets FAILED_APT_SOURCES to a line "URI SUITE" for each source that
# failed. Fails if that includes the main or security archive, because important updates would then go unnoticed.
updates_refresh_apt_lists() {
    local fresh lists status=0
    FAILED_APT_SOURCES=
    packages_run_apt -o APT::Update::Error-Mode=any update || status=$?
    [ $status -eq 2 ] || return $status
    # apt keeps the old lists of a failed source, so only an empty folder shows which sources work.
    fresh=$(mktemp -d)
    chmod 0755 "$fresh"
    packages_run_apt -o "Dir::State::lists=$fresh" update || :
    if find_failed_apt_sources "$fresh"; then
        eval "$(apt-config shell lists Dir::State::lists/d)"
        { rm -f "${lists:?}"/*_* && cp -P --preserve=timestamps "$fresh"/*_* "$lists"; } && status=0
    fi
    rm -rf "$fresh"
    return $status
}

# find_failed_apt_sources LISTS: sets FAILED_APT_SOURCES, and returns 1 if the updates cannot go on without them. Vendors
# name their suites after the release too, so such a suite may fail if the distribution's own one works.
find_failed_apt_sources() {
    local sources codename suite
    sources=$(list_apt_sources "$1")
    echo "$sources" | grep -q '^works ' || return 1
    FAILED_APT_SOURCES=$(echo "$sources" | sed -n 's/^failed //p')
    codename=$(setting /etc/os-release VERSION_CODENAME)
    for suite in $(echo "$FAILED_APT_SOURCES" | cut -d ' ' -f 2 | grep -xE "($codename|(old)*stable)(-security)?"); do
        echo "$sources" | grep -qxE "works $suite (Debian|Ubuntu)" || return 1
    done
}

# list_apt_sources LISTS: prints "works SUITE ORIGIN" or "failed URI SUITE" for each source of binary packages.
list_apt_sources() {
    local uri suite list key prefix
    # shellcheck disable=SC2016 # expanded by apt-get
    apt-get -o "Dir::State::lists=$1" indextargets --no-release-info --format '$(REPO_URI) $(RELEASE) $(FILENAME) $(METAKEY)' 'Created-By: Packages' |
        while read -r uri suite list key; do
            prefix=${list%"$(echo "$key" | tr / _)"*}
            # An empty suite has no list of packages, and a flat repository may have no release file.
            if [ -n "$(ls "${prefix}InRelease" "${prefix}Release" "$list"* 2>/dev/null)" ]; then
                echo "works $suite $(sed -n 's/^Origin: //p' "${prefix}InRelease" "${prefix}Release" 2>/dev/null)"
            else
                echo "failed $uri $suite"
            fi
        done | sort -u
}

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
    [ -z "${FAILED_APT_SOURCES-}" ] || echo "$FAILED_APT_SOURCES" | sed 's/^/unavailable /'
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
    [ -z "$(call_role_hook pending_restart)" ] || echo "stale own $ROLE settings"
    call_role_hook required_restart ready | sed 's/^/restart /'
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
# since been replaced. Skips login sessions, which are temporary, and guests, which are patched themselves.
list_stale_processes() {
    local role_units pid file group owner
    role_units="/($(call_role_hook daemons | paste -s -d '|'))(-[a-z]+)?\\.service"
    grep -HsE '^[0-9a-f-]+ ..x. .* /(usr|lib|lib64|bin|sbin)/[^ ]+ \(deleted\)$' /proc/[0-9]*/maps |
        sed 's|^/proc/\([0-9]*\)/maps:.* \(/[^ ]*\) (deleted)$|\1 \2|' | sort -u | while read -r pid file; do
        group=$(cat "/proc/$pid/cgroup" 2>/dev/null) || continue
        case $group in
        *user.slice* | */lxc.payload.*) continue ;;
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
