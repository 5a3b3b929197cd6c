import type { Problem } from "../problems.ts";
import { sortedEntries, type PartialStackFile } from "../schema/draft.ts";
import { formatKeyPath } from "../schema/messages.ts";

/**
 * Checks that no two datacenters, and no two application groups, share a slot: the number that determines their
 * servers' IP addresses.
 */
export function* checkAddressSlotsUnique({ datacenters, appServers }: PartialStackFile): Generator<Problem> {
  yield* checkDuplicateAddressSlots(
    sortedEntries(datacenters).map(([name, datacenter]) => ({
      path: formatKeyPath(["datacenters", name, "slot"]),
      owner: name,
      slot: datacenter?.slot,
    })),
  );
  yield* checkDuplicateAddressSlots(
    sortedEntries(appServers).flatMap(([name, group]) =>
      (group?.slots ?? []).map((slot, index) => ({
        path: formatKeyPath(["appServers", name, "slots", index]),
        owner: name,
        slot,
      })),
    ),
  );
}

function* checkDuplicateAddressSlots(entries: { path: string; owner: string; slot?: number }[]): Generator<Problem> {
  const owners = new Map<number, string>();
  for (const { path, owner, slot } of entries) {
    if (slot === undefined) continue;
    const other = owners.get(slot);
    if (other !== undefined) {
      yield {
        path,
        cause: `slot ${slot} is already used by \`${other}\`, so two servers would get the same address`,
        hint: "keep the slot of the deployed servers; give the other entry an unused slot, or omit its slot",
      };
    }
    owners.set(slot, other ?? owner);
  }
}
