import type { Problem } from "../../config/problems";
import { listNames, pathText } from "../../config/schema/messages";
import { isWebSocketBackend } from "../../plan/haproxy";
import type { Plan } from "../../plan/plan";
import type { Change } from "../change";
import type { Deployed } from "../deployed";
import { isOfStore } from "../../tiers/store/stores";

/** The backend whose servers {@link departures} looks after. */
const DATABASE = "database";

/** Clients of a name must find somebody there all along: nothing may be new on both sides of it at once. */
export function endpoints(plan: Plan, deployed: Deployed, { kept }: Change): Problem[] {
  const standing = new Set(kept.map(({ planned }) => planned.hostname));
  const problems: Problem[] = [];
  const backends = (plan.loadBalancers[0]?.haproxy.backends ?? []).filter(({ name }) => !isWebSocketBackend(name));
  const before = backendsOf(deployed).filter((name) => !isOfStore(name) && !isWebSocketBackend(name));
  // Whose clients are still there, maybe under a new name.
  const goes = before.find((name) => isServed(name, deployed) && !backends.some((each) => each.name === name));
  for (const { name, servers } of backends) {
    // Where all are lost, they have to be made anew.
    const renamed = goes !== undefined && !before.includes(name);
    if (name === DATABASE || isOfStore(name) || servers.some((each) => standing.has(each.name))) continue;
    if (!renamed && !isServed(name, deployed)) continue;
    const group = plan.appServers.find(({ hostname }) => hostname === servers[0]?.name);
    const gone = deployed.foundedGroups.filter((each) => !plan.appServers.some((app) => app.serversNamed === each));
    problems.push({
      path: pathText(["services", name, "servers"]),
      cause: `every server behind \`${name}\` would be new (${listNames(servers.map((each) => each.name))}): nobody answers until they are made, 503 for minutes${renamed ? `, also to clients of \`${goes}\`, which goes in the same run` : ""}`,
      mend: `${
        !group || gone.length !== 1
          ? ""
          : `if it is the group \`${gone[0]!}\` under another name, add \`${pathText(["appServers", group.group, "serversNamed"])}: ${gone[0]!}\`, and no server is touched; if not, `
      }in two runs: first add the new group beside the old one, \`pulumi up\`, deploy your application there; then name it here and remove the old one`,
    });
  }
  return problems;
}

/** Of the haproxy.cfg that runs. */
function backendsOf({ bundles }: Deployed): string[] {
  return [
    ...new Set(
      Object.values(bundles).flatMap((text) => [...text.matchAll(/^backend (\S+)$/gm)].map(([, name]) => name!)),
    ),
  ];
}

/** Whether a server that stands, and was pushed to, is behind this name in the haproxy.cfg that runs. */
function isServed(backend: string, { bundles, servers }: Deployed): boolean {
  const section = new RegExp(`^backend ${backend}\\n((?: .*\\n)*)`, "m");
  const behind = Object.values(bundles).flatMap((text) => [
    ...(section.exec(text)?.[1] ?? "").matchAll(/^ +server (\S+)/gm),
  ]);
  const pushed = new Set(servers.filter((each) => each.pushed).map(({ hostname }) => hostname));
  return behind.some(([, name]) => pushed.has(name!));
}
