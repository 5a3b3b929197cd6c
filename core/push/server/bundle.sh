#!/bin/sh
# Parses a bundle: a plain-text archive of files with their modes and owners. Sourced by push.sh.
#
#     ==> /etc/haproxy/haproxy.cfg 0644 root:root
#     …lines of the file…
#     ==> /srv/app/releases/sample/wsgi.py 0644 root:root NAME
#     ==> end
#
# Content that is identical on all servers is uploaded with the scripts. NAME refers to such a file in this directory.
set -eu

# list_bundle_files BUNDLE: prints "MODE OWNER:GROUP PATH" for each file, or reports a format error with its line number.
# The end marker detects a truncated upload, because half of a haproxy.cfg can still be valid.
list_bundle_files() {
    awk '
        function refuse(reason) { print "line " NR ": " reason >"/dev/stderr"; refused = 1; exit 1 }
        ended { refuse("text after the line \"==> end\"") }
        $0 == "==> end" { ended = 1; next }
        /^==> / {
            if (NF != 4 && NF != 5) refuse("expected \"==> PATH MODE OWNER:GROUP\", optionally followed by a NAME")
            if ($2 !~ /^\/(etc|srv)\/[A-Za-z0-9._@\/+-]*[A-Za-z0-9._@+-]$/ || $2 ~ /\/\.?\.?\//  || $2 ~ /\/\.\.?$/)
                refuse("bad path " $2 ": expected an absolute path under /etc or /srv, without . and ..")
            if ($3 !~ /^0[0-7][0-7][0-7]$/) refuse("bad mode " $3 ": expected four octal digits")
            if ($4 !~ /^[a-z_][a-z0-9_-]*:[a-z_][a-z0-9_-]*$/) refuse("bad owner " $4 ": expected USER:GROUP")
            if ($5 ~ /^\.|\//) refuse("bad name " $5 ": expected the name of a file in the scripts directory")
            if ($2 in seen) refuse($2 " is listed twice")
            seen[$2]
            print $3, $4, $2
            next
        }
        NR == 1 { refuse("the first line must be \"==> PATH MODE OWNER:GROUP\"") }
        END {
            if (refused) exit 1
            if (!ended) {
                print "the line \"==> end\" is missing: the upload was truncated. Run pulumi up again." >"/dev/stderr"
                exit 1
            }
        }
    ' "$1"
}

# unpack_bundle BUNDLE LIST TREE: extracts the files into the directory TREE, readable only by root at this stage.
unpack_bundle() {
    local path name
    awk -v tree="$3" '{ sub(/\/[^\/]*$/, "", $3); print tree $3 }' "$2" | sort -u | xargs mkdir -p "$3"
    while read -r _ _ path; do : >"$3$path"; done <"$2"
    awk -v tree="$3" '
        $0 == "==> end" { exit }
        /^==> / { if (file) close(file); file = tree $2; next }
        { print >>file }
    ' "$1"
    awk '/^==> / && NF == 5 { print $5, $2 }' "$1" >"$INCOMING/named"
    while read -r name path; do
        [ -f "$HERE/$name" ] || fail "Cannot create $path: $name was not uploaded with the scripts. Run pulumi up again."
        cat "$HERE/$name" >"$3$path"
    done <"$INCOMING/named"
}

# set_bundle_permissions LIST TREE: sets the modes and owners of the extracted files. Call it after installing
# packages, because a package may create the owner's account.
set_bundle_permissions() {
    local mode owner paths
    cut -d ' ' -f 1,2 "$1" | sort -u >"$INCOMING/dresses"
    while read -r mode owner; do
        paths=$(awk -v mode="$mode" -v owner="$owner" -v tree="$2" '$1 == mode && $2 == owner { print tree $3 }' "$1")
        # shellcheck disable=SC2086 # one word per path
        chown "$owner" $paths || fail "The owner $owner does not exist on this server. It is needed for $(echo $paths | sed "s|$2||g")"
        # shellcheck disable=SC2086
        chmod "$mode" $paths
    done <"$INCOMING/dresses"
}
