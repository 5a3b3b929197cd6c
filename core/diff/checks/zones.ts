import type { Problem } from "../../config/problems.ts";
import { formatNameList, formatKeyPath } from "../../config/schema/messages.ts";
import type { Change, CloudFacts } from "../change.ts";
import { zoneCapacityKey } from "../zoneMoves.ts";
import type { PlannedServer } from "../../plan/plan.ts";

/** The advice for a move into a full availability zone. Moving through an unused zone needs no spare hypervisor. */
export const MOVE_VIA_UNUSED_ZONE_HINT =
  "move through an unused zone: move one server there and run `pulumi up`, then move the other";

/**
 * Checks zones that differ between the stack file and the state. That is fine if the server already runs in the
 * configured zone, as after a provider's rename or a corrected typo. Otherwise the server must move, which requires
 * `mayReplace`.
 */
export function checkZoneChanges({ rezoned, replaced, permissions }: Change, { zones }: CloudFacts): Problem[] {
  const moved = rezoned.filter(
    ({ planned }) => (zones[planned.id] ?? planned.availabilityZone) !== planned.availabilityZone,
  );
  return moved
    .filter(({ planned }) => !replaced.some((each) => each.planned.id === planned.id))
    .map(({ planned, current }) => {
      const ids = moved.map((each) => each.planned).filter(({ datacenter }) => datacenter === planned.datacenter);
      const renewal = ids.some(({ id }) => permissions.expired.mayReplace.includes(id))
        ? "first run `pulumi up` in that zone without the expired `mayReplace`, then "
        : "";
      return {
        path: configKeyForAvailabilityZone(planned),
        cause: `is ${planned.availabilityZone}, but ${current.hostname} runs in ${zones[planned.id]!}: it would have to be deleted and recreated in the new zone`,
        hint: `set it to ${zones[planned.id]!}. To move the servers one at a time, ${renewal}add \`ha-cluster:mayReplace: [${ids.map(({ id }) => id).join(", ")}]\``,
      };
    });
}

/**
 * Refuses a move to a zone that is occupied and has no spare capacity. Load balancers never share a hypervisor, nor do
 * databases, and a server is deleted before it is recreated. If Nova then found no host, the server would be lost.
 */
export function checkZoneCapacity({ zoneMoves: { blocked } }: Change, { zoneCapacity = {} }: CloudFacts): Problem[] {
  return blocked.map(({ planned, peersInZone }) => ({
    path: configKeyForAvailabilityZone(planned),
    cause: `would move ${planned.id} to ${planned.availabilityZone} alongside ${formatNameList(peersInZone)}: servers of the same role cannot share a hypervisor, and ${
      zoneCapacity[zoneCapacityKey(planned)] === false
        ? "Nova has no capacity for another one in that zone"
        : "the zone may have no capacity for another one"
    }`,
    hint: MOVE_VIA_UNUSED_ZONE_HINT,
  }));
}

/** The configuration key of a server's zone. */
export function configKeyForAvailabilityZone({ datacenter }: PlannedServer): string {
  return `${formatKeyPath(["datacenters", datacenter])}.availabilityZone`;
}
