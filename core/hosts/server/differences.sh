#!/bin/sh
# Prints a human-readable diff between a host's existing files and the files of a push. Read-only.
# Sourced by push.sh. Preflight also sends it over SSH before any script is installed, so it must not source anything.
set -eu

# Uses the C locale: in UTF-8, "." does not match an invalid byte, so the rest of a password would be printed.
hide_passwords() {
    LC_ALL=C sed -E 's/((auth_pass|password|stats[[:space:]]+auth)[[:space:]=:"]+|authorization).*/\1***/I'
}

# print_file_difference PATH <TEXT: prints a unified diff from the file at PATH, which may be missing, to TEXT.
print_file_difference() {
    local existing label diff_text
    existing=$1 label="$1 (existing)"
    if [ ! -e "$1" ]; then existing=/dev/null label=/dev/null; fi
    diff_text=$(diff -u --label "$label" --label "$1" "$existing" -) || [ $? -eq 1 ] || return 1
    if [ -n "$diff_text" ]; then printf '%s\n' "$diff_text" | hide_passwords; fi
}

# print_permission_changes PATH MODE: prints how a push would change the type, mode or owner of an existing file.
print_permission_changes() {
    local permissions
    if [ -L "$1" ]; then
        echo "$1 (existing): a link to $(readlink "$1"), becomes a file"
    elif [ -e "$1" ]; then
        permissions=$(stat -c '%a %U:%G' "$1")
        if [ "$permissions" != "${2#0} root:root" ]; then echo "$1 (existing): $permissions, becomes ${2#0} root:root"; fi
    fi
}

# print_whether_secret_exists PATH: prints whether a secret file already exists, but never its content.
print_whether_secret_exists() {
    if [ -e "$1" ]; then echo "$1 (secret): replaces the existing file"; else echo "$1 (secret): new"; fi
}
