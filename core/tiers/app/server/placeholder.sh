#!/bin/sh
# Until a group with deploy keys gets its first release, a placeholder runs instead of its application, workers and
# jobs. The sample application would lack the group's entry point and health endpoint. Sourced by role-app-server.sh.
set -eu

PLACEHOLDER_DROP_IN=/etc/systemd/system/app.service.d/placeholder.conf
# systemd applies these to every unit with the prefix.
PLACEHOLDER_WORKER_DROP_IN=/etc/systemd/system/app-worker-.service.d/placeholder-worker.conf
PLACEHOLDER_JOB_DROP_IN=/etc/systemd/system/app-job-.service.d/placeholder-job.conf

# It also stands in for a runtime that has no sample application.
is_placeholder_needed() {
    [ "$(readlink "$CURRENT_LINK")" = "$SAMPLE_RELEASE" ] && { [ -e "$DEPLOY_KEYS_FILE" ] || [ -e "$CURRENT_LINK/placeholder" ]; }
}

# The checksum restarts the placeholder when the health checks change.
render_placeholder_drop_in() {
    cat <<END
# Health checks: $(cksum <"$APP_HEALTH_CHECKS")
[Service]
Type=simple
ExecStart=
ExecStart=$HERE/placeholder.pl
ExecReload=
StandardInput=file:$APP_HEALTH_CHECKS
END
}

# Installs or removes the placeholder to suit the linked release. Sets RELEASE_SWITCHED if the services must restart.
update_placeholder() {
    if is_placeholder_needed; then
        ! render_placeholder_drop_in | cmp -s - $PLACEHOLDER_DROP_IN || return 0
        printf '[Service]\nExecStart=\nExecStart=/bin/sleep infinity\n' | install -D -m 0644 /dev/stdin $PLACEHOLDER_WORKER_DROP_IN
        printf '[Service]\nExecStart=\nExecStart=/bin/true\n' | install -D -m 0644 /dev/stdin $PLACEHOLDER_JOB_DROP_IN
        render_placeholder_drop_in | install -D -m 0644 /dev/stdin $PLACEHOLDER_DROP_IN
        log "release: a placeholder page is served until the first ha-cluster deploy"
    else
        [ -e $PLACEHOLDER_DROP_IN ] || return 0
        rm -f $PLACEHOLDER_WORKER_DROP_IN $PLACEHOLDER_JOB_DROP_IN $PLACEHOLDER_DROP_IN
    fi
    systemctl daemon-reload
    # shellcheck disable=SC2034 # for role-app-server.sh
    RELEASE_SWITCHED=yes
}
