#!/bin/sh
# Installs the server's missing packages, and the package versions that the stack file pins. Sourced by push.sh.
set -eu

VERSIONS=/etc/ha-cluster/packages # one line "NAME VERSION" per pinned package; other packages keep their version
SOURCES=/etc/apt/sources.list.d/ha-cluster.sources # the vendor's apt repository, if the role uses one

POLICY_RC_FILE=/usr/sbin/policy-rc.d
POLICY_RC_SIGNATURE='# put here by ha-cluster while it installs packages'

list_missing_packages() {
    local needed installed package
    needed=$(call_role_hook packages && boot_network_packages && monitoring_packages)
    [ -n "$needed" ] || return 0
    # shellcheck disable=SC2086 # one word per package
    installed=$(dpkg-query -W -f='${Package} ${db:Status-Status}\n' $needed 2>/dev/null) || : # fails on unknown names
    printf '%s\n' "$needed" | while read -r package; do
        printf '%s\n' "$installed" | grep -qxF "$package installed" || echo "$package"
    done
}

# Uses policy-rc.d to keep daemons from starting with the package's default configuration: HAProxy would serve an empty
# page, and a database would bootstrap its own cluster. An existing policy-rc.d is the administrator's, and is kept.
packages_block_daemon_starts() {
    [ ! -e $POLICY_RC_FILE ] || return 0
    printf '#!/bin/sh\n%s\nexit 101\n' "$POLICY_RC_SIGNATURE" >$POLICY_RC_FILE
    chmod 0755 $POLICY_RC_FILE
}

# packages_block_role_daemons: blocks only this role's daemons from starting; other services restart when updated.
# nftables is blocked too, because restarting it would flush the relay's rules.
packages_block_role_daemons() {
    [ ! -e $POLICY_RC_FILE ] || return 0
    cat >$POLICY_RC_FILE <<POLICY_END
#!/bin/sh
$POLICY_RC_SIGNATURE
for word; do
    case \${word%.service} in $(call_role_hook daemons | paste -s -d '|') | nftables) exit 101 ;; esac
done
exit 0
POLICY_END
    chmod 0755 $POLICY_RC_FILE
}

# Removes ha-cluster's policy-rc.d, including one left by a push that was killed during an installation.
packages_allow_daemon_starts() {
    if [ -f $POLICY_RC_FILE ] && grep -qxF "$POLICY_RC_SIGNATURE" $POLICY_RC_FILE; then rm -f $POLICY_RC_FILE; fi
}

APT_LOG=$STATE/apt.log
APT_LOCK_PATTERN='Could not get lock|locked by .* process' # apt, and dpkg, which names the program on Debian 13
APT_LOCK_SECONDS=240

# packages_run_apt ARGUMENT…: runs apt-get non-interactively, waiting for its lock if necessary.
packages_run_apt() {
    if [ -e "$INCOMING/files$SOURCES" ] && [ -z "$ROLLING_BACK" ]; then
        # Packages are installed before the configuration files, so apt must read the staged sources file.
        mkdir -p "$INCOMING/sources"
        cp -rL "${SOURCES%/*}/." "$INCOMING/sources"
        cp "$INCOMING/files$SOURCES" "$INCOMING/sources"
        set -- -o "Dir::Etc::sourceparts=$INCOMING/sources" "$@"
    fi
    packages_retry_while_locked apt-get -q -y -o Dpkg::Options::=--force-confold "$@"
}

# is_package_repository_usable: whether the vendor's apt repository is reachable and signed with the expected key.
is_package_repository_usable() {
    [ -e "$INCOMING/files$SOURCES" ] || return 0
    : >"$APT_LOG"
    packages_run_apt -o "Dir::Etc::sourceparts=$INCOMING/files${SOURCES%/*}" -o Dir::Etc::sourcelist=/dev/null -o APT::Get::List-Cleanup=0 \
        -o APT::Update::Error-Mode=any update
}

# packages_retry_while_locked COMMAND…: retries while cloud-init or unattended-upgrades holds a lock, which can take
# minutes. apt-get's own DPkg::Lock::Timeout covers neither "apt-get update" nor "dpkg --configure".
packages_retry_while_locked() {
    LOCK_WAIT_LOGGED=
    wait_for $APT_LOCK_SECONDS try_package_command "$@"
}

# try_package_command COMMAND…: returns 1 if another process holds a lock, and 2 if the command fails for another
# reason. needrestart is set to list services without restarting them.
try_package_command() {
    local old_line_count holder
    old_line_count=$(wc -l <"$APT_LOG")
    # LC_ALL=C, because the lock errors are matched in English.
    ! LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l "$@" >>"$APT_LOG" 2>&1 </dev/null || return 0
    holder=$(tail -n "+$((old_line_count + 1))" "$APT_LOG" | grep -m 1 -E "$APT_LOCK_PATTERN") || return 2
    [ -n "$LOCK_WAIT_LOGGED" ] || log "waiting up to $APT_LOCK_SECONDS s for a lock on the package database: $holder"
    LOCK_WAIT_LOGGED=yes
    sleep 1
    return 1
}

# add_pinned_versions FILE: copies package names from stdin, as NAME=VERSION for those that FILE pins. Without a
# version, apt would install the newest.
add_pinned_versions() {
    local package version
    while read -r package; do
        version=$(awk -v name="$package" '$1 == name { print $2 }' "$1" 2>/dev/null) || version=
        # Secrets are deployed before the new version pins arrive, and the repository may have dropped the old version.
        [ "$BUNDLE" = files ] || apt-cache madison "$package" | grep -qF " $version |" || version=
        echo "$package${version:+=$version}"
    done
}

# update_apt_lists: runs apt-get update, and returns 1 only if another process holds the lock. Other errors are only
# logged, because a removed repository (such as the backports of an old release) may not be needed.
update_apt_lists() {
    local update_status
    update_status=0
    packages_run_apt update || update_status=$?
    [ $update_status -ne 2 ] || log "apt-get update failed: $(grep -m 1 '^E: ' "$APT_LOG" || echo 'no error message')"
    [ $update_status -ne 1 ]
}

# install_packages: installs missing packages, including any that a power failure left half installed. If apt fails,
# prints its output and exits with 1.
install_packages() {
    local versions_file missing started
    ensure_ntp_client
    versions_file=$VERSIONS
    [ "$BUNDLE" != files ] || versions_file=$INCOMING/files$VERSIONS
    missing=$(list_missing_packages)
    [ -n "$missing" ] || return 0
    started=$(uptime_centiseconds)
    call_role_hook check_repositories
    : >"$APT_LOG"
    update_apt_lists || fail_with_package_log "install $(echo "$missing" | paste -s -d ' ')"
    # shellcheck disable=SC2046 # one word per package
    set -- $(echo "$missing" | add_pinned_versions "$versions_file")
    apt_without_daemon_starts install --allow-downgrades --no-install-recommends "$@" || fail_with_package_log "install $*"
    log "installed $* ($(seconds_since "$started") s)"
}

# try_install_package NAME: installs a package that the push can do without. Returns 1 if apt fails.
try_install_package() {
    : >"$APT_LOG"
    update_apt_lists && apt_without_daemon_starts install --no-install-recommends "$1" && log "installed $1"
}

# apt_without_daemon_starts ARGUMENT…: runs apt-get while packages are blocked from starting or restarting daemons.
apt_without_daemon_starts() {
    local succeeded
    packages_block_daemon_starts
    succeeded=yes
    { repair_broken_packages && originals_record_new_packages "$@" && packages_run_apt "$@"; } || succeeded=no
    packages_allow_daemon_starts
    [ $succeeded = yes ]
}

# repair_broken_packages: completes installations that a power failure interrupted. Returns 1 if another process
# holds the lock. dpkg does not configure a package flagged "reinstreq", and apt then aborts, so such packages are
# unpacked again. The next apt command reports any remaining problem.
repair_broken_packages() {
    local configure_status package download_dir
    configure_status=0
    packages_retry_while_locked dpkg --configure -a || configure_status=$?
    [ $configure_status -ne 1 ] || return 1
    dpkg-query -W -f='${db:Status-Eflag} ${binary:Package}\n' | sed -n 's/^reinstreq //p' >"$INCOMING/reinstall"
    [ -s "$INCOMING/reinstall" ] || return 0
    while read -r package; do
        download_dir=$INCOMING/again
        rm -rf "$download_dir"
        mkdir "$download_dir"
        # Prefer the installed version, but the repository may no longer have it.
        if (cd "$download_dir" && { packages_run_apt download "$package=$(package_version "$package")" || packages_run_apt download "$package"; }); then
            packages_retry_while_locked dpkg --force-confold --unpack "$download_dir"/*.deb || :
        fi
    done <"$INCOMING/reinstall"
    packages_retry_while_locked dpkg --configure -a || :
}

fail_with_package_log() {
    tail -n 12 "$APT_LOG" | sed 's/^/    /' >&2
    fail "cannot $1: fix apt on this server (apt-get update; apt-get $1), then run ${RETRY_COMMAND:-pulumi up} again$(
        network_has_name_server || echo "
This server has no name server. Set \`nameservers\` in the stack file."
    )"
}

package_version() { dpkg-query -W -f='${Version}' "$1"; }

# list_mismatched_packages FILE: prints the "NAME VERSION" lines of FILE that differ from the installed version.
list_mismatched_packages() {
    local package version
    [ ! -e "$1" ] || while read -r package version; do
        [ "$(package_version "$package")" = "$version" ] || echo "$package $version"
    done <"$1"
}

# download_pinned_packages FILE: downloads the versions pinned in FILE before any live file changes. Also downloads the installed
# versions for a rollback, if the repository still has them.
download_pinned_packages() {
    local package version old
    list_mismatched_packages "$1" >"$INCOMING/packages"
    [ -s "$INCOMING/packages" ] || return 0
    set --
    while read -r package version; do set -- "$@" "$package=$version"; done <"$INCOMING/packages"
    : >"$APT_LOG"
    if ! { update_apt_lists && packages_run_apt install --download-only --allow-downgrades --no-install-recommends "$@"; }; then
        fail_with_package_log "install $*"
    fi
    mkdir -p "$OLD_PACKAGES"
    while read -r package _; do
        old=$package=$(package_version "$package")
        (cd "$OLD_PACKAGES" && packages_run_apt download "$old") ||
            log "The repository no longer has $old, so the package cannot be rolled back if the new version fails."
    done <"$INCOMING/packages"
}

# plan_package_version_changes: writes to $INCOMING/packages the package versions to install: the pinned ones or, in a rollback, the
# previous versions. A secrets push ignores pins, because they may predate a security fix and be gone from the
# repository.
plan_package_version_changes() {
    local package version
    : >"$INCOMING/versions"
    if [ "$BUNDLE" = files ] && [ -z "$ROLLING_BACK" ] && [ -e $VERSIONS ]; then cp $VERSIONS "$INCOMING/versions"; fi
    [ ! -e "$REPLACED" ] || while read -r package version; do
        grep -q "^$package " "$INCOMING/versions" || echo "$package $version" >>"$INCOMING/versions"
    done <"$REPLACED"
    list_mismatched_packages "$INCOMING/versions" >"$INCOMING/packages"
}

has_package_version_changes() { [ -s "$INCOMING/packages" ]; }

# package_changed NAME: whether the current step changes the package's version.
package_changed() { grep -q "^$1 " "$INCOMING/packages"; }

# apply_package_version_changes: installs the versions chosen by plan_package_version_changes. The caller must restart the daemons.
apply_package_version_changes() {
    local package version
    while read -r package version; do install_package_version "$package" "$version"; done <"$INCOMING/packages"
}

install_package_version() {
    local old saved_deb
    old=$(package_version "$1")
    grep -qs "^$1 " "$REPLACED" || echo "$1 $old" >>"$REPLACED"
    saved_deb=$(find_saved_package "$1" "$2")
    : >"$APT_LOG"
    apt_without_daemon_starts install --allow-downgrades --no-install-recommends "${saved_deb:-$1=$2}" || fail_with_package_log "install $1=$2"
    systemctl daemon-reload # Debian's packages do this themselves, but a vendor's may not
    log "$1: $old replaced by $2"
}

# find_saved_package NAME VERSION: prints the path of the .deb file, if download_pinned_packages saved it.
find_saved_package() {
    local file
    find "$OLD_PACKAGES" -name "$1_*.deb" 2>/dev/null | while read -r file; do
        [ "$(dpkg-deb -f "$file" Version)" != "$2" ] || echo "$file"
    done
}
