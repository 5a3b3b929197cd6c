# shellcheck shell=bash disable=SC2154
# Locates the cache, Pulumi and its plugins. The caller sets $toolchain to the repository's toolchain folder.

# Prints the cache folder, which is outside the repository and shared by all checkouts.
cache_folder() {
  if [ -n "${HA_CLUSTER_CACHE:-}" ]; then
    printf '%s\n' "$HA_CLUSTER_CACHE"
  elif [ "$(id -u)" -eq 0 ]; then
    echo /var/cache/ha-cluster
  else
    printf '%s\n' "$HOME/.cache/ha-cluster"
  fi
}

# Prints the folder of ha-cluster's private Pulumi installation. Its name contains a hash of the sources, so that
# checkouts of different versions do not conflict. Any edit to a hashed file, even to a comment, forces a reinstall.
private_toolchain_folder() {
  local hash
  hash=$(cd "$toolchain" && find versions.sh lib/build.sh engine openstack command \
    -type f ! -name '*_test.go' -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum | cut -c1-12)
  printf '%s/toolchain-%s-%s\n' "$(cache_folder)" "$hash" "$(uname -m)"
}

# Prints the first pulumi on PATH that install.sh did not install, or nothing if there is none.
find_user_pulumi() {
  local candidate real
  while read -r candidate; do
    real=$(readlink -f "$candidate")
    case $real in
      "$(readlink -m "$(cache_folder)")"/toolchain-*) ;;
      *)
        printf '%s\n' "$candidate"
        return
        ;;
    esac
  done < <(type -aP pulumi)
}

# is_plugin_installed HOME NAME VERSION: whether Pulumi would find this plugin without a download.
is_plugin_installed() {
  local folder=$1/plugins/resource-$2-v$3
  { [ -x "$folder/pulumi-resource-$2" ] && [ ! -e "$folder.partial" ]; } || command -v "pulumi-resource-$2" >/dev/null
}
