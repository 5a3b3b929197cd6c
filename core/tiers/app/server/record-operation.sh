#!/bin/sh
# Records deployments and commands for `ha-cluster history`. Sourced by deploy-session.sh and exec-over-ssh.sh.
set -eu

# Each line is "TIME ID EVENT WHO COMMAND DETAILS". Only operations that hold the operation lock have an ID.
OPERATION_HISTORY=$STATE/operations
MAX_HISTORY_BYTES=262144

# record_operation EVENT WHO COMMAND DETAILS: DETAILS is untrusted. Write errors (a full disk) are ignored.
record_operation() {
    [ -z "$(find "$OPERATION_HISTORY" -size +${MAX_HISTORY_BYTES}c 2>/dev/null)" ] || mv "$OPERATION_HISTORY" "$OPERATION_HISTORY.1" || :
    printf '%s - %.200s\n' "$(date -u +%FT%TZ)" "$(printf %s "$*" | tr -c ' -~' '?')" >>"$OPERATION_HISTORY" || :
}
