#!/bin/sh
# Runs the two steps of a build. Installing `dependencies` runs other people's scripts, so only `build` gets the
# application's user and secrets. Sourced by role-app-server.sh.
set -eu

BUILD_HOME=/run/app-build # the HOME of either step, as a bind mount; see prepare_build_home
INSTALL_USER=nobody
INSTALL_HOME_DIR=$BUILD_DIR/install-home # apart from the home folder of `build`, which may leave secrets there

# run_build_steps PATH COPY: builds the release in the folder COPY. $BUILD_SCRIPT has two lines for `dependencies`, and
# one for `build`. Its text is part of a release's name, so it must not change.
run_build_steps() {
    local work="$BUILD_DIR/step" path="$1" copy="$2" secrets
    mkdir "$work"
    if head -n 1 "$BUILD_SCRIPT" | grep -q '^\. '; then
        { echo IS_INSTALLING=yes && head -n 2 "$BUILD_SCRIPT"; } >"$work/dependencies"
        for secrets in "$APP_CUSTOM_SECRET_ENV" "$APP_EXPANDED_ENV"; do
            (cd "$copy" && "$HERE/select-installer-secrets.pl" "$secrets" "$(awk 'NR == 2 { print $2 }' "$BUILD_SCRIPT" | tr -d "'")")
        done >"$work/secrets"
        [ -d "$INSTALL_HOME_DIR" ] || install -d -o $INSTALL_USER "$INSTALL_HOME_DIR"
        chown -hR $INSTALL_USER "$copy"
        # The empty EnvironmentFile resets the list. /srv has other releases and the shared folders.
        run_build_step "$work/dependencies" "$INSTALL_HOME_DIR" -p User=$INSTALL_USER -p NoNewPrivileges=yes \
            -p TemporaryFileSystem=/srv -p EnvironmentFile= -p EnvironmentFile="$APP_ENV" \
            -p EnvironmentFile=-"$APP_CUSTOM_ENV" -p EnvironmentFile="$work/secrets"
        chown -hR www-data "$copy"
    fi
    ! grep -q '^sh -c ' "$BUILD_SCRIPT" || run_build_step "$BUILD_SCRIPT" "$BUILD_DIR/home" -p SupplementaryGroups=www-data
}

# run_build_step SCRIPT HOME [OPTION…]: the options are those of systemd-run. Reads the caller's `path` and `copy`.
run_build_step() {
    local script="$1" home="$2"
    shift 2
    : >"$INCOMING/script-output"
    # The running application takes precedence if CPU or memory is short.
    run_release_script "$script" "$APP_ROOT/$path" --unit app-build -p CPUWeight=20 -p OOMScoreAdjust=500 \
        -p Group="$APP_HELPER_GROUP" -p BindPaths="$copy:$APP_ROOT/$path $home:$BUILD_HOME" --setenv HOME="$BUILD_HOME" \
        "$@" >"$INCOMING/build-errors" &
    follow_release_build_output $! "$STATE/${script##*/}.log"
    wait $! || fail "the build failed, so $path was not activated:
$(cat "$INCOMING/build-errors")$([ "$script" = "$BUILD_SCRIPT" ] || explain_install_step)"
}

explain_install_step() {
    echo "
Install scripts get only the package manager's secrets. If one of your own needs others, run it in \`build\` instead."
}
