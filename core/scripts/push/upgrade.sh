#!/bin/sh
# upgrade.sh ROLE VERSION: has this machine run the scripts beside this one, which were staged in DIRECTORY.new, instead of those in
# DIRECTORY: all at once, when they have shown that they work here, or not at all.
#
#   ROLE     load-balancer, database, witness, store or app-server
#   VERSION  of the scripts, see version
#
# keepalived, systemd and pushes find scripts by their paths, every second: there is no moment without them, nor with half of
# them. Whoever staged them holds the lock.
set -eu

NEW=$(cd "$(dirname "$0")" && pwd)
LIVE=${NEW%.new}
FORMER=$LIVE.former  # from the switch until the new ones have proved themselves
UNPROVED=.unproved   # in them, for as long
KEEPALIVED_CONFIG=${KEEPALIVED_CONFIG:-/etc/keepalived/keepalived.conf}
CHECK_SECONDS=2 # as keepalived gives a check, see SCRIPT_TIMERS
SERVES_SECONDS=30
TRIES=5 # what a check asks may change between two questions

refuse() {
    printf '%s\n' "scripts $VERSION: refused, nothing was touched: $*" >&2
    rm -rf "$NEW"
    exit 1
}

# version DIRECTORY: of the texts there and their names; the same as in render/scripts.ts.
version() { (cd "$1" && sha256sum -- *) | LC_ALL=C sort -k 2 | sha256sum | cut -c 1-12; }

# exchange A B: two directories. The working directory is that of the new scripts, whatever it is called by now.
exchange() { perl ./exchange.pl "$1" "$2" || exchange_each "$1" "$2"; }

# The same where the kernel or the file system can't: script by script. What is cut in between is whole with the next upgrade.
exchange_each() {
    local name
    (ls -A "$1" && ls -A "$2") | sort -u | while read -r name; do
        [ ! -e "$2/$name" ] || ln "$2/$name" "$1/.aside"
        if [ -e "$1/$name" ]; then mv -f "$1/$name" "$2/$name"; else rm -f "$2/$name"; fi
        [ ! -e "$1/.aside" ] || mv "$1/.aside" "$1/$name"
    done
}

# judge SCRIPT: whether it is one at all.
judge() {
    local first words
    read -r first <"$1"
    [ "$first" = '#!/bin/sh' ] || refuse "$1 does not begin with #!/bin/sh"
    words=$(sh -n "$1" 2>&1) || refuse "$1 is no shell script: $words"
}

judge_perl() {
    local words
    words=$(perl -c "$1" 2>&1) || refuse "$1 is no script of this machine's Perl: $words"
}

judge_python() {
    local words
    command -v python3 >/dev/null || refuse "this host has no python3, which $1 needs: apt-get install python3"
    words=$(python3 -c 'import ast, sys; ast.parse(sys.stdin.read())' <"$1" 2>&1) || refuse "$1 is no script of this machine's python3: $words"
}

# load SCRIPT: of one that is run, the beginning, in which it takes its other parts in and does nothing yet.
load() {
    local last part
    grep -q '^HERE=' "$1" || return 0
    last=$(grep -n '^\. "[$]HERE/' "$1" | tail -n 1 | cut -d : -f 1)
    { head -n "$last" "$1" && echo 'echo loaded'; } >.loading
    if [ "$(PS4='+ ' sh -x ./.loading 2>.words </dev/null)" != loaded ]; then
        part=$(sed -n 's|^+* \. .*/||p' .words | tail -n 1)
        refuse "${part:-$1} ends $1 before it has begun: $(grep -v '^+' .words || echo 'without a word')"
    fi
    rm .loading .words
}

# working DIRECTORY: prints which of the scripts there do what is asked of them all the time, by keepalived and load balancers.
working() {
    local check
    sed -n "s|.*$LIVE/\(check-[a-z]*\.sh\).*|\1|p" "$KEEPALIVED_CONFIG" 2>/dev/null | sort -u | while read -r check; do
        ! succeeds $CHECK_SECONDS "$1/$check" || echo "$check"
    done
    # What would be felt is tried where it is not: without the machine's networks and marks.
    if grep -qs "$LIVE/notify.sh" "$KEEPALIVED_CONFIG" && [ -d /run/ha-cluster ]; then
        ! succeeds $CHECK_SECONDS apart "$1/notify.sh" GROUP trial TRIED 0 || echo notify.sh
        ! succeeds $CHECK_SECONDS apart "$1/drop-vips.sh" || echo drop-vips.sh
    fi
    ! succeeds $SERVES_SECONDS "$1/patch.sh" "$ROLE" serves || echo patch.sh
}

succeeds() {
    local seconds="$1"
    shift
    if [ "$1" = apart ]; then
        shift
        set -- unshare -mn sh -ec '
            mount -t tmpfs none /run/ha-cluster
            mount -t tmpfs none /var/lib/ha-cluster
            mount --bind /bin/true /usr/bin/logger # who reads the journal takes what notify.sh says there for true
            exec "$@"
        ' sh "$@"
    fi
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin timeout -k 1 "$seconds" "$@" >/dev/null 2>&1 </dev/null 9>&-
}

# fails DIRECTORY FORMER: whether one does not work there that does in FORMER; WORSE then has its name, and WORKING all that do.
fails() {
    local before name
    for _ in $(seq $TRIES); do
        before=$(working "$2")
        WORKING=$(working "$1" | paste -s -d ' ' -)
        WORSE=
        for name in $before; do
            case " $WORKING " in *" $name "*) ;; *) WORSE="$WORSE $name" ;; esac
        done
        [ -n "$WORSE" ] || return 1
    done
}

[ $# -eq 2 ] || {
    echo 'usage: upgrade.sh load-balancer|database|witness|store|app-server VERSION' >&2
    exit 2
}
ROLE=$1 VERSION=$2

cd "$NEW"
[ "$(version .)" = "$VERSION" ] || refuse "they are $(version .): run up again"
windows=$(grep -l "$(printf '\r')" -- * | paste -s -d ' ' -) || windows=
[ -z "$windows" ] || refuse "lines end as on Windows (CRLF) in $windows: git config core.autocrlf input, and check it out anew"
for script in *.sh; do judge "$script"; done
for script in *.pl; do judge_perl "$script"; done
for script in *.py; do [ ! -e "$script" ] || judge_python "$script"; done
for script in *.sh; do load "$script"; done

# An upgrade was cut before it had proved itself.
if [ -e "$LIVE/$UNPROVED" ] && [ -d "$FORMER" ]; then exchange "$FORMER" "$LIVE"; fi
rm -rf "$FORMER"

sync -- *
if [ ! -d "$LIVE" ]; then
    mv -T "$NEW" "$LIVE"
    echo "scripts $VERSION: installed"
    exit 0
fi

if fails "$NEW" "$LIVE"; then
    refuse "on this machine$WORSE fails, and that of the scripts that run ($(version "$LIVE")) does not"
fi
: >"$UNPROVED"
mv -T "$NEW" "$FORMER"
exchange "$FORMER" "$LIVE"
former=$(version "$FORMER")
if fails "$LIVE" "$FORMER"; then
    exchange "$FORMER" "$LIVE"
    rm -rf "$FORMER"
    echo "scripts $VERSION:$WORSE failed once they were in their place; scripts $former are back" >&2
    exit 1
fi
rm "$LIVE/$UNPROVED"
rm -rf "$FORMER"
if [ "$former" = "$VERSION" ]; then what='they run already'; else what="in the place of $former"; fi
echo "scripts $VERSION: $what${WORKING:+; tried here: $WORKING}"
