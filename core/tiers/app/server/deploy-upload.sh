#!/bin/sh
# Receives the files of `ha-cluster deploy`, and turns them into a release. Sourced after deploy-account.sh.
#
# A client may change the uploaded files at any time, so only the deploy account ever opens them.
set -eu

UPLOAD_ROOT=/srv/app/.ha-cluster-upload
UPLOAD_DIR=$UPLOAD_ROOT/files # kept between deployments, so that rsync sends only the differences

# receive_upload RSYNC_COMMAND: rrsync checks the options and paths. The sandbox also stops writes through symlinks.
receive_upload() {
    install -d -m 0750 -g "$DEPLOY_USER" $UPLOAD_ROOT
    install -d -o "$DEPLOY_USER" -g "$DEPLOY_USER" $UPLOAD_DIR
    # The transfer of an interrupted deployment may still be running.
    systemctl stop ha-deploy-upload 2>/dev/null || :
    exec systemd-run -q --wait --collect --pipe --unit ha-deploy-upload -p User="$DEPLOY_USER" -p NoNewPrivileges=yes \
        -p ProtectSystem=strict -p ReadWritePaths=$UPLOAD_DIR -p ProtectHome=yes -p InaccessiblePaths=-/dev/shm \
        -p RestrictAddressFamilies=AF_UNIX -p RestrictSUIDSGID=yes -p CPUWeight=20 -p OOMScoreAdjust=500 \
        --setenv SSH_ORIGINAL_COMMAND="$1" rrsync -wo $UPLOAD_DIR
}

run_as_deploy_user() { setpriv --reuid="$DEPLOY_USER" --regid="$DEPLOY_USER" --clear-groups --no-new-privs "$@" 9>&-; }

# pack_upload OPTION…: prints the upload as a tar stream, without setuid bits and ha-cluster's marker files. Records a
# failure in a file, because a pipeline would hide it.
pack_upload() {
    run_as_deploy_user tar -c -C $UPLOAD_DIR --format=gnu --sort=name --owner=0 --group=0 --numeric-owner \
        --mode=u=rwX,go=rX,a-st --anchored --exclude='./.ha-cluster-*' "$@" . || : >$UPLOAD_ROOT/failed
}

# install_upload PREFIX: copies the upload to /srv/app/releases, and prints the release's name. The name is a hash of
# the files and the build settings, so a repeated deployment resumes the same release.
install_upload() {
    local name staging="$UPLOAD_ROOT/release" special_file
    rm -rf "$staging" $UPLOAD_ROOT/failed
    name=$1-$({ pack_upload --mtime=@0 && cat "$BUILD_SCRIPT" 2>/dev/null; } | sha256sum | cut -c 1-12)
    if [ ! -d "$APP_ROOT/releases/$name" ]; then
        RETRY_COMMAND='ha-cluster deploy' "$HERE/release-room.sh" "$name" 0 "$(run_as_deploy_user du -sk $UPLOAD_DIR | cut -f 1)" $UPLOAD_DIR
        mkdir "$staging"
        pack_upload | tar -x --touch -C "$staging"
        [ ! -e $UPLOAD_ROOT/failed ] || fail "cannot read the uploaded files. Run ha-cluster deploy again."
        special_file=$(find "$staging" ! -type f ! -type d ! -type l -printf %P -quit)
        [ -z "$special_file" ] || fail "$special_file is not a regular file, folder or symlink. Remove it from the release."
        sync -f "$staging"
        release_record_upload "$name"
        mv -T "$staging" "$APP_ROOT/releases/$name"
    fi
    echo "$name"
}
