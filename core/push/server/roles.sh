#!/bin/sh
# Dispatches role hooks, and sources every library that a hook may call, so that no function turns out to be missing in
# the middle of a change. The caller (such as push.sh or patch.sh) must set HERE and source common.sh first.
set -eu

# call_role_hook HOOK [ARGUMENT…]: calls the hook of this server's role, such as load_balancer_apply_config for "apply_config".
# Does nothing if the role does not define the hook. A hook that checks something refuses by exiting non-zero.
#
# Required hooks:
#   packages                Prints the packages that the role needs, one per line.
#   daemons                 Prints the role's services, one per line. Package updates must not start them.
#   pre_install             Runs the last checks and preparations before any live file changes.
#   apply_config            Applies the changed files and checks that the server is healthy.
#   unapplied_files         Prints the installed files that are not in effect, which apply_config treats as changed.
#   health_problem          Prints why the server is unhealthy, or nothing if it is healthy.
#   leave_service           Checks that the other servers can keep the service up, then stops serving.
#   resume_service          Returns to service after leave_service failed or was interrupted.
#
# Optional hooks:
#   check_repositories      Checks that the vendor's apt repository is readable, before any package is installed.
#   version_key PACKAGE     Prints the stack file key that pins the package's version.
#   prepare_files           Edits the received files in $INCOMING/files, before they are compared with the disk.
#   filter_changes          Removes the changes that must not be applied from $INCOMING/changes.
#   validate_config         Checks the new files in $VIEW with the role's own daemons.
#   forbidden_sysctls       Prints the kernel settings that were set outside ha-cluster and that a push reverts.
#   describe_ongoing_sync   Prints any work that continues after an interrupted push. Output prevents the rollback.
#   pending_restart         Prints the settings that wait for a restart, which `ha-cluster patch` then carries out.
#   required_restart [ready]  Prints what the server must restart for, one per line. `verify` fails until `patch` has
#                           done so. With "ready", it omits what must wait for other servers.
#   prepare_restart         Runs in `ha-cluster patch`, while the daemons are stopped.
#   step_down               Hands over the writer role if this server holds it, and stays in service.
#   stops_all_daemons       Prints any text if leave_service stops all of the role's daemons.
#   prepare_last_stop       Runs before the daemons of a dedicated host are stopped for good.
#   post_push               Runs after every push, package update or release of a host, even a failed one.
#                           $LEFT_UNHEALTHY is non-empty if the server was left unhealthy.
#
# Hooks for roles that can adopt an existing host:
#   check_adoptable FACTS   Checks that the host suits the role, given the stack's settings; see render/existing.ts.
#   record_original_state   Records what the host was running before the adoption.
#   before_host_release     Hands the work over to other servers, before the original files are restored.
#   restore_original_state  Makes the host run what it ran before the adoption.
call_role_hook() {
    local hook
    hook=$(role_hook_name "$1")
    shift
    ! command -v "$hook" >/dev/null || "$hook" "$@"
}

role_hook_name() { echo "$ROLE" | sed "s/-/_/g; s/\$/_$1/"; }

is_known_role() { command -v "$(role_hook_name apply_config)" >/dev/null; }

. "$HERE/files.sh"
. "$HERE/packages.sh"
. "$HERE/settle.sh"
. "$HERE/boot-network.sh"
. "$HERE/network.sh"
. "$HERE/ntp.sh"
. "$HERE/logins.sh"
. "$HERE/running.sh"
. "$HERE/originals.sh"
. "$HERE/leaving.sh"
# shellcheck source=core/tiers/monitoring/server/monitoring-push.sh
. "$HERE/monitoring-push.sh"
# Only the script of the server's own role is installed.
for role_script in "$HERE"/role-*.sh; do
    # shellcheck source=/dev/null
    . "$role_script"
done
