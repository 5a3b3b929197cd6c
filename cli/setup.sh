#!/usr/bin/env bash
# Brings this machine to where the demo and the tests can run; sourced or run. Everything side by side, each line with
# the part that says it.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# The operator's shell may point at a production cloud or Pulumi backend. The demo, tests and benchmarks must not use it.
unset "${!OS_@}" "${!PULUMI_@}"

need_root() {
    [ "$(id -u)" = 0 ] && return
    echo "this needs root: it makes network namespaces and boots machines in them (npm run test:unit does not)" >&2
    exit 1
}

# labelled NAME COMMAND...: runs it with its name before every line.
labelled() {
    local name=$1
    shift
    # sed has to hear what the command says when it is interrupted.
    "$@" 2>&1 | (trap '' INT; exec sed -u "s/^/[$name] /")
}

debian_packages() {
    local missing=() package
    for package in curl openssh-client openssl shellcheck; do
        dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null | grep -qx installed || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    # One apt at a time: the lab installs packages too.
    apt-get -o DPkg::Lock::Timeout=300 update -qq
    DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

node_packages() {
    cd "$root"
    # npm writes this file last, so that an interrupted install is done again.
    [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-progress --loglevel=error
}

# everything: toolchain, cloud and packages; fails when one of them did.
everything() {
    local jobs=() job failed=0
    labelled packages debian_packages
    trap 'interrupted 129' HUP
    trap 'interrupted 130' INT
    trap 'interrupted 143' TERM
    beside npm node_packages
    beside toolchain "$root/toolchain/install.sh"
    beside lab "$root/lab/lab.sh" up
    for job in "${jobs[@]}"; do wait "$job" || failed=1; done
    trap - HUP INT TERM
    return "$failed"
}

# With job control: without it bash has what runs beside it ignore Ctrl-C, and go on alone.
beside() {
    set -m
    labelled "$@" </dev/null &
    set +m
    jobs+=($!)
}

# interrupted CODE: hands it on, and waits for the ends; one more Ctrl-C waits no longer.
interrupted() {
    local since=$SECONDS
    trap again HUP INT TERM
    echo "interrupted: run it again to go on from here" >&2 || true
    signal INT
    until wait; do :; done
    exit "$1"
}

# npm passes the terminal's own signal on: what comes at once is the same one.
again() { [ $((SECONDS - since)) -le 1 ] || signal KILL; }

signal() {
    local job
    for job in "${jobs[@]}"; do kill "-$1" -- "-$job" 2>/dev/null || true; done
}
