import type { Problem } from "../../../config/problems.ts";
import { formatNameList, formatKeyPath } from "../../../config/schema/messages.ts";
import type { Plan } from "../../../plan/plan.ts";
import { datacenterOf } from "../../../diff/checks/departures.ts";
import type { Change } from "../../../diff/change.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { isStoreHaproxySection } from "../../store/stores.ts";

/** The name of HAProxy's database backend. This file skips that backend, because departures.ts checks its servers. */
const DATABASE_BACKEND = "database";

/**
 * Refuses a change that replaces all servers of a service at once, because its clients would get no response in the
 * meantime.
 */
export function checkServiceContinuity(plan: Plan, deployed: Deployed, change: Change): Problem[] {
  const keptHostnames = new Set(change.kept.map(({ planned }) => planned.hostname));
  const problems: Problem[] = [];
  const movedGroups = findMovedGroups(plan, deployed, change);
  for (const [group, servers] of movedGroups) {
    if (servers.length === 0) continue;
    problems.push({
      path: formatKeyPath(["appServers", group, "perDatacenter"]),
      cause: `keeps none of the group's servers (${formatNameList(servers)}), so the new ones could not take over from them`,
      hint: "use two runs: first add the new servers, then remove the old ones",
    });
  }
  const backends = plan.loadBalancers[0]?.haproxy.backends ?? [];
  const deployedBackends = Object.values(deployed.configs).flatMap((config) => config.backends);
  const configured = new Set(deployed.servers.filter(({ pushed }) => pushed).map(({ hostname }) => hostname));
  const hasDeployedServer = (backend: string): boolean =>
    deployedBackends.some(({ name, servers }) => name === backend && servers.some((each) => configured.has(each.name)));
  // Earlier versions gave some services a second backend for WebSockets.
  const before = deployedBackends
    .map(({ name }) => name)
    .filter((name) => !isStoreHaproxySection(name) && !name.endsWith("_websockets"));
  // An HAProxy backend that this `pulumi up` removes. Its clients may be moving to a renamed backend.
  const removedBackend = before.find((name) => hasDeployedServer(name) && !backends.some((each) => each.name === name));
  for (const { name, servers } of backends) {
    // Treat a new HAProxy backend as a rename if another backend is removed. Otherwise, a backend without deployed
    // servers has no clients to interrupt, so all its servers may be new.
    const renamed = removedBackend !== undefined && !before.includes(name);
    if (
      name === DATABASE_BACKEND ||
      isStoreHaproxySection(name) ||
      servers.some((each) => keptHostnames.has(each.name))
    )
      continue;
    if (!renamed && !hasDeployedServer(name)) continue;
    const group = plan.appServers.find(({ hostname }) => hostname === servers[0]?.name);
    if (group && movedGroups.has(group.group)) continue;
    const removedGroups = deployed.bootstrappedGroups.filter(
      (each) => !plan.appServers.some((app) => app.serversNamed === each),
    );
    problems.push({
      path: formatKeyPath(["services", name, "servers"]),
      cause: `every server behind \`${name}\` would be new (${formatNameList(servers.map((each) => each.name))}): clients would get 503 for minutes, until the servers are created${renamed ? `. This includes clients of \`${removedBackend}\`, which is removed in the same run` : ""}`,
      hint: `${
        !group || removedGroups.length !== 1
          ? ""
          : `if you renamed the group \`${removedGroups[0]!}\`, add \`${formatKeyPath(["appServers", group.group, "serversNamed"])}: ${removedGroups[0]!}\` to keep its servers. Otherwise, `
      }use two runs: add the new group while keeping the old one, run \`pulumi up\` and deploy your application to it. Then point this service at the new group and remove the old one`,
    });
  }
  return problems;
}

/** Finds the groups whose servers all move to other datacenters, each with the old servers that are not declared lost. */
function findMovedGroups(
  plan: Plan,
  deployed: Deployed,
  { kept, leaving, unreachable }: Change,
): Map<string, string[]> {
  const datacenters = deployed.servers.filter(({ role }) => role === "load-balancer").map(({ id }) => datacenterOf(id));
  const moved = new Map<string, string[]>();
  if (kept.length === 0) return moved;
  for (const [group, servers] of Map.groupBy(plan.appServers, (each) => each.group)) {
    if (kept.some(({ planned }) => servers.some(({ id }) => id === planned.id))) continue;
    const old = datacenters.flatMap((datacenter) =>
      leaving
        .filter(({ id, pushed }) => pushed && id.replace(/-\d+$/, "") === `${servers[0]!.serversNamed}-${datacenter}`)
        .map(({ id }) => ({ id, isLost: unreachable.includes(id) || unreachable.includes(`lb-${datacenter}`) })),
    );
    if (old.length > 0)
      moved.set(
        group,
        old.flatMap(({ id, isLost }) => (isLost ? [] : id)),
      );
  }
  return moved;
}
