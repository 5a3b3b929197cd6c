import type { Problem } from "../../config/problems.ts";
import { formatNameList, formatKeyPath } from "../../config/schema/messages.ts";
import type { Change } from "../change.ts";
import type { PlannedServer } from "../../plan/plan.ts";
import { isTiedToDatacenter } from "../../plan/servers.ts";

/** Refuses to configure a server that Nova failed to create. Every attempt would take minutes and then fail. */
export function checkFailedServers({ unfinished: pairs }: Change): Problem[] {
  return pairs
    .filter(({ current }) => current.failed !== undefined)
    .map(({ planned, current }) => ({
      path: configKeyForServer(planned),
      cause: `${current.hostname} could not be created: ${current.failed!}`,
      hint: `fix the cause (such as quota or zone capacity), then run \`pulumi refresh\` and \`pulumi up --replace '**:Instance::${planned.id}'\`. The server has not served traffic yet`,
    }));
}

/** Refuses to stop a server whose scripts are too old to drain it first, because its work in progress would be lost. */
export function checkDecommissionSupport({ resized, replaced, leaving }: Change): Problem[] {
  const stopped = [
    ...[...resized, ...replaced].map(({ current }) => current),
    ...leaving.filter(({ role, pushed }) => role !== "app-server" && pushed),
  ];
  const names = stopped.filter(({ supportsDecommission }) => !supportsDecommission).map(({ id }) => id);
  if (names.length === 0) return [];
  return [
    {
      path: findConfigKeyThatStopsServers({ resized, replaced }) ?? "datacenters",
      cause: `${formatNameList(names)} would be stopped, but the installed scripts cannot hand over first: the last \`pulumi up\` used an older release of ha-cluster`,
      hint: "first run `pulumi up` without this change, then make the change",
    },
  ];
}

/**
 * Refuses to stop servers during a datacenter removal or a two-step rollout. A database is only decommissioned while
 * all others are synced, and a two-step rollout needs all servers running.
 */
export function checkServerStopConflicts({ resized, replaced, leaving, transitions }: Change): Problem[] {
  const path = findConfigKeyThatStopsServers({ resized, replaced });
  const hint = "use two runs, one for each change";
  if (path === undefined) return [];
  if (leaving.some((each) => isTiedToDatacenter(each) && each.pushed))
    return [{ path, cause: "would stop servers in the same run that removes a datacenter", hint }];
  const moving = Object.entries(transitions).find(([, { isDue }]) => isDue);
  if (moving)
    return [
      {
        path,
        cause: `would stop servers in the same run as a two-step change that needs all servers running (${moving[0]}: ${moving[1].label})`,
        hint,
      },
    ];
  return [];
}

/** The configuration key that causes servers to be stopped, if any. */
function findConfigKeyThatStopsServers({
  resized,
  replaced,
}: Pick<Change, "resized" | "replaced">): string | undefined {
  return replaced.length > 0 ? "mayReplace" : resized[0] && configKeyForFlavor(resized[0].planned);
}

export function configKeyForFlavor(node: PlannedServer): string {
  return configKeyForRoleSetting(node, node.guest ? "guest" : "flavor");
}

/** The configuration key that sets the image for this server's role or group. */
export function configKeyForImage(node: PlannedServer): string {
  return configKeyForRoleSetting(node, "image");
}

export function configKeyForBootVolume(node: PlannedServer): string {
  return configKeyForRoleSetting(node, "bootVolume");
}

function configKeyForRoleSetting(node: PlannedServer, key: "flavor" | "image" | "bootVolume" | "guest"): string {
  switch (node.role) {
    case "host":
      return key === "image" ? key : `machines.compact.${key}`;
    case "load-balancer":
      return `loadBalancers.${key}`;
    case "database":
    case "witness":
      return `database.${key}`;
    case "store":
      return `stores.${node.store}.${key}`;
    case "storage":
      return `storage.${key}`;
    case "app-server":
      return formatKeyPath(["appServers", node.group, key]);
  }
}

/** The configuration key that defines a server. */
export function configKeyForServer(planned: PlannedServer): string {
  if (planned.role === "storage") return "storage";
  if (planned.role === "store") return `stores.${planned.store}`;
  return planned.role === "app-server"
    ? formatKeyPath(["appServers", planned.group])
    : formatKeyPath(["datacenters", planned.datacenter]);
}
