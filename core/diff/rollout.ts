import type { SampleAppFiles } from "../tiers/app/samples";
import { digestPem } from "../plan/lint/chain";
import type { Plan, PlannedServer } from "../plan/plan";
import { listDistinctSites, planServedSite, type ServedSite } from "../plan/servedSite";
import { readServedSites } from "./readServedSites";
import { isBackendTransitionDue } from "./backendTransition";
import { rerunReasonAfterInterruption } from "./pushTriggers";
import type { Change } from "./change";
import type { Deployed, StateResource, LastRollout, ActiveSecretVersions } from "./deployed";
import { renderConfigTextByServer, diffBundles, applyBundleDiff } from "./files";
import { releaseChainOf, sortAppServersForRollout } from "./releases";
import { sortForUpdate, type UpdateOrderFacts } from "./zoneMoves";
import { selectSecretVersionsToRecord } from "./secretVersions";
import { getStoreNameOfServer } from "../tiers/store/stores";
import { renderTemporaryBundle } from "./transitions";
import { jumpHostDatacenterOf } from "../plan/servers";

/**
 * The record of planned server updates that `pulumi up` saves in the state before it changes anything. The property
 * names are stored and must not change.
 */
export interface RolloutRecord extends Pick<LastRollout, "by" | "note" | "secrets"> {
  number: number;
  /** The configuration files that earlier interrupted runs may have left on each server, by server ID. */
  left: LastRollout["possibleBundles"];
  /** The configuration updates of already deployed servers, in rollout order. */
  steps: RolloutStep[];
  /** IDs of the servers that have never been configured. */
  made: string[];
  /** IDs of the servers that this run sends nothing to. Absent for a targeted run, and in older records. */
  untouched?: string[];
  versions?: ActiveSecretVersions;
  /**
   * Digests of the certificates that this run deploys, and of those that may be deployed already. `before` is absent if
   * unknown.
   */
  certificates?: { brought: string[]; before?: string[] };
  /** What this run's plan serves, followed by what the load balancers may have served before. */
  served?: ServedSite[];
}

interface RolloutStep {
  id: string;
  /**
   * Set if this step installs a temporary configuration: a description such as "port 8080 to 9090", which always
   * differs from the server's previous description.
   */
  between?: string;
  /**
   * The comment that the server's configuration Command has in the Pulumi state once this step has completed. Set only
   * if the step changes no files, because comparing files then cannot show whether it ran.
   */
  after?: string;
  /**
   * The stage number and name of the sequence that this step belongs to. A step starts only after the earlier steps of
   * its sequence, and all steps of lower stages, have completed.
   */
  chain: [number: number, name: string];
  text: string;
  /**
   * Set if `text` contains only the differences from the server's deployed configuration files; see
   * {@link compactRolloutRecord}.
   */
  partly?: true;
}

/**
 * What the Pulumi state records about completed configuration pushes, by server ID: the files, the description of the
 * last two-step change, and the rerun reason.
 */
type CompletedPushes = Record<"bundles" | "transitionLabels" | "after", Readonly<Record<string, string | undefined>>>;

/**
 * Determines whether the last `pulumi up` completed, and which files and secrets it may have left on the servers.
 *
 * @param record the record saved by the cluster component. Absent if the last run used an ha-cluster version that kept
 * none.
 * @param end the run number that was saved at the end of the last completed run
 * @param interrupted Pulumi's pending Commands by name, used only if there is no record
 */
export function readLastRollout(
  record: RolloutRecord | undefined,
  end: number | undefined,
  interrupted: ReadonlyMap<string, StateResource>,
  arrived: CompletedPushes,
): LastRollout {
  if (record) {
    const { number, by, note, versions, certificates, secrets } = record;
    const isComplete = number === end;
    const possibleBundles = findPossiblyPushedConfigs(record, arrived);
    const served = certificates && possiblyServedCertificates(certificates, isComplete);
    return {
      ...{ number, isComplete, possibleBundles, ...selectSecretVersionsToRecord(versions, isComplete) },
      ...{ ...(by && { by }), ...(note !== undefined && { note }), ...(served && { certificates: served }) },
      ...(secrets && { secrets }),
      ...(record.served && { served: isComplete ? record.served.slice(0, 1) : record.served }),
      ...(record.untouched && {
        settled: [...record.untouched, ...record.made.filter((id) => arrived.bundles[id] !== undefined)],
      }),
    };
  }
  const possibleBundles: Record<string, string[]> = {};
  for (const [name, { inputs }] of interrupted) {
    const [, id] = /^(.+)-(?:config|between)$/.exec(name) ?? [];
    if (id !== undefined && typeof inputs?.["stdin"] === "string") (possibleBundles[id] ??= []).push(inputs["stdin"]);
  }
  return { number: 0, isComplete: interrupted.size === 0, possibleBundles };
}

function possiblyServedCertificates(
  { brought, before }: NonNullable<RolloutRecord["certificates"]>,
  ended: boolean,
): string[] | undefined {
  return ended ? brought : before && [...new Set([...brought, ...before])];
}

/**
 * Shrinks a rollout record by storing only the changed files of each step. The Pulumi state already holds each server's
 * full configuration.
 */
export function compactRolloutRecord(record: RolloutRecord, { bundles }: Pick<Deployed, "bundles">): RolloutRecord {
  const steps = record.steps.map((step) => ({
    ...step,
    text: diffBundles(bundles[step.id] ?? "", step.text),
    partly: true as const,
  }));
  return { ...record, steps };
}

/** Applies a function to every bundle of configuration files in a rollout record. */
export function mapConfigTextsInRolloutRecord(
  record: RolloutRecord,
  transform: (text: string) => string,
): RolloutRecord {
  const left = Object.entries(record.left).map(([id, texts]) => [id, texts.map(transform)]);
  return {
    ...record,
    left: Object.fromEntries(left) as RolloutRecord["left"],
    steps: record.steps.map((step) => ({ ...step, text: transform(step.text) })),
  };
}

function findPossiblyPushedConfigs(
  { number, left, made, ...record }: RolloutRecord,
  { bundles, transitionLabels, after }: CompletedPushes,
): LastRollout["possibleBundles"] {
  const steps = record.steps.map((step) =>
    step.partly ? { ...step, text: applyBundleDiff(bundles[step.id] ?? "", step.text) } : step,
  );
  const arrived = (step: RolloutStep): boolean => {
    if (step.between !== undefined) return transitionLabels[step.id] === step.between;
    return step.after === undefined ? bundles[step.id] === step.text : after[step.id] === step.after;
  };
  const mayHaveBegun = ({ chain: [number, name] }: RolloutStep, index: number): boolean =>
    steps.slice(0, index).every((each) => {
      const [before, chain] = each.chain;
      return arrived(each) || (before >= number && chain !== name);
    });
  const reached = new Set(steps.filter(arrived).map(({ id }) => id));
  const configsByServer = Object.fromEntries(
    Object.entries(left).filter(
      ([id]) => !reached.has(id) && !(after[id] ?? "").split("; ").includes(rerunReasonAfterInterruption(number - 1)),
    ),
  );
  for (const { id, text } of steps.filter((step, index) => mayHaveBegun(step, index) && !arrived(step)))
    configsByServer[id] = [...new Set([...(configsByServer[id] ?? []), text])];
  for (const id of made) if (bundles[id] === undefined) configsByServer[id] = [];
  return configsByServer;
}

/**
 * Whether roles must be updated one after another instead of in parallel. That is the case when a server will be
 * stopped, applications change their port, or the internal network's prefix length changes.
 */
export function mustUpdateRolesSerially({
  resized,
  replaced,
  outdatedPrefixLength,
  pause,
}: Pick<Change, "resized" | "replaced" | "outdatedPrefixLength" | "pause">): boolean {
  return resized.length + replaced.length + outdatedPrefixLength.length > 0 || pause?.isDue === true;
}

/**
 * Whether the server is reachable at the start of the run: its SSH jump host is deployed, and its datacenter is not
 * new.
 */
function isSshReachableBeforeRollout(
  node: PlannedServer,
  { kept, configuredServers }: Pick<Change, "kept" | "configuredServers">,
): boolean {
  const known = node.jump === undefined || configuredServers.includes(`witness-${node.datacenter}`);
  return known && kept.some(({ planned }) => planned.id === `lb-${jumpHostDatacenterOf(node)}`);
}

/**
 * Whether to update the witness before the databases. A witness that is not voting comes first if the databases are
 * healthy, because they may refuse to restart without its vote. Otherwise the databases come first, because the witness
 * needs running databases to join.
 */
export function shouldUpdateWitnessFirst(
  { witness, databases }: Plan,
  change: Pick<Change, "kept" | "protectedServers" | "configuredServers" | keyof UpdateOrderFacts>,
): boolean {
  const isHealthy = ({ id }: PlannedServer): boolean =>
    change.protectedServers.includes(id) && !change.unhealthy.includes(id);
  if (!witness || isHealthy(witness) || change.rejoining.includes(witness.id)) return false;
  return isSshReachableBeforeRollout(witness, change) && databases.every(isHealthy);
}

/**
 * Splits servers into two lists: deployed servers that SSH can reach through a deployed load balancer, and all others.
 * New servers come last in the second list.
 */
export function partitionByReachability<Node extends PlannedServer>(
  nodes: readonly Node[],
  change: Pick<Change, "kept" | "configuredServers" | keyof UpdateOrderFacts>,
): [reached: Node[], others: Node[]] {
  const isDeployed = (id: string): boolean => change.kept.some(({ planned }) => planned.id === id);
  const ordered = sortForUpdate(nodes, change);
  const reached = ordered.filter((node) => isDeployed(node.id) && isSshReachableBeforeRollout(node, change));
  const others = ordered.filter((node) => !reached.includes(node));
  return [reached, [...others.filter(({ id }) => isDeployed(id)), ...others.filter(({ id }) => !isDeployed(id))]];
}

/**
 * Orders store servers so that recreated ones come first. No server of a store restarts while another is missing, and
 * the others already know the recreated server's address.
 */
export function orderStoreServers<Node extends PlannedServer>(
  nodes: readonly Node[],
  change: Pick<Change, "kept" | "protectedServers" | "configuredServers" | keyof UpdateOrderFacts>,
): [reached: Node[], others: Node[]] {
  const all = partitionByReachability(nodes, change).flat();
  // When a store is first created, its bootstrap server comes first, regardless of which load balancers exist.
  const isNew = (node: Node): boolean =>
    !change.kept.some(
      ({ planned }) => getStoreNameOfServer(planned) === getStoreNameOfServer(node) && planned.role === "store",
    );
  const reached = all.filter((node) => !isNew(node) && isSshReachableBeforeRollout(node, change));
  const isProtected = ({ id }: Node): boolean => change.protectedServers.includes(id);
  return [
    [...reached.filter((node) => !isProtected(node)), ...reached.filter(isProtected)],
    all.filter((node) => !reached.includes(node)),
  ];
}

/**
 * Creates the record of the server updates that this `pulumi up` will make. Its steps must be in the same order as in
 * components/rolloutOrder.ts.
 */
export function createRolloutRecord(
  plan: Plan,
  change: Change,
  { rollout, bundles }: Pick<Deployed, "rollout" | "bundles">,
  samples: SampleAppFiles,
): RolloutRecord {
  const left = rollout.isComplete
    ? []
    : Object.entries(rollout.possibleBundles).filter(([id]) => bundles[id] !== undefined);
  const before = Object.keys(bundles).length === 0 ? [] : rollout.certificates;
  const steps: RolloutStep[] = [];
  const made: string[] = [];
  for (const { planned: node } of change.kept) {
    const move = change.transitions[node.id];
    if (move?.isDue !== true || !change.protectedServers.includes(node.id)) continue;
    const text = renderTemporaryBundle(plan, node, change, samples);
    steps.push({ id: node.id, between: move.label, chain: [0, "between"], text });
  }
  const texts = renderConfigTextByServer(plan, samples);
  const keptIds = new Set(change.kept.map(({ planned }) => planned.id));
  // SSH reaches a database server through its datacenter's load balancer, so update the server last if that load
  // balancer is new.
  const databases = sortForUpdate(plan.databases, change);
  const waiting = databases.filter(({ datacenter }) => !keptIds.has(`lb-${datacenter}`));
  // A run with a BackendTransition configures each load balancer twice: before and after the application servers.
  // The first push already installs most new settings. Each load balancer is therefore recorded in the first stage,
  // with no dependency on another server.
  const balancers = sortForUpdate(plan.loadBalancers, change);
  const finishesBalancersLast = isBackendTransitionDue(change.backendTransition);
  const chainOf = (node: PlannedServer, stage: number): RolloutStep["chain"] => {
    if (node.role === "load-balancer" && finishesBalancersLast) return [1, node.id];
    return [stage, node.role === "app-server" && change.isolatesAppGroups ? releaseChainOf(node) : node.role];
  };
  const roles: readonly (readonly PlannedServer[])[] = [
    finishesBalancersLast ? [] : balancers,
    [...databases.filter((each) => !waiting.includes(each)), ...waiting],
    [...orderStoreServers(plan.stores, change).flat(), ...(plan.witness ? [plan.witness] : [])],
    ...(plan.storage ? [sortForUpdate(plan.storage.servers, change)] : []),
    sortAppServersForRollout(plan.appServers, change),
    finishesBalancersLast ? balancers : [],
  ];
  roles.forEach((nodes, index) => {
    const number = mustUpdateRolesSerially(change) ? index + 1 : 1;
    for (const node of nodes) {
      const { id } = node;
      const chain = chainOf(node, number);
      const text = texts[id]!;
      if (bundles[id] === undefined) made.push(id);
      else if (bundles[id] !== text) steps.push({ id, chain, text });
      else if (change.transitions[id]?.open === true) steps.push({ id, after: change.pushTriggers[id]!, chain, text });
    }
  });
  return {
    number: rollout.number + 1,
    left: Object.fromEntries(left),
    steps,
    made,
    ...selectSecretVersionsToRecord(change.versions, false),
    certificates: {
      brought: plan.certificates.map(({ certificate }) => digestPem(certificate)),
      ...(before && { before }),
    },
    served: listDistinctSites([planServedSite(plan), ...readServedSites({ rollout, bundles })]),
  };
}
