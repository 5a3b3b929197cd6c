#!/bin/sh
# Moves a cluster that 0.3.0 or an earlier release deployed to mutual TLS between its members. New clusters start at the
# last stage. Only members at adjacent stages can communicate, so `ha-cluster patch` restarts each one once per stage:
#   none     the daemons run without certificates
#   offered  they can connect to members that use TLS, but still accept others
#   used     they accept only members with a certificate
#
# The engine defines:
#   ENGINE_legacy_tls_stage SETTINGS  prints the stage of a member that has the files of an earlier release
#   ENGINE_peer_tls_stage ADDRESS     prints a database's stage, "legacy" for an earlier release, or nothing if it is down
set -eu

PEER_TLS_STAGE_FILE=/var/lib/ha-cluster-peer-tls # outside STATE, because the status service reads it. Absent means "used"
DEFERRED_RESTART_FILE=$RUN/deferred-restart      # checksums of the versions of a file that need no restart by a push

# has_peer_tls_files SETTINGS: false for the files of an earlier release; see PEER_TLS_FILE in tls.ts.
has_peer_tls_files() { [ -e "${1%/*}/peer-tls" ]; }

# peer_tls_stage ENGINE SETTINGS
peer_tls_stage() { if has_peer_tls_files "$2"; then peer_tls_read_stage; else "$1_legacy_tls_stage" "$2"; fi; }

peer_tls_read_stage() { if [ -e $PEER_TLS_STAGE_FILE ]; then cat $PEER_TLS_STAGE_FILE; else echo used; fi; }

peer_tls_write_stage() {
    (umask 022 && echo "$1" >$PEER_TLS_STAGE_FILE.new)
    sync $PEER_TLS_STAGE_FILE.new
    mv $PEER_TLS_STAGE_FILE.new $PEER_TLS_STAGE_FILE
    sync ${PEER_TLS_STAGE_FILE%/*}
}

# peer_tls_list_stages ENGINE SETTINGS: prints the stage of each other database, or "down".
peer_tls_list_stages() {
    local peer
    for peer in $(setting "$2" NODES); do
        [ "$peer" = "$(setting "$2" NODE)" ] || "$1_peer_tls_stage" "$peer" | grep . || echo down
    done
}

# peer_tls_choose_first_stage ENGINE SETTINGS: runs before a push installs files. A server that is being upgraded stays at
# its stage, and a new one takes the highest stage in the cluster.
peer_tls_choose_first_stage() {
    local staged="$INCOMING/files$2" stages
    has_peer_tls_files "$staged" && ! is_managed_file "${2%/*}/peer-tls" || return 0
    if is_managed_file "$2"; then
        stages=$("$1_legacy_tls_stage" "$2")
    else
        stages=$(peer_tls_list_stages "$1" "$staged" | sed "s/legacy/$("$1_legacy_tls_stage" "$staged")/")
    fi
    # No database can ask the witness for its stage. It has no clients, so the push may restart it.
    [ "$ROLE" != witness ] || stages=$(echo "$stages" | sed s/none/offered/)
    case $stages in
    *used*) if echo "$stages" | grep -qxE 'none|offered'; then peer_tls_write_stage used; else rm -f $PEER_TLS_STAGE_FILE; fi ;;
    *offered*) peer_tls_write_stage offered ;;
    *none*) peer_tls_write_stage none ;;
    *) rm -f $PEER_TLS_STAGE_FILE ;;
    esac
}

# peer_tls_next_stage ENGINE SETTINGS: prints the next stage, if all databases can communicate with a member there.
peer_tls_next_stage() {
    has_peer_tls_files "$2" || return 0
    case $(peer_tls_read_stage) in
    none) peer_tls_list_stages "$@" | grep -vxE 'none|offered|used' >/dev/null || echo offered ;;
    offered) peer_tls_list_stages "$@" | grep -vxE 'offered|used' >/dev/null || echo used ;;
    esac
}

# peer_tls_advance ENGINE SETTINGS: the daemons must be stopped.
peer_tls_advance() {
    local stage
    stage=$(peer_tls_next_stage "$@")
    [ -n "$stage" ] || return 0
    peer_tls_write_stage "$stage"
    log "TLS between the databases: this server continues at the stage \"$stage\""
}

# peer_tls_required_restart ENGINE SETTINGS [ready]: see required_restart in roles.sh.
peer_tls_required_restart() {
    [ ! -e "$DEFERRED_RESTART_FILE" ] || echo 'load the configuration of this release'
    has_peer_tls_files "$2" || return 0
    [ -z "${3-}" ] || [ -n "$(peer_tls_next_stage "$1" "$2")" ] || return 0
    case $(peer_tls_read_stage) in
    none) echo 'offer TLS to the other database servers, and require it after a second restart' ;;
    offered) echo 'require TLS and a certificate from the other database servers' ;;
    esac
}

# peer_tls_defer_restart SETTINGS FILE: if this push upgrades from an earlier release, neither installing FILE nor rolling
# it back restarts the daemon. The daemon's next start removes DEFERRED_RESTART_FILE.
peer_tls_defer_restart() {
    has_peer_tls_files "$INCOMING/files$1" && ! is_managed_file "${1%/*}/peer-tls" && [ -e "$2" ] || return 0
    (umask 022 && mkdir -p "$RUN")
    { cksum <"$2" && cksum <"$INCOMING/files$2"; } >"$DEFERRED_RESTART_FILE"
}

peer_tls_is_restart_deferred() { [ -e "$1" ] && grep -qsxF "$(cksum <"$1")" "$DEFERRED_RESTART_FILE"; }
