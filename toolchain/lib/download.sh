# shellcheck shell=bash disable=SC2154
# Downloads Pulumi's official releases: the engine with its language hosts, and the plugins.

vendor_architecture() {
  case $(uname -m) in
    x86_64) echo x64 ;;
    aarch64) echo arm64 ;;
    *) return 1 ;;
  esac
}

# download_engine FOLDER: fails within 5 seconds if there is no internet access.
download_engine() {
  local archive
  archive=pulumi-v$pulumi_version-linux-$(vendor_architecture).tar.gz || return
  rm -rf "$work/download" && mkdir "$work/download"
  curl -fsSL --connect-timeout 5 --speed-limit 10000 --speed-time 30 -o "$work/download/$archive" \
    "https://get.pulumi.com/releases/sdk/$archive" || return
  # Fetch the checksums from a different host: an attacker who can replace the archive could replace files next to it.
  curl -fsSL --connect-timeout 5 --max-time 60 -o "$work/download/sums" \
    "https://github.com/pulumi/pulumi/releases/download/v$pulumi_version/pulumi-$pulumi_version-checksums.txt" || return
  (cd "$work/download" && grep -F "  $archive" sums | sha256sum --check --status) || {
    log_message "rejected the Pulumi archive, because it does not match the published checksum"
    return 1
  }
  tar -xzf "$work/download/$archive" -C "$work/download" || return
  [ -x "$work/download/pulumi/pulumi-language-nodejs" ] || return
  "$work/download/pulumi/pulumi" version | grep -qx "v$pulumi_version" || return
  rm -rf "$1" && mv "$work/download/pulumi" "$1"
  rm -rf "$work/download"
}

# download_plugin PULUMI NAME VERSION: has a timeout, because Pulumi retries an unreachable server for a long time.
download_plugin() {
  timeout --foreground 180 "$1" plugin install resource "$2" "$3"
}
