import type { Deployed, Permissions } from "../state/deployed.ts";
import type { PlannedAndDeployedServer } from "./matched.ts";

/** Which of the stack file's `mayReplace` and `mayDestroy` still count. */
export interface PermissionStatus {
  valid: Permissions;
  expired: Permissions;
}

/**
 * A permission expires once a `pulumi up` has completed with it, and can be given again after a run without it. Until
 * then it also covers a retry or a correction, without which a failed move to another zone could not be undone.
 *
 * @param unedited IDs of the servers whose image name, root disk and zone match the stack file
 */
export function sortOutPermissions(
  given: Permissions,
  { rollout, servers, isUnprotected }: Pick<Deployed, "rollout" | "servers" | "isUnprotected">,
  unedited: readonly string[],
): PermissionStatus {
  // Releases up to 0.3.0 kept no record. An entry that they left behind must not pick up a new build of its image.
  const used = rollout.expiredPermissions ?? {
    mayReplace: rollout.number > 0 && rollout.isComplete ? unedited : [],
    mayDestroy: isUnprotected && servers.length > 0,
  };
  const select = (isExpired: boolean): Permissions => ({
    mayReplace: given.mayReplace.filter((id) => used.mayReplace.includes(id) === isExpired),
    mayDestroy: given.mayDestroy && used.mayDestroy === isExpired,
  });
  return { valid: select(false), expired: select(true) };
}

/** The permissions that have expired once this run completes. A postponed replacement keeps its own. */
export function listPermissionsUsedUp({
  permissions: { valid, expired },
  postponed,
}: {
  permissions: PermissionStatus;
  postponed: readonly PlannedAndDeployedServer[];
}): Permissions {
  const used = valid.mayReplace.filter((id) => !postponed.some(({ planned }) => planned.id === id));
  return { mayReplace: [...expired.mayReplace, ...used], mayDestroy: valid.mayDestroy || expired.mayDestroy };
}

/** The lines of the preview summary about permissions. */
export function describePermissions({ valid, expired }: PermissionStatus): string[] {
  const renew = "To give it again, first run `pulumi up` without it";
  return [
    ...(expired.mayReplace.length > 0
      ? [`mayReplace: the permission for ${expired.mayReplace.join(", ")} has expired, so remove it. ${renew}`]
      : []),
    ...(expired.mayDestroy ? [`mayDestroy: the permission has expired, so remove it. ${renew}`] : []),
    ...(valid.mayDestroy ? ["mayDestroy: `pulumi destroy` is allowed after this run, until the next `pulumi up`"] : []),
  ];
}
