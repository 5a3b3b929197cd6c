#!/bin/sh
# Reads and writes what a release records about its build. Sourced after app-user.sh.
set -eu

BUILD_STATUS_FILE=.ha-cluster-built # in a release: the Debian version that it was built for, or "unfinished"
BUILD_RECORD_FILE=.ha-cluster-build # in a release: "ID PLATFORM [NODE] VARIABLES", which peers exchange; IDs sort by age
# shellcheck disable=SC2034 # for file-times.sh and give-release.sh
FILE_TIME_RECORD=.ha-cluster-time # in a release: the time of its files, in seconds since 1970
NODE_VERSION_FILE=.ha-cluster-node # in a release: its Node.js version, or "system" for Debian's; see install-node.sh
LIBRARY_FOLDER=node_modules # often hundreds of MiB that rarely change, so peers copy it only when it differs
LIBRARY_DIGEST_FILE=.ha-cluster-libraries # in a release: the checksum of that folder after the build, or empty

# write_release_record RELEASE_DIR NAME MODE TEXT: replaces one of ha-cluster's own files in a release, even if it is a
# symlink. A manually installed release that belongs to the application gets no such files.
write_release_record() { is_app_writable "$1" || { rm -rf "${1:?}/$2" && echo "$4" | install -m "$3" /dev/stdin "$1/$2"; }; }

has_release_record() { ! is_app_writable "$1" && [ -f "$1/$2" ] && [ ! -L "$1/$2" ]; }

read_release_record() { ! has_release_record "$1" "$2" || cat "$1/$2"; }

# Prints the Debian version and the architecture, such as 13/amd64. A build runs only on the platform that made it.
# shellcheck source=/dev/null
read_build_platform() { (. /etc/os-release && echo "$VERSION_ID/$(dpkg --print-architecture)"); }

hash_build_variables() { cat "$APP_CUSTOM_ENV" "$APP_CUSTOM_SECRET_ENV" 2>/dev/null | sha256sum | cut -c 1-16; }

record_finished_build() {
    local platform node digest=''
    [ ! -d "$1/$LIBRARY_FOLDER" ] || digest=$(tar -c -C "$1" --sort=name --mtime=@0 $LIBRARY_FOLDER | sha256sum | cut -c 1-64)
    write_release_record "$1" $LIBRARY_DIGEST_FILE 0600 "$digest"
    platform=$(read_build_platform)
    write_release_record "$1" $BUILD_STATUS_FILE 0644 "${platform%/*}"
    node=$(read_release_record "$1" $NODE_VERSION_FILE | grep -m 1 -xE 'v[0-9.]+') || :
    write_release_record "$1" $BUILD_RECORD_FILE 0600 "$(date +%s.%N) $platform${node:+ $node} $(hash_build_variables)"
}

record_unfinished_build() { write_release_record "$1" $BUILD_STATUS_FILE 0644 unfinished; }

has_unfinished_release_build() { [ "$(read_release_record "$1" $BUILD_STATUS_FILE)" = unfinished ]; }

# read_build_record RELEASE_DIR: prints nothing if the release is not built. Older versions recorded only the status.
read_build_record() {
    local status
    status=$(read_release_record "$1" $BUILD_STATUS_FILE)
    case $status in '' | unfinished) return 0 ;; esac
    read_release_record "$1" $BUILD_RECORD_FILE | grep . || echo "0 $status/$(dpkg --print-architecture) unknown"
}

# is_build_for_this_platform RECORD
is_build_for_this_platform() { case $1 in *" $(read_build_platform) "*) ;; *) return 1 ;; esac }

# print_build_node_version RECORD
print_build_node_version() { echo "$1" | cut -d ' ' -f 3 | grep -xE 'v[0-9.]+' || echo system; }

# is_build_stale RECORD: whether the group's `environment` or `secrets` have changed since that build.
is_build_stale() { case ${1##* } in '' | unknown | "$(hash_build_variables)") return 1 ;; esac }
