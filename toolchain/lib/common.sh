# shellcheck shell=bash
# Helpers for logging, timing steps and installing missing Debian packages.

log_message() { printf 'toolchain: %s\n' "$*" >&2; }

die() {
  log_message "error: $1"
  shift
  [ $# -eq 0 ] || printf '  %s\n' "$@" >&2
  exit 1
}

# step DESCRIPTION LOG COMMAND...: runs the command with its output in LOG, and reports how long it took.
step() {
  local start=$SECONDS
  run_step "$@" && return
  log_message "$1: failed after $((SECONDS - start)) s. Last lines of $2:"
  tail -n 20 "$2" >&2
  return 1
}

# Like step, but for a command that is allowed to fail. Reports only the last line of its log.
try_step() {
  run_step "$@" && return
  log_message "$1: failed: $(tail -n 1 "$2")"
  return 1
}

run_step() {
  local description=$1 log=$2 start=$SECONDS
  shift 2
  log_message "$description …"
  "$@" >"$log" 2>&1 || return
  log_message "$description: done in $((SECONDS - start)) s"
}

# ensure_command COMMAND PACKAGE: installs a Debian package if a command is missing.
ensure_command() {
  command -v "$1" >/dev/null && return
  command -v apt-get >/dev/null || die "$1 is missing, and there is no apt-get to install it with" "Install $1 and run this again."
  [ "$(id -u)" -eq 0 ] || die "$1 is missing" "Run as root: apt-get install $2"
  step "installing the package $2" "$(mktemp)" install_package "$2"
}

install_package() {
  apt-get update -q
  DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$1"
}

# version_at_least VERSION MINIMUM
version_at_least() { [ "$(printf '%s\n%s\n' "$2" "$1" | sort -V | head -n 1)" = "$2" ]; }
