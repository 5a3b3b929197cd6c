import { describeRootDisk, withPlannedGrowth } from "../base/bootVolume.ts";
import { type Plan, type PlannedServer, listServers } from "../plan/plan.ts";
import {
  type Deployed,
  type ServerResource,
  type ActiveSecretVersions,
  PUSH_STEPS,
  type PushStep,
} from "../state/deployed.ts";
import { describeLostAccess } from "../tiers/balancer/diff/describeLostAccess.ts";
import { type BackendTransition, planBackendTransition } from "../tiers/balancer/diff/backendTransition.ts";
import { type SshAccessChanges, planSshAccess } from "./logins.ts";
import { type TemporaryServerConfig, planTemporaryConfigs, planConnectionDrainPause } from "./transitions.ts";
import { findServersWithRelease, hasIndependentReleases } from "../tiers/app/diff/releases.ts";
import { type ZoneCapacity, type ZoneMovePlan, applyZoneMoveOrder, planZoneMoves } from "./zoneMoves.ts";
import { differOnlyInAccounts, listQuorumMembers, planAccountLock } from "../tiers/database/diff/groupDatabases.ts";
import { type PasswordRotation, planPasswordRotation, activeSecretVersions } from "./secretVersions.ts";
import { mayBeBlockedByPeerFirewall } from "./departures.ts";
import { findOutdatedPrefixLengths } from "./sshRoutes.ts";
import { listIrreplaceableResources } from "./irreplaceable.ts";
import type { MatchedServers, PlannedAndDeployedServer } from "./matched.ts";
import { computePushTrigger, REMOVAL_REASON } from "../state/pushTriggers.ts";
import { formatSshUserAndKeyVersions, parseSshUserAndKeyVersions } from "../state/login.ts";
import { mapValues } from "../base/collections.ts";
import { type OneTimeStep, planOneTimeStep } from "./oneTimeStep.ts";
import { type PermissionStatus, sortOutPermissions } from "./permissions.ts";
import { hasCloud, ownsServers } from "../base/machineSources.ts";

/** A server that will be resized or recreated. */
export interface ServerResizeOrReplacement extends PlannedAndDeployedServer {
  /** One text for each difference between the deployed and the configured flavor, image, root disk or zone. */
  reasons: string[];
}

/** What the operator has explicitly allowed or reported for this `pulumi up`. */
export interface OperatorOverrides {
  /**
   * The `database.tls` mode that the servers already use, according to the operator. Overrides the state; see
   * checks/tls.ts.
   */
  deployedDatabaseTls?: string;
  /** IDs of the databases that may be deleted, from the stack file. */
  mayDelete: readonly string[];
  /** IDs of the servers that may be recreated with a new image or in a new zone, from the stack file. */
  mayReplace: readonly string[];
  mayDestroy?: boolean;
  /** Host names of the servers that were passed to `ha-cluster replace` or `pulumi up --replace`. */
  mayRepair: readonly string[];
  /** The URNs that were passed to `pulumi up --replace`. They may contain wildcards. */
  replaceTargets?: readonly string[];
  /**
   * IDs of permanently unreachable servers that may be deleted without being drained first. Ignored for servers that
   * stay in the plan.
   */
  lostServers?: readonly string[];
  /** Host names of the servers that Nova has rebuilt from their user data, as detected by `ha-cluster verify`. */
  rebuilt?: readonly string[];
  /** Host names of the unhealthy servers, according to `ha-cluster verify` or the load balancers. */
  unhealthy?: readonly string[];
}

/** Live data from the OpenStack API. If an image or zone was not queried, its name in the Pulumi state is used. */
export interface CloudFacts {
  /** Glance image IDs, by image name. */
  images: Record<string, string>;
  /** The availability zone that Nova reports for each server, by server ID. */
  zones: Record<string, string>;
  /**
   * Which availability zones have capacity for one more server of a role. Tested only by `pulumi up`, and only if a
   * server must move into an occupied zone.
   */
  zoneCapacity?: ZoneCapacity;
  /**
   * The flavor names that Nova reports for the servers whose flavor the provider cannot read, by server ID. The name is
   * undefined if the server was deleted too.
   */
  retiredFlavors?: Record<string, string | undefined>;
  /** The sizes in GiB to which the boot volumes have grown, by server ID. */
  bootVolumeSizes?: Record<string, number>;
  /** IDs of the stopped or deleted servers. Queried only by `up`, and only before a password rotation. */
  stoppedServers?: readonly string[];
  /** Whether to enable port security on the cluster's networks: only in a first deployment, if Neutron supports it. */
  enablesPortSecurity?: boolean;
}

export const NO_OPERATOR_OVERRIDES: OperatorOverrides = { mayDelete: [], mayReplace: [], mayRepair: [] };

export const NO_CLOUD_FACTS: CloudFacts = { images: {}, zones: {} };

/** What one `pulumi up` would do to the servers, computed from the plan and the state. */
export interface Change
  extends
    MatchedServers,
    SshAccessChanges,
    Pick<Deployed, "isBootstrapped" | "bootstrappedGroups">,
    Pick<CloudFacts, "enablesPortSecurity"> {
  /** Whether the stack has no servers yet. */
  isFirstDeployment: boolean;
  /** One text for each way in which clients lose access to something that is served today. */
  lostAccess: string[];
  /** IDs of all servers and existing hosts that have received a configuration. */
  configuredServers: string[];
  /** IDs of the deployed servers that must not be recreated merely because their Neutron ports were deleted. */
  protectedServers: string[];
  /**
   * IDs of the unreachable servers: those that are stopped, that `ha-cluster replace` will recreate, or that are being
   * removed and were reported as lost.
   */
  unreachable: string[];
  /** The deployed servers that Nova stops in order to resize them. */
  resized: ServerResizeOrReplacement[];
  /** The deployed servers that are deleted and recreated, in replacement order. */
  replaced: ServerResizeOrReplacement[];
  /** The deployed servers whose boot volume is extended while they run. */
  growing: PlannedAndDeployedServer[];
  /** The resources that this run must not replace, whatever the provider finds. */
  irreplaceable: ServerResource[];
  /** The servers that stay, and whose flavor the provider cannot read. */
  onRetiredFlavor: PlannedAndDeployedServer[];
  /** The replaced load balancers and databases that move to a new zone. */
  zoneMoves: ZoneMovePlan;
  /** The servers whose resize or replacement waits until every missing or partly configured server is in service. */
  postponed: ServerResizeOrReplacement[];
  /** The servers that were never fully configured, and are recreated because their image, root disk or zone changed. */
  recreatedUnfinished: ServerResizeOrReplacement[];
  /** Glance IDs of the queried images, by name. Two builds of an image may share a name. */
  images: Record<string, string>;
  /**
   * IDs of the deployed servers that have an outdated prefix length for the internal network. Until these servers are
   * updated, they route traffic for the new addresses through their gateway.
   */
  outdatedPrefixLength: string[];
  /**
   * IDs of the servers that an interrupted `pulumi up` took out of service for deletion, but that are back in the stack
   * file. Their peers may have removed them, and must add them again before they return to service.
   */
  rejoining: string[];
  /** IDs of the servers that stay in the plan and that are unhealthy or drained. */
  unhealthy: string[];
  /** The entries of `mayReplace` that have not expired. */
  mayReplace: readonly string[];
  permissions: PermissionStatus;
  /** The pending or most recent step that takes a server out of service before it is stopped or removed, by ID. */
  decommissions: Record<string, OneTimeStep>;
  /**
   * The events that make Pulumi repeat each server's configuration push and health check, by server ID: a
   * decommissioning, a two-step rollout or an interrupted run. Only the latter also repeats the other steps of a push.
   * Entries for servers being removed are unused.
   */
  pushTriggers: Record<PushStep, Record<string, string>>;
  /** Each server's temporary configuration in the current or most recent two-step rollout, by server ID. */
  transitions: Record<string, TemporaryServerConfig>;
  /** The wait for old connections to close, after the load balancers are updated and before the applications are. */
  pause?: OneTimeStep;
  backendTransition?: BackendTransition;
  versions: ActiveSecretVersions;
  /** The rotation of the database password. Absent if the password was never rotated. */
  password?: PasswordRotation;
  /** The step that locks the database accounts that no group uses. Absent if no group ever had its own. */
  accountLock?: OneTimeStep;
  /** Whether the database servers get new databases or accounts, and nothing that could restart them. */
  changesOnlyDatabaseAccounts: boolean;
  /** The step that installs a new server's packages ahead of its turn, by server ID. */
  packageInstalls: Record<string, OneTimeStep>;
  /** IDs of the application servers to which the configured application release was already uploaded. */
  serversWithRelease: string[];
  /** Whether the other application groups proceed when one fails. False in a run that resizes or replaces servers. */
  isolatesAppGroups: boolean;
}

export function matchServers(
  plan: Plan,
  deployed: Deployed,
  { retiredFlavors = {}, bootVolumeSizes = {} } = NO_CLOUD_FACTS,
): MatchedServers {
  const planned = managedServers(plan);
  const deployedById = new Map(deployed.servers.map((each) => [each.id, each]));
  const ids = new Set(planned.map(({ id }) => id));
  const pairs = planned.flatMap((node): PlannedAndDeployedServer[] => {
    const found = deployedById.get(node.id);
    if (!found) return [];
    // An unknown flavor is no reason for a resize.
    const flavor = (node.id in retiredFlavors ? retiredFlavors[node.id] : found.flavor) || node.flavor!;
    const bootVolume = found.bootVolume && {
      ...found.bootVolume,
      size: bootVolumeSizes[node.id] ?? found.bootVolume.size,
    };
    // A guest is wherever its host is.
    const zone = found.guest ? node.availabilityZone : found.zone;
    return [{ planned: node, current: { ...found, flavor, zone, ...(bootVolume && { bootVolume }) } }];
  });
  const kept = pairs.filter((pair) => pair.current.pushed);
  return {
    created: planned.filter(({ id }) => !deployedById.has(id)),
    kept,
    unfinished: pairs.filter((pair) => !pair.current.pushed),
    leaving: deployed.servers.filter(({ id }) => !ids.has(id)),
    rezoned: kept.filter((pair) => pair.planned.availabilityZone !== pair.current.zone),
  };
}

export function computeClusterChange(
  plan: Plan,
  deployed: Deployed,
  overrides: OperatorOverrides = NO_OPERATOR_OVERRIDES,
  cloud: CloudFacts = NO_CLOUD_FACTS,
): Change {
  const {
    mayDestroy = false,
    mayRepair,
    replaceTargets = [],
    lostServers = [],
    rebuilt = [],
    unhealthy = [],
  } = overrides;
  const servers = matchServers(plan, deployed, cloud);
  const { created, kept, unfinished, leaving } = servers;
  const unedited = kept
    .filter((pair) => describeReasonsToRecreate(pair, cloud, { byName: true }).length === 0)
    .map(({ planned }) => planned.id);
  const permissions = sortOutPermissions({ mayReplace: overrides.mayReplace, mayDestroy }, deployed, unedited);
  const { mayReplace } = permissions.valid;
  const lost = [
    ...created.filter(({ id }) => deployed.serversWithoutInstance.includes(id)),
    ...unfinished.map((pair) => pair.planned),
  ];
  const wanted = kept.flatMap((pair): ServerResizeOrReplacement[] => {
    const reasons = mayReplace.includes(pair.planned.id) ? describeReasonsToRecreate(pair, cloud) : [];
    return reasons.length > 0 ? [{ ...pair, reasons }] : [];
  });
  const toResize = kept.flatMap((pair): ServerResizeOrReplacement[] =>
    pair.planned.flavor === pair.current.flavor || wanted.some((each) => each.planned.id === pair.planned.id)
      ? []
      : [{ ...pair, reasons: [`${pair.current.flavor} to ${pair.planned.flavor ?? ""}`] }],
  );
  const repaired = deployed.servers.filter(({ hostname }) => mayRepair.includes(hostname)).map(({ id }) => id);
  const isBeingRepaired = ({ current: { id, guest } }: PlannedAndDeployedServer): boolean =>
    repaired.includes(id) || (guest !== undefined && repaired.includes(guest.host));
  const [replaced, resized, postponed] = lost.length > 0 ? [[], [], [...wanted, ...toResize]] : [wanted, toResize, []];
  const zoneMoves = planZoneMoves(kept, replaced, cloud.zones, cloud.zoneCapacity ?? {});
  // A server that an interrupted run has decommissioned, and that a peer may have removed since, cannot repeat the
  // step: it queries the peers, whose firewalls now drop this server.
  const toRemove = leaving.filter(
    (each) => !each.isDecommissioned || !mayBeBlockedByPeerFirewall(each, kept, deployed),
  );
  const stopReasons = new Map([
    ...[...resized, ...replaced].map(({ current, reasons }) => [current.id, reasons.join(", ")] as const),
    ...toRemove.map(({ id }) => [id, REMOVAL_REASON] as const),
  ]);
  const decommissions: Change["decommissions"] = {};
  for (const { id, labels } of [...kept.map(({ current }) => current), ...leaving]) {
    const step = planOneTimeStep(stopReasons.get(id), labels.farewell);
    if (step) decommissions[id] = step;
  }
  const transitions = planTemporaryConfigs(plan, kept, deployed);
  const pause = planConnectionDrainPause(transitions, kept, deployed);
  const backendTransition = planBackendTransition(plan, deployed);
  const existing = [...kept, ...unfinished];
  const reachable = existing.filter((pair) => !isBeingRepaired(pair));
  const recreatedUnfinished = unfinished.flatMap((pair): ServerResizeOrReplacement[] => {
    const reasons = pair.current.adopted ? [] : describeReasonsToRecreate(pair, cloud, { byName: true });
    return reasons.length > 0 ? [{ ...pair, reasons }] : [];
  });
  const recreated = [...replaced, ...recreatedUnfinished, ...existing.filter(isBeingRepaired)].map(
    ({ planned }) => planned.id,
  );
  const hasRetiredFlavor = (id: string): boolean =>
    id in (cloud.retiredFlavors ?? {}) ||
    (hasCloud(plan) && deployed.servers.some((each) => each.id === id && each.flavor === ""));
  const keys = existing.flatMap(({ current: { user } }) =>
    user === undefined ? [] : [parseSshUserAndKeyVersions(user)],
  );
  const versions = activeSecretVersions(plan.secretVersions, deployed, keys);
  const password = kept.some(({ planned }) => planned.role === "database")
    ? planPasswordRotation(versions, deployed)
    : undefined;
  const accountLock = planAccountLock(plan, deployed);
  const { number, isComplete, settled = [] } = deployed.rollout;
  const computeTriggers = (step: PushStep): Record<string, string> =>
    mapValues(deployed.steps[step], ({ trigger }, id) => {
      const rollout = { number, isComplete: isComplete || settled.includes(id) };
      const events = step === "config" ? [decommissions[id], transitions[id]].filter((each) => each !== undefined) : [];
      const isDue = events.some((each) => each.isDue);
      return computePushTrigger(
        trigger,
        events.map(({ label }) => label),
        isDue,
        rollout,
      );
    });
  const pushTriggers = Object.fromEntries(
    PUSH_STEPS.map((step) => [step, computeTriggers(step)]),
  ) as Change["pushTriggers"];
  const isUndisturbed = ({ id, hostname }: PlannedServer): boolean =>
    kept.some(({ planned }) => planned.id === id) &&
    !recreated.includes(id) &&
    !unhealthy.includes(hostname) &&
    pushTriggers.config[id] === deployed.steps.config[id]?.trigger;
  return {
    isFirstDeployment: deployed.servers.length === 0,
    lostAccess: describeLostAccess(plan, deployed),
    configuredServers: Object.keys(deployed.configs),
    isBootstrapped: deployed.isBootstrapped,
    bootstrappedGroups: deployed.bootstrappedGroups,
    ...servers,
    mayReplace,
    protectedServers: kept.filter((pair) => !isBeingRepaired(pair)).map(({ planned }) => planned.id),
    unreachable: [
      ...kept
        .filter(
          (pair) =>
            isBeingRepaired(pair) ||
            cloud.stoppedServers?.includes(pair.current.guest?.host ?? pair.planned.id) === true,
        )
        .map(({ planned }) => planned.id),
      ...leaving.map(({ id }) => id).filter((id) => lostServers.includes(id)),
    ],
    resized,
    replaced: applyZoneMoveOrder(replaced, zoneMoves.steps, ({ planned }) => planned.id),
    // `ha-cluster replace` must work even if the cloud cannot extend the other servers' volumes.
    growing: kept.filter(
      ({ planned, current }) =>
        mayRepair.length === 0 &&
        !recreated.includes(planned.id) &&
        (planned.bootVolume?.size ?? 0) > (current.bootVolume?.size ?? Infinity),
    ),
    zoneMoves,
    postponed,
    recreatedUnfinished,
    irreplaceable: listIrreplaceableResources(
      deployed,
      recreated,
      replaced.map(({ planned }) => planned),
      replaceTargets,
    ),
    onRetiredFlavor: existing.filter(({ planned: { id } }) => hasRetiredFlavor(id) && !recreated.includes(id)),
    images: cloud.images,
    enablesPortSecurity: cloud.enablesPortSecurity,
    outdatedPrefixLength: findOutdatedPrefixLengths(plan, kept, deployed),
    rejoining: kept.filter(({ current }) => current.isDecommissioned).map(({ planned }) => planned.id),
    unhealthy: [...kept.map(({ current }) => current), ...plan.appServers.filter(({ host }) => host)]
      .filter(({ hostname }) => unhealthy.includes(hostname))
      .map(({ id }) => id),
    permissions,
    decommissions,
    pushTriggers,
    transitions,
    ...(pause && { pause }),
    ...(backendTransition && { backendTransition }),
    versions,
    ...(password && { password }),
    ...(accountLock && { accountLock }),
    changesOnlyDatabaseAccounts:
      password?.isDue !== true && differOnlyInAccounts(plan, deployed) && listQuorumMembers(plan).every(isUndisturbed),
    packageInstalls: planPackageInstalls(servers, number + 1),
    serversWithRelease: findServersWithRelease(kept, [...replaced, ...kept.filter(isBeingRepaired)], plan, deployed),
    isolatesAppGroups: resized.length + replaced.length === 0 && hasIndependentReleases(plan, deployed),
    ...planSshAccess(formatSshUserAndKeyVersions(plan), versions, { existing, reachable, rebuilt }),
  };
}

/** An imported server may be in service, although the state has no configuration for it. */
function planPackageInstalls({ created, unfinished, kept }: MatchedServers, run: number): Change["packageInstalls"] {
  const empty = [...created, ...unfinished.flatMap(({ planned, current }) => (current.adopted ? [] : planned))];
  const earlier = [...kept, ...unfinished].flatMap(({ current: { id, labels } }): [string, OneTimeStep][] =>
    labels.packages === undefined ? [] : [[id, { label: labels.packages, isDue: false }]],
  );
  const due = empty.map(({ id }): [string, OneTimeStep] => [id, { label: `rollout ${run}`, isDue: true }]);
  return Object.fromEntries([...earlier, ...due]);
}

/** The servers that `ha-cluster replace` deletes and recreates. */
export function serversToRepair({
  kept,
  protectedServers,
}: Pick<Change, "kept" | "protectedServers">): PlannedAndDeployedServer[] {
  return kept.filter(({ planned }) => !protectedServers.includes(planned.id));
}

/** Leaves out the guests, which are no concern of the cloud. */
export function omitGuests<T extends Partial<Change>>(change: T): T {
  const isGuest = (each: unknown): boolean => {
    const { planned, guest } = each as { planned?: PlannedServer; guest?: unknown };
    return (planned?.guest ?? guest) !== undefined;
  };
  return mapValues(change, (value) => (Array.isArray(value) ? value.filter((each) => !isGuest(each)) : value)) as T;
}

/** The servers that this run creates or recreates. */
export function serversToCreate(change: Change): PlannedServer[] {
  const recreated = [...change.replaced, ...change.recreatedUnfinished, ...serversToRepair(change)];
  return [...new Set([...change.created, ...recreated.map(({ planned }) => planned)])];
}

/**
 * Lists the differences in image, root disk and zone, which can only be changed by recreating the server.
 *
 * @param options.byName treat images with the same name as equal, so that a newer build does not recreate an unfinished
 * server
 */
export function describeReasonsToRecreate(
  { planned, current }: PlannedAndDeployedServer,
  { images, zones }: CloudFacts,
  { byName = false }: { byName?: boolean } = {},
): string[] {
  const wanted = images[planned.image ?? ""];
  const sameName = (planned.image ?? "") === current.image;
  const sameImage = wanted === undefined ? sameName : wanted === current.imageId || (byName && sameName);
  const zone = zones[planned.id] ?? current.zone;
  const [oldDisk, newDisk] = [describeRootDisk(current.bootVolume), describeRootDisk(planned.bootVolume)];
  // The disk of an unfinished server cannot be grown over SSH.
  const grown = current.pushed ? withPlannedGrowth(current.bootVolume, planned.bootVolume) : current.bootVolume;
  return [
    ...(sameImage
      ? []
      : [`image ${formatImage(current.image, current.imageId)} to ${formatImage(planned.image ?? "", wanted)}`]),
    ...(describeRootDisk(grown) === newDisk ? [] : [`${oldDisk} to ${newDisk}`]),
    ...(zone === planned.availabilityZone ? [] : [`zone ${zone} to ${planned.availabilityZone}`]),
  ];
}

/** Formats an image's name with its short ID, because cloud providers reuse the name for newer builds. */
function formatImage(name: string, id: string | undefined): string {
  return id === undefined ? name : `${name} (${id.slice(0, 8)})`;
}

/** The servers that ha-cluster owns, in rollout order. Empty for a stack of existing hosts. */
export function managedServers(plan: Plan): PlannedServer[] {
  return ownsServers(plan) ? listServers(plan) : [];
}
