#!/bin/sh
# Installs a release's `dependencies`. /etc/ha-cluster/build sources this in the release's folder, and calls one of the
# install_dependencies functions with the file and the URLs of `packageIndex` and `nodeMirror`, if any. That happens in
# both steps of build-steps.sh; in the second, the functions only set the variables that `build` inherits.
# The group's `environment` and `secrets` override the variables that are set here.
set -eu

# shellcheck source=install-node.sh
. /opt/ha-cluster/install-node.sh

PNPM_VERSION=10.34.11
YARN_CLASSIC_VERSION=1.22.22
YARN_VERSION=4.19.0
UV_VERSION=0.14.0
DEPENDENCY_CACHE=$HOME/dependencies

is_installing() { [ -n "${IS_INSTALLING-}" ]; }

# follow_release_build_output shows a line with this prefix as a warning.
warn_deployer() { ! is_installing || echo "ha-cluster warning: $*"; }

# warn_about_lock_files USED FILE…: names each FILE that exists but is not the one in use.
warn_about_lock_files() {
    local used="$1" file
    shift
    for file; do
        [ ! -e "$file" ] || [ "$file" = "$used" ] ||
            warn_deployer "$file is ignored, because the dependencies are installed from $used. If that is intended, add $file to the group's \`exclude\`."
    done
}

# warn_about_version FILE LANGUAGE WANTED INSTALLED
warn_about_version() {
    warn_deployer "$1 asks for $2 $3, but the server has $4. Make the application work with that version, or choose another Debian release with the group's \`image\`."
}

# check_version_file FILE LANGUAGE INSTALLED SERIES: checks a file such as .ruby-version. SERIES is the part of the
# installed version that must match.
check_version_file() {
    local wanted
    [ -f "$1" ] || return 0
    wanted=$(sed -n '1s/^[^0-9]*\([0-9.]*\).*/\1/p' "$1")
    case $wanted. in . | "$4".* | "${4%%.*}.") ;; *) warn_about_version "$1" "$2" "$wanted" "$3" ;; esac
}

# restore_dependencies FOLDER LOCK_FILE [FILE…]: restores FOLDER if an earlier build installed it from the same files.
# Run the package manager afterwards in any case, because it also runs the application's own hooks.
restore_dependencies() {
    local folder="$1"
    shift
    DEPENDENCY_KEY=
    [ -e "$1" ] && [ ! -e "$folder" ] || return 1
    DEPENDENCY_KEY=$(find /etc/debian_version "$@" -type f -exec sha256sum {} + 2>/dev/null | sort | sha256sum)
    grep -qsxF -e "$DEPENDENCY_KEY" "$DEPENDENCY_CACHE/key" || return 1
    mkdir -p "$(dirname "$folder")" && cp -a "$DEPENDENCY_CACHE/files" "$folder" || exit
    DEPENDENCY_KEY=
    echo "Reusing $folder, because $1 is unchanged"
}

# save_dependencies FOLDER: keeps what was installed after restore_dependencies had found nothing.
save_dependencies() {
    [ -n "$DEPENDENCY_KEY" ] && [ -d "$1" ] || return 0
    rm -rf "$DEPENDENCY_CACHE"
    mkdir "$DEPENDENCY_CACHE"
    cp -a "$1" "$DEPENDENCY_CACHE/files"
    echo "$PWD" >"$DEPENDENCY_CACHE/release"
    echo "$DEPENDENCY_KEY" >"$DEPENDENCY_CACHE/key"
}

install_dependencies_for_python() {
    export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_INPUT=1 PIP_PROGRESS_BAR=off
    [ -z "$2" ] || export PIP_INDEX_URL="${PIP_INDEX_URL:-$2}"
    case $2 in http:*) export PIP_TRUSTED_HOST="${PIP_TRUSTED_HOST:-$(echo "$2" | cut -d / -f 3)}" ;; esac
    [ -z "${PIP_INDEX_URL-}" ] || export UV_DEFAULT_INDEX="${UV_DEFAULT_INDEX:-$PIP_INDEX_URL}"
    if ! is_installing; then
        activate_virtual_environment
        return
    fi
    case $1 in *.txt) install_with_pip "$1" ;; *) install_with_uv ;; esac
}

install_with_pip() {
    warn_about_lock_files "$1" uv.lock poetry.lock pdm.lock Pipfile.lock
    if restore_dependencies .venv "$1" "$(dirname "$1")"/*.txt requirements; then
        grep -rlIZF -e "$(cat "$DEPENDENCY_CACHE/release")" .venv/bin .venv/pyvenv.cfg |
            xargs -0 -r sed -i "s|$(cat "$DEPENDENCY_CACHE/release")|$PWD|g"
        activate_virtual_environment
        pip install --quiet --requirement "$1"
        return
    fi
    create_virtual_environment
    # Without --ignore-installed, a requirement could be left to Debian's module, whose version an apt upgrade changes.
    pip install --ignore-installed --requirement "$1"
    save_dependencies .venv
}

# `uv sync` would download from the URLs in uv.lock, and ignore `packageIndex`. uv's own cache holds unpacked packages.
install_with_uv() {
    local tool="$HOME/tools/uv-$UV_VERSION" frozen='' pinned
    [ ! -e uv.lock ] || frozen=--frozen
    warn_about_lock_files "${frozen:+uv.lock and }pyproject.toml" poetry.lock pdm.lock Pipfile.lock
    create_virtual_environment
    [ -e "$tool/bin/uv" ] || pip install --quiet --upgrade --target "$tool" "uv==$UV_VERSION"
    export UV_PYTHON="$PWD/.venv/bin/python" UV_PYTHON_DOWNLOADS=never UV_LINK_MODE=copy
    [ -n "$frozen" ] || "$tool/bin/uv" lock
    pinned=$(python -I -c "$LIST_PACKAGES_WITH_OWN_INDEX")
    # A requirements file loses each package's index, and a pylock.toml keeps its URL.
    # shellcheck disable=SC2046,SC2086 # one word per package
    if [ -n "$pinned" ]; then
        "$tool/bin/uv" export --frozen --no-dev --format pylock.toml $(printf -- '--only-emit-package=%s ' $pinned) >/tmp/pylock.toml
        "$tool/bin/uv" pip install --compile-bytecode --preview-features pylock --requirement /tmp/pylock.toml
    fi
    # shellcheck disable=SC2086 # one word per package
    "$tool/bin/uv" export --frozen --no-dev ${pinned:+$(printf -- '--no-emit-package=%s ' $pinned)} >/tmp/requirements.txt
    "$tool/bin/uv" pip install --compile-bytecode --no-deps --requirement /tmp/requirements.txt
}

# Prints the packages in uv.lock that, on this platform, come from an index that `tool.uv.sources` names.
LIST_PACKAGES_WITH_OWN_INDEX='import tomllib
from pip._vendor.packaging.markers import Marker
packages = tomllib.load(open("uv.lock", "rb"))["package"]
declared = [package.get("metadata", {}) for package in packages]
groups = [group for each in declared for group in (each.get("requires-dist", []), *each.get("requires-dev", {}).values())]
indexes = {each["index"].rstrip("/") for group in groups for each in group if "index" in each}
for package in packages:
    markers = package.get("resolution-markers", [])
    if package["source"].get("registry", "").rstrip("/") in indexes and (not markers or any(Marker(each).evaluate() for each in markers)):
        print(package["name"])'

# Debian's modules stay importable.
create_virtual_environment() {
    python3 -m venv --clear --system-site-packages .venv
    activate_virtual_environment
}

activate_virtual_environment() {
    local version wanted
    export VIRTUAL_ENV="$PWD/.venv" PATH="$PWD/.venv/bin:$PATH"
    version=$(python --version | cut -d ' ' -f 2)
    check_version_file .python-version Python "$version" "${version%.*}"
    wanted=$(python -I -c 'import sys, tomllib
from pip._vendor.packaging.specifiers import SpecifierSet
wanted = tomllib.load(open("pyproject.toml", "rb"))["project"]["requires-python"]
print("" if sys.argv[1] in SpecifierSet(wanted) else wanted)' "$version" 2>/dev/null) || :
    [ -z "$wanted" ] || warn_about_version pyproject.toml Python "$wanted" "$version"
}

# Bundler itself refuses a Gemfile that asks for another Ruby.
install_dependencies_for_ruby() {
    local version
    [ -z "$2" ] || export BUNDLE_MIRROR__ALL="${BUNDLE_MIRROR__ALL:-$2}"
    is_installing || return 0
    version=$(ruby -e 'print RUBY_VERSION')
    check_version_file .ruby-version Ruby "$version" "${version%.*}"
    bundle config set --local path vendor/bundle
    bundle config set --local without "${BUNDLE_WITHOUT-development:test}"
    restore_dependencies vendor/bundle Gemfile.lock Gemfile .bundle/config || :
    bundle install
    save_dependencies vendor/bundle
}

# Composer itself refuses a composer.json that asks for another PHP.
install_dependencies_for_php() {
    # Composer's global settings must not outlast this build, but its download cache should.
    export COMPOSER_HOME=/tmp/composer COMPOSER_CACHE_DIR="$HOME/composer"
    case $2 in http:*) composer config --global secure-http false ;; esac
    [ -z "$2" ] || composer config --global repos.packagist composer "$2"
    is_installing || return 0
    if ! restore_dependencies vendor composer.lock composer.json patches && [ -n "$2" ]; then
        # shellcheck source=composer-mirror.sh
        . /opt/ha-cluster/composer-mirror.sh
        composer_lock_to_mirror "$2"
    fi
    composer install --no-dev --no-interaction --no-progress --optimize-autoloader
    save_dependencies vendor
}

# Includes devDependencies, which hold the tools for builds and migrations, although NODE_ENV is production.
install_dependencies_for_javascript() {
    local manager lock
    [ -z "$2" ] || export NPM_CONFIG_REGISTRY="${NPM_CONFIG_REGISTRY:-$2}"
    # pnpm 11 and later ignore npm's variables.
    [ -z "${NPM_CONFIG_REGISTRY-}" ] || export PNPM_CONFIG_REGISTRY="${PNPM_CONFIG_REGISTRY:-$NPM_CONFIG_REGISTRY}"
    export NPM_CONFIG_AUDIT=false NPM_CONFIG_FUND=false NPM_CONFIG_UPDATE_NOTIFIER=false
    use_release_node "${3-}"
    manager=$(node -p '/^(npm|pnpm|yarn)@[\w.-]+/.exec(require("./package.json").packageManager)?.[0] ?? ""')
    # `packageManager` decides between several lock files.
    case $manager in pnpm@*) set -- pnpm-lock.yaml ;; yarn@*) set -- yarn.lock ;; *) set -- ;; esac
    for lock in "$@" npm-shrinkwrap.json package-lock.json pnpm-lock.yaml yarn.lock package.json; do [ ! -e "$lock" ] || break; done
    warn_about_lock_files "$lock" package-lock.json pnpm-lock.yaml yarn.lock bun.lock bun.lockb
    case $lock:$manager in
    pnpm-lock.yaml:pnpm@* | package.json:pnpm@*) install_with_pnpm "${manager#*@}" ;;
    pnpm-lock.yaml:*) install_with_pnpm $PNPM_VERSION ;;
    yarn.lock:yarn@* | package.json:yarn@*) install_with_yarn "${manager#*@}" ;;
    yarn.lock:*) if grep -q ^__metadata: yarn.lock; then install_with_yarn $YARN_VERSION; else install_with_yarn $YARN_CLASSIC_VERSION; fi ;;
    package.json:*) ! is_installing || npm install --include=dev ;;
    *) install_with_npm "$lock" ;;
    esac
}

install_with_npm() {
    is_installing || return 0
    if restore_dependencies node_modules "$1" package.json .npmrc patches "$NODE_VERSION_FILE"; then
        npm install --include=dev --no-save
        # Install scripts may read the application's files, as Prisma's does.
        npm rebuild
    else
        npm ci --include=dev
        save_dependencies node_modules
    fi
}

# add_package_manager PACKAGE VERSION: the tool becomes part of the release, because `command` or `migrate` may use it.
# pnpm and Yarn keep unpacked packages in the home folder, so they need no saved node_modules.
add_package_manager() {
    local tool="$HOME/tools/${1##*/}-$2"
    if [ ! -d "$tool" ]; then
        # pnpm 12 links its binary in an install script.
        NPM_CONFIG_ALLOW_SCRIPTS=$1 npm install --global --prefix "$tool.new" "$1@$2"
        mv "$tool.new" "$tool"
    fi
    rm -rf node_modules
    cp -a "$tool/." .ha-cluster-tools
}

install_with_pnpm() {
    local frozen=''
    is_installing || return 0
    [ ! -e pnpm-lock.yaml ] || frozen=--frozen-lockfile
    add_package_manager pnpm "$1"
    pnpm install $frozen --no-prod --store-dir "$HOME/pnpm"
}

install_with_yarn() {
    local registry="${NPM_CONFIG_REGISTRY-}" frozen=''
    if [ "${1%%.*}" = 1 ]; then
        [ -z "$registry" ] || export YARN_REGISTRY="${YARN_REGISTRY:-$registry}"
        is_installing || return 0
        add_package_manager yarn "$1"
        # This version downloads from the URLs in its lock file.
        [ -z "$registry" ] || [ ! -e yarn.lock ] || sed -Ei "s#\"https://registry\.(yarnpkg\.com|npmjs\.org)/#\"${registry%/}/#" yarn.lock
        yarn install --frozen-lockfile --production=false --ignore-engines --non-interactive --no-progress
        return
    fi
    [ -z "$registry" ] || export YARN_NPM_REGISTRY_SERVER="${YARN_NPM_REGISTRY_SERVER:-${registry%/}}"
    case $registry in http:*) export YARN_UNSAFE_HTTP_WHITELIST='*' ;; esac
    is_installing || return 0
    add_package_manager @yarnpkg/cli-dist "$1"
    [ ! -e yarn.lock ] || frozen=--immutable
    # With Plug'n'Play, the default, only commands that start with `yarn` would find the packages.
    yarn config set nodeLinker node-modules
    yarn install $frozen
}
