#!/bin/sh
# All that bringing a role's files into force may call, for whoever does: sourced by push.sh and patch.sh, which have HERE
# and common.sh. A script that one of them lacked would fail on a machine in mid-change.
set -eu

# role_does NAME [ARGUMENT…]: what this machine's role has of that name; load_balancer_apply, say. Every role has
#   packages     prints what it needs, one a line
#   daemons      prints its services, one a line, which start when they are told to and not by an update
#   validate     has its daemons judge the new files in VIEW; refuses by ending with another exit code than 0, like take
#   take         what else must be before anything is touched
#   apply        brings changed files into force, and proves that it serves
#   unapplied    prints the paths that apply has to take for changed, as they are not in force
#   not_serving  prints why it does not serve; nothing when it does
#   leaves       asks the others whether they can do without it, and stops serving
#   stays        serves again, after a farewell that did not come to its end
# and may have
#   goes_on      prints what goes on by itself when a push is stopped from outside, so that nothing is to be taken back
#   yields       hands over where it is the elected writer, and serves on
#   stops_all    prints anything where leaves has stopped all its daemons
#   forbidden    prints the kernel settings that somebody has set, and that apply takes back
#   has_sources  refuses a vendor's repository that can't be read, before anything is installed
#   version_key  prints the key of the stack file that names the version of this package
#   ended        a push, an update or a giving back has come to its end, whatever became of it; UNFIT says so where it does not serve
# and, where somebody else may have built the machine,
#   suits FACTS  refuses one that it can't be on, by what the stack says of it; see render/existing.ts
#   found        notes what the machine does before us
#   lets_go      has others take over, before the files that were there return
#   returns      the machine does again what it did
role_does() {
    local does
    does=$(role_function "$1")
    shift
    ! command -v "$does" >/dev/null || "$does" "$@"
}

role_function() { echo "$ROLE" | sed "s/-/_/g; s/\$/_$1/"; }

is_role() { command -v "$(role_function apply)" >/dev/null; }

. "$HERE/files.sh"
. "$HERE/packages.sh"
. "$HERE/settle.sh"
. "$HERE/boot-network.sh"
. "$HERE/network.sh"
. "$HERE/logins.sh"
. "$HERE/running.sh"
. "$HERE/originals.sh"
. "$HERE/leaving.sh"
# A machine has that of its own role alone.
for each in "$HERE"/role-*.sh; do
    # shellcheck source=/dev/null
    . "$each"
done
