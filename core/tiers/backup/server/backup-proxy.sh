#!/bin/sh
# Runs restic on a database server for a store or the shared storage. Sourced by backup.sh.
#
# These clients have no credentials for the repository, because they could then read or delete the databases' backups.
# They send restic's arguments over SSH instead, and their key forces `backup.sh proxy NAME`. A client can add, list and
# read its own backups, and remove those that have expired. The accepted requests are a protocol between releases.
set -eu

proxy_request_matches() { printf '%s\0' "$PROXY_REQUEST" | LC_ALL=C grep -qzxE -e "$1"; }

# proxy_serve_request NAME: no pattern admits a quote or a wildcard, so a request that matches can be split into words.
# shellcheck disable=SC2046,SC2086
proxy_serve_request() {
    local word='[A-Za-z0-9_-]+' snapshot='[0-9a-f]{8}' own_file="$1\\.[a-z]+"
    PROXY_REQUEST=${SSH_ORIGINAL_COMMAND-}
    if proxy_request_matches true; then
        repository_is_reachable 8 || fail "$(backup_destination): $REPOSITORY_ERROR"
    elif proxy_request_matches '(--no-lock )?cat config|unlock|prune'; then
        repository_exec_restic 600 $PROXY_REQUEST >/dev/null
    elif proxy_request_matches "--no-lock snapshots --json( --tag $word(=$word)?(,$word=$word)*)+"; then
        list_backup_snapshots_json 300 $(printf '%s\n' "${PROXY_REQUEST#*--json}" | sed "s/ --tag /&engine=$1,/g")
    elif proxy_request_matches "--no-lock (dump $snapshot /$own_file|stats --json $snapshot)"; then
        repository_exec_restic 0 $PROXY_REQUEST
    elif proxy_request_matches "backup --stdin --stdin-filename $own_file --host $CLUSTER --force --tag ha-cluster,why=(schedule|operator|restore),engine=$1,data=$word"; then
        proxy_save_snapshot $PROXY_REQUEST
    elif proxy_request_matches "forget --quiet --prune --tag ha-cluster,engine=$1,data=$word --group-by paths --keep-within [0-9]+d"; then
        repository_exec_restic 0 ${PROXY_REQUEST% *} "$(backup_setting KEEP_DAYS)d"
    else
        fail "The backup proxy on $(uname -n) refused the request: a server of $1 may use only the backups of $1."
    fi
}

# proxy_save_snapshot ARGUMENT… <dump: restic would also save a dump that a lost connection has cut short, so it is killed
# unless the dump ends with DUMP_TRAILER.
proxy_save_snapshot() {
    local restic_pid code=0
    PROXY_WORK=$(mktemp -d)
    trap 'rm -rf "$PROXY_WORK"' EXIT
    mkfifo "$PROXY_WORK/dump"
    repository_exec_restic 0 "$@" <"$PROXY_WORK/dump" >"$PROXY_WORK/restic" 2>&1 &
    restic_pid=$!
    exec 7>"$PROXY_WORK/dump"
    if perl -e '$| = 1; while (sysread STDIN, $block, 1 << 20) { print $block or exit 1; $end = substr $end . $block, -99 }
        exit($end !~ /\Q$ARGV[0]\E\n\z/)' -- "$DUMP_TRAILER" >&7; then
        exec 7>&-
    else
        kill $restic_pid 2>/dev/null || :
    fi
    wait $restic_pid || code=$?
    # The size of the new data would tell a client whether another backup has the same content.
    grep -vE '^(Added to the repo|Data Blobs)' "$PROXY_WORK/restic" || :
    return $code
}
