#!/usr/bin/env bash
# Functions that prepare this machine for the demo, the tests and the benchmarks. Source this file.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# The operator's shell may point at a production cloud or Pulumi backend, which these scripts must never use.
unset "${!OS_@}" "${!PULUMI_@}"

require_root() {
    [ "$(id -u)" = 0 ] && return
    echo "Run this as root: it creates network namespaces and boots machines in them. Only npm run test:unit works without root." >&2
    exit 1
}

# run_with_label NAME COMMAND...: runs the command and prefixes each output line with [NAME].
run_with_label() {
    local name=$1
    shift
    # sed ignores Ctrl-C, so that the command's last messages are still printed.
    "$@" 2>&1 | (trap '' INT; exec sed -u "s/^/[$name] /")
}

install_debian_packages() {
    local missing=() package
    for package in curl openssh-client openssl pacemaker-cli-utils shellcheck; do
        dpkg-query --show --showformat='${db:Status-Status}' "$package" 2>/dev/null | grep -qx installed || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || return 0
    # Wait for apt's lock, because the lab installs packages too.
    apt-get -o DPkg::Lock::Timeout=300 update -qq
    DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

install_node_packages() {
    cd "$root"
    # npm writes this file last, so an interrupted install is repeated.
    [ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --ignore-scripts --no-progress --loglevel=error
}

# Installs the packages and the toolchain and starts the lab, in parallel. Fails if any of these steps fails.
prepare_machine() {
    local jobs=() job failed=0
    run_with_label packages install_debian_packages
    trap 'handle_interrupt 129' HUP
    trap 'handle_interrupt 130' INT
    trap 'handle_interrupt 143' TERM
    start_job npm install_node_packages
    start_job toolchain "$root/toolchain/install.sh"
    start_job lab "$root/dev/lab/lab.sh" up
    for job in "${jobs[@]}"; do wait "$job" || failed=1; done
    trap - HUP INT TERM
    return "$failed"
}

# Uses job control, because without it bash makes background commands ignore Ctrl-C.
start_job() {
    set -m
    run_with_label "$@" </dev/null &
    set +m
    jobs+=($!)
}

# handle_interrupt CODE: interrupts the jobs, waits for them and exits with CODE. A second Ctrl-C kills them.
handle_interrupt() {
    local since=$SECONDS
    trap kill_jobs_unless_duplicate HUP INT TERM
    echo "interrupted: run the same command again to resume" >&2 || true
    signal_jobs INT
    until wait; do :; done
    exit "$1"
}

# npm forwards the terminal's signal, so a second signal within a second is a duplicate.
kill_jobs_unless_duplicate() { [ $((SECONDS - since)) -le 1 ] || signal_jobs KILL; }

signal_jobs() {
    local job
    for job in "${jobs[@]}"; do kill "-$1" -- "-$job" 2>/dev/null || true; done
}
