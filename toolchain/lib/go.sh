# shellcheck shell=bash disable=SC2154
# Finds or downloads a Go version that can build the toolchain.

# Sets $go to the Go binary, and sets GOTOOLCHAIN so that an outdated Go downloads a newer version.
select_go() {
  ensure_command go golang-go
  go=$(command -v go)
  local installed_version
  installed_version=$(cd / && GOTOOLCHAIN=local "$go" env GOVERSION)
  installed_version=${installed_version#go}
  if version_at_least "$installed_version" "$go_minimum"; then
    export GOTOOLCHAIN=local
  elif version_at_least "$installed_version" 1.21; then
    log_message "Go $installed_version is older than $go_minimum, so Go $go_version will be downloaded"
    export GOTOOLCHAIN=go$go_version
  else
    # Go before 1.21 does not support GOTOOLCHAIN, but can download a newer Go as an ordinary module.
    local module
    module=golang.org/toolchain@v0.0.1-go$go_version.linux-$(go_architecture)
    step "fetching Go $go_version (Go $installed_version is older than $go_minimum)" "$(mktemp)" fetch_go "$module"
    go=$("$go" env GOMODCACHE)/$module/bin/go
    unset GOROOT
    export GOTOOLCHAIN=local
  fi
}

# fetch_go MODULE: downloads Go and makes its binaries executable, which files in a module are not.
fetch_go() {
  local root
  root=$("$go" env GOMODCACHE)/$1
  (cd / && "$go" mod download "$1") &&
    find "$root/bin" "$root/pkg/tool" -type f -exec chmod 0555 {} +
}

go_architecture() {
  case $(uname -m) in
    x86_64) echo amd64 ;;
    aarch64) echo arm64 ;;
    *) die "cannot download Go for the architecture $(uname -m)" "Install Go $go_minimum or newer and run this again." ;;
  esac
}
