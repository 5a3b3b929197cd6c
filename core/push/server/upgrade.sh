#!/bin/sh
# upgrade.sh ROLE VERSION: replaces the server's scripts in DIRECTORY with those staged in DIRECTORY.new, where this
# script runs. The new scripts are tested on the server first, and either all of them are installed or none.
#
#   ROLE     load-balancer, database, witness, store or app-server
#   VERSION  the expected checksum of the new scripts; see compute_scripts_checksum
#
# keepalived, systemd and pushes call the scripts by path every second, so the directory must never be missing or
# incomplete. The caller holds the server lock.
set -eu

NEW_DIR=$(cd "$(dirname "$0")" && pwd)
LIVE_DIR=${NEW_DIR%.new}
PREVIOUS_DIR=$LIVE_DIR.former # holds the previous scripts until the new ones pass their checks
UNVERIFIED_MARKER=.unproved # a file in the new scripts' directory, deleted once they pass their checks
KEEPALIVED_CONFIG=${KEEPALIVED_CONFIG:-/etc/keepalived/keepalived.conf}
CHECK_TIMEOUT_SECONDS=2 # the same timeout that keepalived uses for a check; see SCRIPT_TIMERS
HEALTH_CHECK_SECONDS=30
CHECK_ATTEMPTS=5 # the server's health can change between checking the old scripts and the new ones

refuse_upgrade() {
    printf '%s\n' "scripts $VERSION: refused, nothing was touched: $*" >&2
    rm -rf "$NEW_DIR"
    exit 1
}

# compute_scripts_checksum DIRECTORY: prints a checksum of the file names and contents. Must match render/scripts.ts.
compute_scripts_checksum() { (cd "$1" && sha256sum -- *) | LC_ALL=C sort -k 2 | sha256sum | cut -c 1-12; }

# swap_directories A B: swaps atomically if possible. The working directory follows the new scripts through renames.
swap_directories() { perl ./exchange.pl "$1" "$2" || swap_file_by_file "$1" "$2"; }

# Fallback for kernels and file systems without an atomic swap. The next script upgrade repairs an interrupted swap.
swap_file_by_file() {
    local name
    (ls -A "$1" && ls -A "$2") | sort -u | while read -r name; do
        [ ! -e "$2/$name" ] || ln "$2/$name" "$1/.aside"
        if [ -e "$1/$name" ]; then mv -f "$1/$name" "$2/$name"; else rm -f "$2/$name"; fi
        [ ! -e "$1/.aside" ] || mv "$1/.aside" "$1/$name"
    done
}

# check_shell_syntax SCRIPT: refuses the upgrade unless the file is a valid /bin/sh script.
check_shell_syntax() {
    local first_line errors
    read -r first_line <"$1"
    [ "$first_line" = '#!/bin/sh' ] || refuse_upgrade "$1 does not begin with #!/bin/sh"
    errors=$(sh -n "$1" 2>&1) || refuse_upgrade "$1 is not a valid shell script: $errors"
}

check_perl_syntax() {
    local errors
    errors=$(perl -c "$1" 2>&1) || refuse_upgrade "$1 does not compile with this server's Perl: $errors"
}

check_python_syntax() {
    local errors
    command -v python3 >/dev/null || refuse_upgrade "this host has no python3, which $1 needs: apt-get install python3"
    errors=$(python3 -c 'import ast, sys; ast.parse(sys.stdin.read())' <"$1" 2>&1) || refuse_upgrade "$1 does not compile with this server's python3: $errors"
}

# check_script_loads SCRIPT: runs an executable script up to its last `.` line, which only sources its libraries.
check_script_loads() {
    local last_source_line library
    grep -q '^HERE=' "$1" || return 0
    last_source_line=$(grep -n '^\. "[$]HERE/' "$1" | tail -n 1 | cut -d : -f 1)
    [ -n "$last_source_line" ] || return 0
    { head -n "$last_source_line" "$1" && echo 'echo loaded'; } >.loading
    if [ "$(PS4='+ ' sh -x ./.loading 2>.words </dev/null)" != loaded ]; then
        library=$(sed -n 's|^+* \. .*/||p' .words | tail -n 1)
        refuse_upgrade "${library:-$1} exits while $1 is loading: $(grep -v '^+' .words || echo 'no error message')"
    fi
    rm .loading .words
}

# list_passing_scripts DIRECTORY: runs the scripts that keepalived and health checks rely on; prints those that pass.
list_passing_scripts() {
    local check
    sed -n "s|.*$LIVE_DIR/\(check-[a-z]*\.sh\).*|\1|p" "$KEEPALIVED_CONFIG" 2>/dev/null | sort -u | while read -r check; do
        ! succeeds_within $CHECK_TIMEOUT_SECONDS "$1/$check" || echo "$check"
    done
    # Scripts with side effects run in separate namespaces, without the server's network and marker files.
    if grep -qs "$LIVE_DIR/notify.sh" "$KEEPALIVED_CONFIG" && [ -d /run/ha-cluster ]; then
        ! succeeds_within $CHECK_TIMEOUT_SECONDS isolated "$1/notify.sh" GROUP trial TRIED 0 || echo notify.sh
        ! succeeds_within $CHECK_TIMEOUT_SECONDS isolated "$1/drop-vips.sh" || echo drop-vips.sh
    fi
    ! succeeds_within $HEALTH_CHECK_SECONDS "$1/patch.sh" "$ROLE" serves || echo patch.sh
}

succeeds_within() {
    local seconds="$1"
    shift
    if [ "$1" = isolated ]; then
        shift
        set -- unshare -mn sh -ec '
            mount -t tmpfs none /run/ha-cluster
            mount -t tmpfs none /var/lib/ha-cluster
            mount --bind /bin/true /usr/bin/logger # keep the fake state change of notify.sh out of the journal
            exec "$@"
        ' sh "$@"
    fi
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin timeout -k 1 "$seconds" "$@" >/dev/null 2>&1 </dev/null 9>&-
}

# has_newly_failing_scripts NEW OLD: whether a script fails in the directory NEW but passes in OLD. Sets REGRESSED_SCRIPTS to
# the names of such scripts, and PASSING_SCRIPTS to the scripts that pass in NEW.
has_newly_failing_scripts() {
    local before name
    for _ in $(seq $CHECK_ATTEMPTS); do
        before=$(list_passing_scripts "$2")
        PASSING_SCRIPTS=$(list_passing_scripts "$1" | paste -s -d ' ' -)
        REGRESSED_SCRIPTS=
        for name in $before; do
            case " $PASSING_SCRIPTS " in *" $name "*) ;; *) REGRESSED_SCRIPTS="$REGRESSED_SCRIPTS $name" ;; esac
        done
        [ -n "$REGRESSED_SCRIPTS" ] || return 1
    done
}

# A push installs the packages that the scripts need, but it comes after them, and only if a file has changed.
install_script_packages() (
    [ -e /etc/ha-cluster/app.env ] && ! command -v curl >/dev/null || exit 0
    # shellcheck disable=SC2034 # for roles.sh
    HERE=$NEW_DIR ROLLING_BACK=
    # shellcheck source=/dev/null
    . ./common.sh && . ./roles.sh && try_install_package curl
)

[ $# -eq 2 ] || {
    echo 'usage: upgrade.sh load-balancer|database|witness|store|app-server VERSION' >&2
    exit 2
}
ROLE=$1 VERSION=$2

cd "$NEW_DIR"
[ "$(compute_scripts_checksum .)" = "$VERSION" ] || refuse_upgrade "the uploaded scripts have a different checksum, $(compute_scripts_checksum .). Run pulumi up again."
crlf_files=$(grep -l "$(printf '\r')" -- * | paste -s -d ' ' -) || crlf_files=
[ -z "$crlf_files" ] || refuse_upgrade "Windows line endings (CRLF) in $crlf_files. Run git config core.autocrlf input, and check the files out again."
for script in *.sh; do check_shell_syntax "$script"; done
for script in *.pl; do check_perl_syntax "$script"; done
for script in *.py; do [ ! -e "$script" ] || check_python_syntax "$script"; done
for script in *.sh; do check_script_loads "$script"; done

# Roll back an earlier upgrade that was interrupted before its scripts passed their checks.
if [ -e "$LIVE_DIR/$UNVERIFIED_MARKER" ] && [ -d "$PREVIOUS_DIR" ]; then swap_directories "$PREVIOUS_DIR" "$LIVE_DIR"; fi
rm -rf "$PREVIOUS_DIR"

sync -- *
if [ ! -d "$LIVE_DIR" ]; then
    mv -T "$NEW_DIR" "$LIVE_DIR"
    echo "scripts $VERSION: installed"
    exit 0
fi

install_script_packages || refuse_upgrade "the new scripts need curl, which apt cannot install; see /var/lib/ha-cluster/apt.log. Install curl, then run pulumi up again."
if has_newly_failing_scripts "$NEW_DIR" "$LIVE_DIR"; then
    refuse_upgrade "the new$REGRESSED_SCRIPTS fails on this server, but the installed version ($(compute_scripts_checksum "$LIVE_DIR")) passes"
fi
: >"$UNVERIFIED_MARKER"
mv -T "$NEW_DIR" "$PREVIOUS_DIR"
swap_directories "$PREVIOUS_DIR" "$LIVE_DIR"
previous_version=$(compute_scripts_checksum "$PREVIOUS_DIR")
if has_newly_failing_scripts "$LIVE_DIR" "$PREVIOUS_DIR"; then
    swap_directories "$PREVIOUS_DIR" "$LIVE_DIR"
    rm -rf "$PREVIOUS_DIR"
    echo "scripts $VERSION:$REGRESSED_SCRIPTS failed after installation; rolled back to scripts $previous_version" >&2
    exit 1
fi
rm "$LIVE_DIR/$UNVERIFIED_MARKER"
rm -rf "$PREVIOUS_DIR"
if [ "$previous_version" = "$VERSION" ]; then outcome='already up to date'; else outcome="replaced version $previous_version"; fi
echo "scripts $VERSION: $outcome${PASSING_SCRIPTS:+; checks passed: $PASSING_SCRIPTS}"
