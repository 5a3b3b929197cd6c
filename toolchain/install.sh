#!/bin/bash
# Installs Pulumi and the plugins that ha-cluster needs; see README.md. Safe to run repeatedly.
#
# Usage: toolchain/install.sh           afterwards: eval "$(toolchain/env.sh)"
# shellcheck disable=SC1090,SC1091,SC2154
set -euo pipefail
toolchain=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
for part in versions lib/common lib/places lib/go lib/build lib/download; do
  . "$toolchain/$part.sh"
done

# build_plugin NAME VERSION: builds the plugin into $work.
build_plugin() {
  [ -n "${go:-}" ] || select_go
  build "$1" "$work/pulumi-resource-$1" "the $1 plugin $2"
}

# install_plugin PULUMI NAME VERSION TRY_DOWNLOAD(yes|no): downloads or builds a plugin into $PULUMI_HOME.
install_plugin() {
  local pulumi=$1 name=$2 version=$3
  if [ "$4" = yes ] && try_step "downloading the $name plugin $version" "$work/$name-download.log" download_plugin "$pulumi" "$name" "$version"; then
    return
  fi
  build_plugin "$name" "$version"
  "$pulumi" plugin install resource "$name" "$version" --reinstall --file "$work/pulumi-resource-$name" >"$work/$name-install.log" 2>&1 ||
    die "Pulumi cannot install the $name plugin" "See $work/$name-install.log."
  [ "$name" != command ] || log_message "installed ha-cluster's replacement for the official command plugin (see toolchain/README.md)"
}

for_each_plugin() {
  local plugin
  for plugin in $plugins; do
    "$@" "${plugin%:*}" "${plugin#*:}"
  done
}

# Checks the user's Pulumi and adds the missing plugins to its home folder. Builds those that cannot be downloaded.
prepare_user_pulumi() {
  local pulumi=$1 home=${PULUMI_HOME:-$HOME/.pulumi} version
  version=$("$pulumi" version) || die "cannot run $pulumi" "Repair it, or remove it from PATH so that this script installs a private copy."
  version_at_least "${version#v}" "$pulumi_minimum" ||
    die "$pulumi is $version, but $pulumi_minimum or newer is required" "Update it, or remove it from PATH so that this script installs a private copy."
  [ -x "$(dirname "$(readlink -f "$pulumi")")/pulumi-language-nodejs" ] || command -v pulumi-language-nodejs >/dev/null ||
    die "pulumi-language-nodejs is missing from the folder of $pulumi" "Reinstall Pulumi with its language hosts, or remove it from PATH."
  ensure_plugin() { is_plugin_installed "$home" "$@" || install_plugin "$pulumi" "$@" yes; }
  for_each_plugin ensure_plugin
  log_message "using $pulumi ($version)"
}

install_private_engine() {
  [ -x "$work/bin/pulumi" ] && [ -x "$work/bin/pulumi-language-nodejs" ] && return
  ensure_command curl curl
  if try_step "downloading Pulumi $pulumi_version" "$work/download.log" download_engine "$work/bin"; then
    touch "$work/downloaded"
    return
  fi
  log_message "building Pulumi and its plugins from source; this one-time build takes about 5 to 9 minutes on 2 cores"
  rm -f "$work/downloaded"
  mkdir -p "$work/bin"
  select_go
  # Download the plugins' Go modules while the engine compiles. The plugin builds report any download errors later.
  local part
  for part in openstack command; do
    fetch_modules "$part" >"$work/$part-modules.log" 2>&1 9>&- &
    download_pids+=($!)
  done
  build engine "$work/bin/pulumi" "the Pulumi engine $pulumi_version"
  wait
  download_pids=()
  build engine/nodejs "$work/bin/pulumi-language-nodejs" "the Node.js language host"
}

install_private_toolchain() {
  local install_folder=$1 shared
  mkdir -p "$work"
  shared=$(cache_folder)/pulumi
  install_private_engine
  export PULUMI_HOME=$work/home PULUMI_SKIP_UPDATE_CHECK=true
  mkdir -p "$PULUMI_HOME" "$shared/workspaces"
  chmod 0700 "$shared"
  # Store the stack selection outside the toolchain folder, so that it survives a toolchain upgrade.
  ln -sfn ../../pulumi/workspaces "$PULUMI_HOME/workspaces"
  local download=no
  [ ! -e "$work/downloaded" ] || download=yes
  ensure_plugin() { [ -x "$PULUMI_HOME/plugins/resource-$1-v$2/pulumi-resource-$1" ] || install_plugin "$work/bin/pulumi" "$@" "$download"; }
  for_each_plugin ensure_plugin
  rm -rf "$work"/pulumi-resource-* "$work"/*.log "$work/download"
  mv -T "$work" "$install_folder"
}

handle_interrupt() {
  trap - INT TERM
  log_message "interrupted; run toolchain/install.sh again to resume"
  exit 130
}

main() {
  local pulumi install_folder start=$SECONDS
  install_folder=$(private_toolchain_folder)
  pulumi=$(find_user_pulumi)
  if [ -z "$pulumi" ] && [ -x "$install_folder/bin/pulumi" ]; then
    log_message "Pulumi is ready in $install_folder"
    return
  fi
  mkdir -p "$(cache_folder)"
  ensure_command flock util-linux
  exec 9>"$(cache_folder)/toolchain.lock"
  flock -n 9 || { log_message "waiting for another run of toolchain/install.sh to finish …"; flock 9; }
  work=$install_folder.partial
  download_pids=()
  trap handle_interrupt INT TERM
  trap '[ ${#download_pids[@]} -eq 0 ] || kill "${download_pids[@]}" 2>/dev/null || true' EXIT
  if [ -n "$pulumi" ]; then
    mkdir -p "$work"
    prepare_user_pulumi "$pulumi"
    rm -rf "$work"
  elif [ ! -x "$install_folder/bin/pulumi" ]; then # another run may have installed it while this one waited for the lock
    install_private_toolchain "$install_folder"
    log_message "Pulumi is ready in $install_folder ($((SECONDS - start)) s)"
  fi
}

main
