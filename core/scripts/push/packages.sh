#!/bin/sh
# Installs what a role needs and the machine lacks, and the versions that the bundle names. Sourced by push.sh.
set -eu

VERSIONS=/etc/ha-cluster/packages # lines "NAME VERSION"; others stay as they are
SOURCES=/etc/apt/sources.list.d/ha-cluster.sources # a vendor's repository, where the role has one

POLICY=/usr/sbin/policy-rc.d
POLICY_MARK='# put here by ha-cluster while it installs packages'

missing_packages() {
    local needed installed package
    needed=$(call_role_hook packages && boot_network_packages)
    [ -n "$needed" ] || return 0
    # shellcheck disable=SC2086 # one word per package
    installed=$(dpkg-query -W -f='${Package} ${db:Status-Status}\n' $needed 2>/dev/null) || : # some are unknown
    printf '%s\n' "$needed" | while read -r package; do
        printf '%s\n' "$installed" | grep -qxF "$package installed" || echo "$package"
    done
}

# A daemon must not start with the package's own configuration: haproxy would serve an empty page,
# a database would found a cluster of its own. Debian asks policy-rc.d; one that is already there is
# somebody else's decision and stays.
packages_forbid_starts() {
    [ ! -e $POLICY ] || return 0
    printf '#!/bin/sh\n%s\nexit 101\n' "$POLICY_MARK" >$POLICY
    chmod 0755 $POLICY
}

# packages_forbid_own_starts: the same for the daemons of this role alone; all others restart when they are updated. nftables is no
# daemon: to restart it takes the relay's rules away.
packages_forbid_own_starts() {
    [ ! -e $POLICY ] || return 0
    cat >$POLICY <<POLICY_END
#!/bin/sh
$POLICY_MARK
for word; do
    case \${word%.service} in $(call_role_hook daemons | paste -s -d '|') | nftables) exit 101 ;; esac
done
exit 0
POLICY_END
    chmod 0755 $POLICY
}

# Also removes ours when a push was killed while it installed.
packages_allow_starts() {
    if [ -f $POLICY ] && grep -qxF "$POLICY_MARK" $POLICY; then rm -f $POLICY; fi
}

APT_WORDS=$STATE/apt.log
LOCK_HELD='Could not get lock|locked by another process' # apt's words, and dpkg's
LOCK_SECONDS=240

# packages_apt WORDS…
packages_apt() {
    if [ -e "$INCOMING/files$SOURCES" ] && [ -z "$WAY_BACK" ]; then
        # Packages come before the bundle's files are in their places.
        mkdir -p "$INCOMING/sources"
        cp -rL "${SOURCES%/*}/." "$INCOMING/sources"
        cp "$INCOMING/files$SOURCES" "$INCOMING/sources"
        set -- -o "Dir::Etc::sourceparts=$INCOMING/sources" "$@"
    fi
    packages_patiently apt-get -q -y -o Dpkg::Options::=--force-confold "$@"
}

# package_sources_answer: whether the repository that the bundle names is there, and signed by its key.
package_sources_answer() {
    [ -e "$INCOMING/files$SOURCES" ] || return 0
    : >"$APT_WORDS"
    packages_apt -o "Dir::Etc::sourceparts=$INCOMING/files${SOURCES%/*}" -o Dir::Etc::sourcelist=/dev/null -o APT::Get::List-Cleanup=0 \
        -o APT::Update::Error-Mode=any update
}

# packages_patiently COMMAND…: while cloud-init or unattended-upgrades hold a lock, for minutes at times. apt-get's own
# DPkg::Lock::Timeout does not help "apt-get update", nor "dpkg --configure".
packages_patiently() {
    WAITING=
    wait_for $LOCK_SECONDS unless_locked "$@"
}

# unless_locked COMMAND…: 1 when somebody else holds a lock, 2 when the command fails for another reason. needrestart only lists.
unless_locked() {
    local known holder
    known=$(wc -l <"$APT_WORDS")
    # LC_ALL: the words are looked for in English.
    ! LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=l "$@" >>"$APT_WORDS" 2>&1 </dev/null || return 0
    holder=$(tail -n "+$((known + 1))" "$APT_WORDS" | grep -m 1 -E "$LOCK_HELD") || return 2
    [ -n "$WAITING" ] || log "waiting up to $LOCK_SECONDS s for a lock: $holder"
    WAITING=yes
    sleep 1
    return 1
}

# with_versions FILE: of its input, package names, those that FILE gives a version as NAME=VERSION. Apt would take its newest.
with_versions() {
    local package version
    while read -r package; do
        version=$(awk -v name="$package" '$1 == name { print $2 }' "$1" 2>/dev/null) || version=
        # The archive may have dropped it since; files that name another come only after these secrets.
        [ "$BUNDLE" = files ] || apt-cache madison "$package" | grep -qF " $version |" || version=
        echo "$package${version:+=$version}"
    done
}

# update_lists: one archive that is gone, as backports are when a release grows old, is in nobody's way who needs nothing of it. 1 when
# somebody else holds the lock.
update_lists() {
    local updated
    updated=0
    packages_apt update || updated=$?
    [ $updated -ne 2 ] || log "apt-get update failed: $(grep -m 1 '^E: ' "$APT_WORDS" || echo 'without a word')"
    [ $updated -ne 1 ]
}

# install_packages: 1 when apt fails; the words are apt's. A package that a power cut left half installed is missing too.
install_packages() {
    local asked missing started
    asked=$VERSIONS
    [ "$BUNDLE" != files ] || asked=$INCOMING/files$VERSIONS
    missing=$(missing_packages)
    [ -n "$missing" ] || return 0
    started=$(uptime_centiseconds)
    call_role_hook check_repositories
    : >"$APT_WORDS"
    update_lists || packages_fail "install $(echo "$missing" | paste -s -d ' ')"
    # shellcheck disable=SC2046 # one word per package
    set -- $(echo "$missing" | with_versions "$asked")
    without_starts install --allow-downgrades --no-install-recommends "$@" || packages_fail "install $*"
    log "installed $* ($(seconds_since "$started") s)"
}

# without_starts WORDS…: apt, while no package starts or restarts its daemon.
without_starts() {
    local went_well
    packages_forbid_starts
    went_well=yes
    { make_packages_whole && originals_note_coming "$@" && packages_apt "$@"; } || went_well=no
    packages_allow_starts
    [ $went_well = yes ]
}

# make_packages_whole: what a power cut left half-way; 1 when somebody else holds the lock. A package that dpkg wants to be reinstalled
# (reinstreq) it doesn't configure, and apt gives up on that: unpacked anew it is like any other. What is still wrong then, apt says.
make_packages_whole() {
    local configured package again
    configured=0
    packages_patiently dpkg --configure -a || configured=$?
    [ $configured -ne 1 ] || return 1
    dpkg-query -W -f='${db:Status-Eflag} ${binary:Package}\n' | sed -n 's/^reinstreq //p' >"$INCOMING/reinstall"
    [ -s "$INCOMING/reinstall" ] || return 0
    while read -r package; do
        again=$INCOMING/again
        rm -rf "$again"
        mkdir "$again"
        # The version that it had, which may be gone from the archive.
        if (cd "$again" && { packages_apt download "$package=$(package_version "$package")" || packages_apt download "$package"; }); then
            packages_patiently dpkg --force-confold --unpack "$again"/*.deb || :
        fi
    done <"$INCOMING/reinstall"
    packages_patiently dpkg --configure -a || :
}

packages_fail() {
    tail -n 12 "$APT_WORDS" | sed 's/^/    /' >&2
    fail "cannot $1: mend apt on this machine (apt-get update; apt-get $1), then ${AGAIN:-push again}$(
        network_knows_name_server || echo "
This machine has no name server: \`nameservers\` in the stack file gives it some"
    )"
}

package_version() { dpkg-query -W -f='${Version}' "$1"; }

# packages_of_other_versions FILE: the lines "NAME VERSION" in it that are not what is installed.
packages_of_other_versions() {
    local package version
    [ ! -e "$1" ] || while read -r package version; do
        [ "$(package_version "$package")" = "$version" ] || echo "$package $version"
    done <"$1"
}

# fetch_packages FILE: what the lines in it need comes to this machine before anything live is touched, and, as far as the
# archive still has it, what they replace.
fetch_packages() {
    local package version old
    packages_of_other_versions "$1" >"$INCOMING/packages"
    [ -s "$INCOMING/packages" ] || return 0
    set --
    while read -r package version; do set -- "$@" "$package=$version"; done <"$INCOMING/packages"
    : >"$APT_WORDS"
    if ! { update_lists && packages_apt install --download-only --allow-downgrades --no-install-recommends "$@"; }; then
        packages_fail "install $*"
    fi
    mkdir -p "$OLD_PACKAGES"
    while read -r package _; do
        old=$package=$(package_version "$package")
        (cd "$OLD_PACKAGES" && packages_apt download "$old") ||
            log "the archive has $old no more: should the other version fail, there is no way back to it"
    done <"$INCOMING/packages"
}

# list_packages: what is not as this bundle says or, when a push is taken back, as it was before. Secrets say nothing of
# versions: what the last files bundle said may be older than a security fix, and gone from the archive.
list_packages() {
    local package version
    : >"$INCOMING/versions"
    if [ "$BUNDLE" = files ] && [ -z "$WAY_BACK" ] && [ -e $VERSIONS ]; then cp $VERSIONS "$INCOMING/versions"; fi
    [ ! -e "$REPLACED" ] || while read -r package version; do
        grep -q "^$package " "$INCOMING/versions" || echo "$package $version" >>"$INCOMING/versions"
    done <"$REPLACED"
    packages_of_other_versions "$INCOMING/versions" >"$INCOMING/packages"
}

packages_differ() { [ -s "$INCOMING/packages" ]; }

# package_changed NAME: by this step.
package_changed() { grep -q "^$1 " "$INCOMING/packages"; }

# change_packages: their daemons go on as they are, and are for the caller to restart.
change_packages() {
    local package version
    while read -r package version; do change_package "$package" "$version"; done <"$INCOMING/packages"
}

change_package() {
    local old kept
    old=$(package_version "$1")
    grep -qs "^$1 " "$REPLACED" || echo "$1 $old" >>"$REPLACED"
    kept=$(kept_package "$1" "$2")
    : >"$APT_WORDS"
    without_starts install --allow-downgrades --no-install-recommends "${kept:-$1=$2}" || packages_fail "install $1=$2"
    systemctl daemon-reload # Debian's own packages see to that; a vendor's may not
    log "$1: $old replaced by $2"
}

# kept_package NAME VERSION: its file, if fetch_packages kept it.
kept_package() {
    local file
    find "$OLD_PACKAGES" -name "$1_*.deb" 2>/dev/null | while read -r file; do
        [ "$(dpkg-deb -f "$file" Version)" != "$2" ] || echo "$file"
    done
}
