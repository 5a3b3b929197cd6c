#!/bin/sh
# All that bringing a role's files into force may call, for whoever does: sourced by push.sh and patch.sh, which have HERE
# and common.sh. A script that one of them lacked would fail on a machine in mid-change.
set -eu

# call_role_hook NAME [ARGUMENT…]: what this machine's role has of that name; load_balancer_apply, say. Every role has
#   packages     prints what it needs, one a line
#   daemons      prints its services, one a line, which start when they are told to and not by an update
#   validate     has its daemons judge the new files in VIEW; refuses by ending with another exit code than 0, like take
#   pre_install         what else must be before anything is touched
#   apply        brings changed files into force, and proves that it serves
#   unapplied_files    prints the paths that apply has to take for changed, as they are not in force
#   health_problem  prints why it does not serve; nothing when it does
#   leave_service       asks the others whether they can do without it, and stops serving
#   resume_service        serves again, after a farewell that did not come to its end
# and may have
#   background_task      prints what goes on by itself when a push is stopped from outside, so that nothing is to be taken back
#   step_down       hands over where it is the elected writer, and serves on
#   stops_all_daemons    prints anything where leaves has stopped all its daemons
#   forbidden_sysctls    prints the kernel settings that somebody has set, and that apply takes back
#   check_repositories  refuses a vendor's repository that can't be read, before anything is installed
#   version_key  prints the key of the stack file that names the version of this package
#   post_push        a push, an update or a giving back has come to its end, whatever became of it; UNFIT says so where it does not serve
# and, where somebody else may have built the machine,
#   check_adoptable FACTS  refuses one that it can't be on, by what the stack says of it; see render/existing.ts
#   record_original_state        notes what the machine does before us
#   pre_release      has others take over, before the files that were there return
#   restore_original_state      the machine does again what it did
call_role_hook() {
    local does
    does=$(role_hook_name "$1")
    shift
    ! command -v "$does" >/dev/null || "$does" "$@"
}

role_hook_name() { echo "$ROLE" | sed "s/-/_/g; s/\$/_$1/"; }

is_role() { command -v "$(role_hook_name apply)" >/dev/null; }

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
