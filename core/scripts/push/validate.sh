#!/bin/sh
# Lets the machine's own daemons judge the new files before anything live is touched. Sourced by push.sh.
#
# They judge a *view*: the live files of both bundles, the new ones over them, and in the texts every
# path of such a file rewritten to its place in the view, so that an include or a certificate means
# the new one.
set -eu

RELAY_RULES=/etc/ha-cluster/relay.nft

VIEW=$INCOMING/view

# build_view LIST TREE: for the bundle in LIST and TREE; the other one's files are the live ones.
build_view() {
    local path
    rm -rf "$VIEW" "$INCOMING/raw"
    mkdir -p "$INCOMING/raw"
    [ ! -e "$STATE/owned/$OTHER_BUNDLE" ] || while read -r path; do
        [ ! -e "$path" ] || (cd / && cp -L --parents ".$path" "$INCOMING/raw")
    done <"$STATE/owned/$OTHER_BUNDLE"
    cp -r "$2/." "$INCOMING/raw"
    (cd "$INCOMING/raw" && find . -type f | sed 's/^\.//') >"$INCOMING/view-paths"
    cp -r "$INCOMING/raw" "$VIEW"
    rewrite_paths
}

# rewrite_paths: a path counts only where it stands alone, not inside a longer one. A directory
# that holds nothing but secrets ("crt /etc/haproxy/certs") counts as well.
rewrite_paths() {
    find "$INCOMING/raw" -type f -exec awk -v raw="$INCOMING/raw" -v view="$VIEW" -v paths="$INCOMING/view-paths" '
        function inside(letter) { return letter ~ /[A-Za-z0-9._\/-]/ } # a path goes on with this letter
        BEGIN {
            while ((getline path < paths) > 0) known[path]
            known["/etc/haproxy/certs"]
        }
        FNR == 1 {
            if (rewritten) close(rewritten)
            rewritten = view substr(FILENAME, length(raw) + 1)
        }
        {
            for (path in known) {
                done = ""
                while (at = index($0, path)) {
                    done = done substr($0, 1, at - 1)
                    $0 = substr($0, at + length(path))
                    alone = !inside(substr(done, length(done))) && !inside(substr($0, 1, 1))
                    done = done (alone ? view : "") path
                }
                $0 = done $0
            }
            print >rewritten
        }
    ' {} +
}

# validate_in_view PATH: whether the view holds it.
validate_in_view() { [ -e "$VIEW$1" ]; }

# validate_by NAME COMMAND…: refuses when COMMAND fails. Its words name the real paths again.
validate_by() {
    local name="$1" answer
    shift
    answer=0
    "$@" >"$INCOMING/judgement" 2>&1 </dev/null || answer=$?
    [ $answer -eq 0 ] || validate_refuse "$name refuses the new files (exit code $answer)"
}

# validate_strictly_by NAME COMMAND…: refuses mere complaints as well.
validate_strictly_by() {
    validate_by "$@"
    [ ! -s "$INCOMING/judgement" ] || validate_refuse "$1 complains about the new files"
}

validate_refuse() {
    echo "$1:" >&2
    sed "/^\[NOTICE\]/d; s|$VIEW||g; s/^/    /" "$INCOMING/judgement" >&2
    exit 1
}

# "nft -c" also looks at the live ruleset: what it accepts here, it accepts a second later.
# The relay's rules name a device, which a first push has yet to make.
validate_nftables() {
    ! validate_in_view /etc/nftables.conf || validate_by nft nft -c -f "$VIEW/etc/nftables.conf"
    if validate_in_view "$RELAY_RULES" && [ -d /sys/class/net/ha-relay ]; then validate_by nft nft -c -f "$VIEW$RELAY_RULES"; fi
}

validate_interfaces() {
    local interface
    [ ! -e "$VIEW$ADDRESSES" ] || while read -r interface _; do
        [ -d "/sys/class/net/$interface" ] ||
            fail "this machine has no interface $interface; it has: $(ls /sys/class/net). Name its own in the stack file (interfaces)"
    done <"$VIEW$ADDRESSES"
    if validate_in_view /etc/network/interfaces && command -v ifquery >/dev/null; then
        validate_by ifquery ifquery -i "$VIEW/etc/network/interfaces" --list --all
    fi
}

# The exit code says whether the unit itself is sound; warnings about other units are left alone.
validate_units() {
    local units path unit
    units=
    while read -r path; do
        case $path in
        /etc/systemd/system/*.d/*) unit=${path%/*} && unit=${unit##*/} && units="$units ${unit%.d}" ;;
        /etc/systemd/system/*@.*) units="$units $(echo "${path##*/}" | sed 's/@\./@view./')" ;;
        /etc/systemd/system/*) units="$units ${path##*/}" ;;
        esac
    done <"$INCOMING/view-paths"
    # shellcheck disable=SC2086 # one word per unit
    [ -z "$units" ] || SYSTEMD_UNIT_PATH="$VIEW/etc/systemd/system:" validate_by systemd-analyze \
        systemd-analyze verify --man=no --recursive-errors=no $units
}

# validate LIST TREE
validate() {
    build_view "$1" "$2"
    validate_interfaces
    boot_validate_name_servers
    validate_nftables
    validate_logins
    call_role_hook validate
    validate_units
}
