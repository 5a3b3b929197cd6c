import { mapValues, omitUndefined, sortUnique } from "../base/collections.ts";
import { compileUrnPatterns, type PulumiTargets } from "../base/urnPatterns.ts";
import type { Problem } from "../config/problems.ts";
import { formatKeyPath, formatNameList } from "../config/schema/messages.ts";
import { listServers, type Plan, type PlannedAppServer } from "../plan/plan.ts";
import { ROLE_BY_COMPONENT_TYPE } from "../plan/servers.ts";
import { changedFiles } from "../push/render/bundle.ts";
import type { ScriptsWithRoles } from "../push/render/scripts.ts";
import type { Deployed, DeployedResource } from "../state/deployed.ts";
import {
  CLUSTER_TYPE,
  COPY_TO_REMOTE_TYPE,
  getServerRoleFromUrn,
  getUrnName,
  INSTANCE_TYPE,
  REMOTE_COMMAND_TYPE,
} from "../state/resources.ts";
import type { RolloutRecord } from "../state/rolloutRecord.ts";
import { APP_ENV_FILE, FIREWALL_FILE } from "../state/ServerFiles.ts";
import { HEALTH_CHECKS_FILE } from "../tiers/app/render/healthChecks.ts";
import { SHARED_MOUNT_UNIT_FILE } from "../tiers/app/render/sharedFolders.ts";
import type { Change } from "./change.ts";
import { hasPlannedScripts } from "./untouchedServers.ts";

/** A `pulumi up --target` that changes whole application servers, or no server at all. */
export interface PartialUpdate {
  /** IDs of the targeted servers. */
  servers: string[];
  /** The URNs of the deployed resources that Pulumi leaves as they are. */
  untargeted: ReadonlySet<string>;
}

/** The files of an application server that must agree with those of the load balancers, databases or storage. */
const FILES_SHARED_WITH_OTHER_ROLES = [APP_ENV_FILE, HEALTH_CHECKS_FILE, FIREWALL_FILE, SHARED_MOUNT_UNIT_FILE];

/**
 * Works out which servers `--target` or `--exclude` selects. Other selections than whole application servers are
 * refused, because they would skip steps that the rest of the rollout relies on.
 *
 * @returns no `partial` if the run covers all servers
 */
export function selectTargetedServers(
  { included, excluded, withDependents }: PulumiTargets,
  plan: Plan,
  deployed: Deployed,
): { partial?: PartialUpdate; problems: Problem[] } {
  const resources = [...deployed.resources, ...listFirstPushes(plan, deployed)];
  const [isIncluded, isExcluded] = [compileUrnPatterns(included), compileUrnPatterns(excluded)];
  const isTargeted = ({ urn }: DeployedResource): boolean => (included.length > 0 ? isIncluded(urn) : !isExcluded(urn));
  const steps = resources.filter(({ type }) =>
    [REMOTE_COMMAND_TYPE, COPY_TO_REMOTE_TYPE, INSTANCE_TYPE].includes(type),
  );
  const reachesDependents = withDependents && resources.some(({ urn }) => isIncluded(urn) || isExcluded(urn));
  if (!reachesDependents && steps.every(isTargeted)) return { problems: [] };
  const targeted = steps.filter(isTargeted);
  const servers = sortUnique(targeted.flatMap(({ server }) => server ?? []));
  const isOwnStep = ({ urn, server }: DeployedResource): boolean =>
    servers.some((id) => id === server && getUrnName(urn).startsWith(id));
  const coversWholeAppServers =
    targeted.every(({ urn }) => getServerRoleFromUrn(urn) === "app-server") &&
    steps.filter(isOwnStep).every(isTargeted);
  if (reachesDependents || !coversWholeAppServers) {
    const problem = {
      path: `(--${included.length > 0 ? "target" : "exclude"}${withDependents ? "-dependents" : ""})`,
      cause: "selects a part of the cluster that cannot be changed by itself",
      hint: "to change one application group, run: ha-cluster up GROUP. For anything else, run `pulumi up` without that option",
    };
    return { problems: [problem] };
  }
  const untargeted = new Set(resources.filter((each) => !isTargeted(each)).map(({ urn }) => urn));
  return { partial: { servers, untargeted }, problems: [] };
}

/** Predicts the configuration steps of new servers, which a pattern can match although the state lacks them. */
function listFirstPushes(plan: Plan, { configs, componentUrns }: Deployed): DeployedResource[] {
  const prefix = componentUrns[CLUSTER_TYPE]?.replace(/::[^:]*$/, "");
  if (prefix === undefined) return [];
  return listServers(plan).flatMap(({ id, role }) => {
    const [component] = Object.entries(ROLE_BY_COMPONENT_TYPE).find(([, each]) => each === role)!;
    const urn = `${[prefix, component, REMOTE_COMMAND_TYPE].join("$")}::${id}-config`;
    return id in configs ? [] : { urn, type: REMOTE_COMMAND_TYPE, server: id, dependencies: [] };
  });
}

/** Refuses to update a group by itself if that needs a change of any other server. */
export function checkPartialUpdate(
  { servers }: PartialUpdate,
  plan: Plan,
  change: Change,
  deployed: Deployed,
  { bundles, scripts }: { bundles: Readonly<Record<string, string>>; scripts: ScriptsWithRoles },
): Problem[] {
  const listChangedFiles = (id: string): string[] => changedFiles(deployed.configs[id]?.bundle ?? "", bundles[id]!);
  const pending = listServers(plan)
    .filter(({ id, role }) => role !== "app-server" && listChangedFiles(id).length > 0)
    .map(({ id }) => id);
  const stopped = [...change.resized, ...change.replaced, ...change.postponed].map(({ planned }) => planned.id);
  const findObstacle = (node: PlannedAppServer): string | undefined => {
    const { id, host, internal, uses } = node;
    if (!(id in deployed.configs) || (!host && !change.protectedServers.includes(id))) return `${id} must be set up`;
    if (!servers.includes(id)) return `--target leaves out ${id}`;
    if (stopped.includes(id)) return `${id} must be resized or replaced`;
    if (!hasPlannedScripts(plan, node, deployed, scripts)) return "its servers have another version of ha-cluster";
    if (Object.values(change.versions).some(({ length }) => length > 1) || change.logins[id]?.isDue === true)
      return "passwords or SSH logins change on all servers";
    if (change.transitions[id]?.open === true || change.backendTransition?.withoutReuse?.includes(internal) === true)
      return "the load balancers must be prepared for its new settings";
    const needsOthers =
      listChangedFiles(id).some((path) => FILES_SHARED_WITH_OTHER_ROLES.includes(path)) ||
      plan.stores.some((each) => uses.includes(each.store) && !(each.id in deployed.configs));
    return needsOthers && pending.length > 0 ? `it needs the changes of ${formatNameList(pending)}` : undefined;
  };
  const hint = "run `pulumi up`, which applies all pending changes";
  const removed = servers.filter((id) => !(id in bundles));
  if (removed.length > 0) return [{ path: "appServers", cause: `no longer has ${formatNameList(removed)}`, hint }];
  return listTargetedGroups(plan, servers).flatMap((group) => {
    const [obstacle] = plan.appServers.flatMap((node) => (node.group === group ? (findObstacle(node) ?? []) : []));
    const path = formatKeyPath(["appServers", group]);
    return obstacle === undefined ? [] : { path, cause: `cannot be changed by itself, because ${obstacle}`, hint };
  });
}

export function listTargetedGroups({ appServers }: Plan, servers: readonly string[]): string[] {
  return sortUnique(appServers.filter(({ id }) => servers.includes(id)).map(({ group }) => group));
}

/**
 * Limits a run's record to the targeted servers. For everything else it repeats the last record, so that the next run
 * still sees the pending changes as changes.
 *
 * @returns `completes`: whether all servers match the state once the targeted ones do
 */
export function limitRolloutRecord(
  record: RolloutRecord,
  { servers }: PartialUpdate,
  plan: Plan,
  { rollout: last, configs }: Pick<Deployed, "rollout" | "configs">,
): { record: RolloutRecord; completes: boolean } {
  const groups = listTargetedGroups(plan, servers);
  const merge = <T>(keys: string[], planned: Record<string, T> = {}, deployed: Record<string, T> = {}) =>
    mapValues({ ...deployed, ...planned }, (_, key) => (keys.includes(key) ? planned : deployed)[key]);
  const others = Object.keys(configs).filter((id) => !servers.includes(id));
  const settled = others.filter((id) => last.isComplete || last.settled?.includes(id) === true);
  const limited = omitUndefined({
    ...record,
    steps: record.steps.filter(({ id }) => servers.includes(id)),
    made: last.isComplete ? [] : record.made.filter((id) => id in last.possibleBundles),
    untouched: [...settled, ...(record.untouched ?? []).filter((id) => servers.includes(id))],
    versions: last.versions,
    certificates: last.certificates && { brought: last.certificates, before: last.certificates },
    served: last.served,
    expiredPermissions: last.expiredPermissions && { before: last.expiredPermissions, after: last.expiredPermissions },
    secrets: last.secrets && {
      ...last.secrets,
      environments: merge(groups, record.secrets?.environments, last.secrets.environments),
    },
    secretFiles: merge(servers, record.secretFiles, last.secretFiles),
  });
  // A run that stopped during a rotation has steps left that belong to no push.
  const isRotating = Object.values(last.versions ?? {}).some(({ length }) => length > 1);
  return { record: limited, completes: settled.length === others.length && limited.made.length === 0 && !isRotating };
}
