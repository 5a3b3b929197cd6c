#!/bin/bash
# Tests the plugins and the language host in this folder. Installs Go and sshd if they are missing. Run `npm ci` first.
#
# Usage: toolchain/test.sh [flags of `go test`]      -json prints one event per line, for counting tests
#        COMMAND_PLUGIN=/path/to/pulumi-resource-command toolchain/test.sh      tests the official plugin instead
# shellcheck disable=SC1090,SC1091,SC2154
set -euo pipefail
toolchain=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
for part in versions lib/common lib/go; do
  . "$toolchain/$part.sh"
done

# Installs sshd without starting or enabling the system-wide service. The tests start their own instances.
ensure_sshd() {
  [ ! -x /usr/sbin/sshd ] || return 0
  local policy=/usr/sbin/policy-rc.d created_policy=
  if [ "$(id -u)" -eq 0 ] && (set -o noclobber && printf '#!/bin/sh\nexit 101\n' >$policy) 2>/dev/null; then
    created_policy=yes # remove the policy later only if this script created it
    chmod 0755 $policy
    trap 'rm -f /usr/sbin/policy-rc.d' EXIT
  fi
  ensure_command /usr/sbin/sshd openssh-server
  if [ -n "$created_policy" ]; then
    rm -f $policy
    trap - EXIT
  fi
  if command -v systemctl >/dev/null; then
    systemctl -q disable ssh.service ssh.socket 2>/dev/null || true
  fi
}

ensure_sshd
select_go
failed=0
for module in command openstack engine; do
  # -count=1 disables the test cache, which would not notice a change to the tested binary or npm package.
  (cd "$toolchain/$module" && GOWORK=off CGO_ENABLED=0 "$go" test -mod=readonly -count=1 "$@" ./...) || failed=1
done
exit $failed
