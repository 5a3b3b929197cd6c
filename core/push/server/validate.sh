#!/bin/sh
# Validates the new files with the server's own daemons before any live file changes. Sourced by push.sh.
#
# Validation uses a staging directory, the "view", with the new bundle and the live files of the other bundle. Paths
# inside these files are rewritten to point into the view, so that includes and certificates resolve to the new files.
set -eu

RELAY_RULES=/etc/ha-cluster/relay.nft

VIEW=$INCOMING/view

# build_staging_directory LIST TREE: stages the new files in TREE together with the installed files of the other file
# bundle (secrets or configuration).
build_staging_directory() {
    local path
    rm -rf "$VIEW" "$INCOMING/raw"
    mkdir -p "$INCOMING/raw"
    [ ! -e "$STATE/owned/$OTHER_BUNDLE" ] || while read -r path; do
        [ ! -e "$path" ] || (cd / && cp -L --parents ".$path" "$INCOMING/raw")
    done <"$STATE/owned/$OTHER_BUNDLE"
    cp -r "$2/." "$INCOMING/raw"
    (cd "$INCOMING/raw" && find . -type f | sed 's/^\.//') >"$INCOMING/view-paths"
    cp -r "$INCOMING/raw" "$VIEW"
    rewrite_paths_to_staging_dir
}

# rewrite_paths_to_staging_dir: redirects references to bundle files into the staging directory. Only whole paths match, not parts of
# longer ones. The certificate directory ("crt /etc/haproxy/certs"), which holds only secrets, is redirected too.
rewrite_paths_to_staging_dir() {
    find "$INCOMING/raw" -type f -exec awk -v raw="$INCOMING/raw" -v view="$VIEW" -v paths="$INCOMING/view-paths" '
        function is_path_character(character) { return character ~ /[A-Za-z0-9._\/-]/ }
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
                output = ""
                while (position = index($0, path)) {
                    output = output substr($0, 1, position - 1)
                    $0 = substr($0, position + length(path))
                    is_whole_path = !is_path_character(substr(output, length(output))) && !is_path_character(substr($0, 1, 1))
                    output = output (is_whole_path ? view : "") path
                }
                $0 = output $0
            }
            print >rewritten
        }
    ' {} +
}

# validate_has_staged_file PATH: whether the file exists in the staging directory.
validate_has_staged_file() { [ -e "$VIEW$1" ]; }

# validate_with_command NAME COMMAND…: refuses the push if COMMAND fails, and prints its output with the real paths restored.
validate_with_command() {
    local name="$1" exit_code
    shift
    exit_code=0
    "$@" >"$INCOMING/judgement" 2>&1 </dev/null || exit_code=$?
    [ $exit_code -eq 0 ] || validate_fail_with_output "$name rejected the new files (exit code $exit_code)"
}

# validate_without_warnings NAME COMMAND…: like validate_with_command, but also refuses the push if COMMAND prints a warning.
validate_without_warnings() {
    validate_with_command "$@"
    [ ! -s "$INCOMING/judgement" ] || validate_fail_with_output "$1 reported warnings for the new files"
}

validate_fail_with_output() {
    echo "$1:" >&2
    sed "/^\[NOTICE\]/d; s|$VIEW||g; s/^/    /" "$INCOMING/judgement" >&2
    exit 1
}

# "nft -c" takes the live ruleset into account, so rules that pass here will also load.
# The relay's rules refer to a network device that does not exist before the first push.
validate_nftables() {
    ! validate_has_staged_file /etc/nftables.conf || validate_with_command nft nft -c -f "$VIEW/etc/nftables.conf"
    if validate_has_staged_file "$RELAY_RULES" && [ -d /sys/class/net/ha-relay ]; then validate_with_command nft nft -c -f "$VIEW$RELAY_RULES"; fi
}

validate_interfaces() {
    local interface
    [ ! -e "$VIEW$ADDRESSES" ] || while read -r interface _; do
        [ -d "/sys/class/net/$interface" ] ||
            fail "this server has no interface $interface; it has: $(ls /sys/class/net). Set \`interfaces\` in the stack file."
    done <"$VIEW$ADDRESSES"
    if validate_has_staged_file /etc/network/interfaces && command -v ifquery >/dev/null; then
        validate_with_command ifquery ifquery -i "$VIEW/etc/network/interfaces" --list --all
    fi
}

# Checks the new systemd unit files. Only the exit code counts, because warnings may concern unrelated units.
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
    [ -z "$units" ] || SYSTEMD_UNIT_PATH="$VIEW/etc/systemd/system:" validate_with_command systemd-analyze \
        systemd-analyze verify --man=no --recursive-errors=no $units
}

# validate_bundle LIST TREE: stages the new files and runs all validators.
validate_bundle() {
    build_staging_directory "$1" "$2"
    validate_interfaces
    validate_boot_name_servers
    validate_nftables
    validate_ssh_login_config
    call_role_hook validate_config
    monitoring_validate_config
    validate_units
}
