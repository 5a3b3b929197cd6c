import type { Plan, PlannedAppServer } from "../../../plan/plan.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { MIGRATION_COMMAND_PATH, TARGET_RELEASE_FILE } from "../release.ts";
import { APP_DATABASE_NAME } from "../../database/users/users.ts";
import type { MatchedServers, PlannedAndDeployedServer } from "../../../diff/matched.ts";

/**
 * Chooses the server of each group that runs `migrate`: the one that ran it last if it still exists, otherwise another
 * deployed server. A new server is the last choice, because it is configured after the others already run the release.
 *
 * @param unhealthy the host names of servers that are updated first. If one of them gets a new release, it migrates.
 */
export function assignDbMigrationServers(
  plan: Plan,
  { servers, configs }: Pick<Deployed, "servers" | "configs">,
  unhealthy: readonly string[] = [],
): Plan {
  const chosen = new Map<string, string>();
  // The Pulumi state can still hold a deleted server's configuration files, so check the server list instead.
  const deployedIds = new Set(servers.flatMap(({ id, pushed }) => (pushed ? [id] : [])));
  const isDeployed = ({ id, host }: PlannedAppServer): boolean =>
    host === undefined ? deployedIds.has(id) : id in configs;
  const preferences: ((node: PlannedAppServer) => boolean)[] = [
    (node) => isDeployed(node) && unhealthy.includes(node.hostname) && getsRelease(node, configs),
    (node) => isDeployed(node) && configs[node.id]?.has(MIGRATION_COMMAND_PATH) === true,
    isDeployed,
    () => true,
  ];
  for (const matches of preferences)
    for (const node of plan.appServers) if (!chosen.has(node.group) && matches(node)) chosen.set(node.group, node.id);
  return {
    ...plan,
    appServers: plan.appServers.map((node) => ({
      ...node,
      migrates: node.migrate !== undefined && chosen.get(node.group) === node.id,
    })),
  };
}

/**
 * Sorts application servers into rollout order. Existing hosts come first, because a whole group may be moving to them.
 * Deployed servers come before new ones, starting with the server that runs the migration, and then the unhealthy ones.
 */
export function sortAppServersForRollout(
  nodes: readonly PlannedAppServer[],
  {
    kept,
    configuredServers,
    unhealthy,
  }: Pick<MatchedServers, "kept"> & Record<"configuredServers" | "unhealthy", readonly string[]>,
): PlannedAppServer[] {
  const [deployedIds, onHosts] = [new Set(kept.map(({ planned }) => planned.id)), new Set(configuredServers)];
  const unhealthyGroups = nodes.filter(({ id }) => unhealthy.includes(id)).map(({ group }) => group);
  const rank = ({ id, host, group, migrates }: PlannedAppServer): number => {
    // A healthy server keeps the migration of such a group only if it has run already; see assignDbMigrationServers.
    const leads = migrates && (unhealthy.includes(id) || !unhealthyGroups.includes(group));
    return host === undefined ? 3 + rolloutRank(deployedIds.has(id), leads) : rolloutRank(onHosts.has(id), leads);
  };
  const healthRank = ({ id }: PlannedAppServer): number => Number(!unhealthy.includes(id));
  return nodes.toSorted((a, b) => rank(a) - rank(b) || healthRank(a) - healthRank(b));
}

/**
 * Returns the key of the server's chain: the application servers that are updated one at a time, and whose rollout
 * stops when one of them fails. Groups with the same release and database form one chain, because one group may run the
 * migration for all of them.
 */
export function releaseChainOf({ release, group, database = APP_DATABASE_NAME }: PlannedAppServer): string {
  return release === undefined ? `groups/${group}` : `${release} ${database}`;
}

/** Whether this run deploys a release, and the stack has another application group that can proceed if it fails. */
export function hasIndependentReleases({ appServers }: Plan, { configs }: Pick<Deployed, "configs">): boolean {
  return new Set(appServers.map(releaseChainOf)).size > 1 && appServers.some((node) => getsRelease(node, configs));
}

function getsRelease({ id, release }: PlannedAppServer, configs: Deployed["configs"]): boolean {
  return release !== undefined && !configs[id]?.readList(TARGET_RELEASE_FILE).includes(release);
}

function rolloutRank(isDeployed: boolean, migrates: boolean): number {
  if (!isDeployed) return 2;
  return migrates ? 0 : 1;
}

/**
 * IDs of the application servers to which the configured application release was already uploaded.
 *
 * @param recreated kept servers that will be recreated, and so lose their release
 */
export function findServersWithRelease(
  kept: readonly PlannedAndDeployedServer[],
  recreated: readonly PlannedAndDeployedServer[],
  { appServers }: Pick<Plan, "appServers">,
  { uploadedReleases, steps }: Pick<Deployed, "uploadedReleases" | "steps">,
): string[] {
  const hosts = appServers.filter(
    ({ id, host, release }) =>
      host &&
      release !== undefined &&
      uploadedReleases[id] === release &&
      steps.release[id]?.machine === host.login.hostKey,
  );
  const cloudServers = kept.flatMap(({ planned: node }) => {
    if (node.role !== "app-server" || recreated.some(({ planned }) => planned.id === node.id)) return [];
    return node.release !== undefined && uploadedReleases[node.id] === node.release ? [node.id] : [];
  });
  return [...hosts.map(({ id }) => id), ...cloudServers];
}
