import type { ServedSite } from "../tiers/balancer/plan/servedSite.ts";
import type { Deployed, LastRollout, ActiveSecretVersions, Permissions } from "./deployed.ts";
import { includesPushEvent, rerunReasonAfterInterruption } from "./pushTriggers.ts";
import { withInitialVersions } from "./legacy/olderRecords.ts";
import { diffBundles, applyBundleDiff } from "../push/render/bundle.ts";
import { mapValues, omitUndefined, sortUnique } from "../base/collections.ts";

/**
 * The record of planned server updates that `pulumi up` saves in the state before it changes anything. The property
 * names are stored and must not change.
 */
export interface RolloutRecord extends Pick<LastRollout, "by" | "note" | "secrets" | "secretFiles"> {
  number: number;
  /** The configuration files that earlier interrupted runs may have left on each server, by server ID. */
  left: LastRollout["possibleBundles"];
  /** The configuration updates of already deployed servers, in rollout order. */
  steps: RolloutStep[];
  /** IDs of the servers that have never been configured. */
  made: string[];
  /** IDs of the servers that this run sends nothing to. Absent for a repair of ports, and in older records. */
  untouched?: string[];
  versions?: ActiveSecretVersions;
  /**
   * Digests of the certificates that this run deploys, and of those that may be deployed already. `before` is absent if
   * unknown.
   */
  certificates?: { brought: string[]; before?: string[] };
  /** What this run's plan serves, followed by what the load balancers may have served before. */
  served?: ServedSite[];
  /** The permissions that had expired before this run, and those that will have once it completes. */
  expiredPermissions?: { before: Permissions; after: Permissions };
}

export interface RolloutStep {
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

type CompletedPushes = Pick<Deployed, "configs" | "steps" | "servers">;

/**
 * Determines whether the last `pulumi up` completed, and which files and secrets it may have left on the servers.
 *
 * @param isComplete whether the record's number was saved again at the end of the run
 */
export function readLastRollout(record: RolloutRecord, isComplete: boolean, pushes: CompletedPushes): LastRollout {
  const { number, by, note, versions, certificates, secrets, secretFiles, served, untouched } = record;
  const { brought = [], before } = certificates ?? {};
  return omitUndefined({
    number,
    isComplete,
    possibleBundles: findPossiblyPushedConfigs(record, pushes),
    versions: selectSecretVersionsToRecord(versions, isComplete),
    by,
    note,
    certificates: certificates && (isComplete ? brought : before && [...new Set([...brought, ...before])]),
    secrets,
    secretFiles,
    served: isComplete ? served?.slice(0, 1) : served,
    expiredPermissions: record.expiredPermissions?.[isComplete ? "after" : "before"],
    settled: untouched && sortUnique([...untouched, ...listFinishedServers(record, pushes)]),
  });
}

/**
 * Selects the secret versions that servers may still use, to save in the Pulumi state. Undefined if every secret is at
 * version 1, as in ha-cluster versions without rotation.
 */
export function selectSecretVersionsToRecord(
  versions: Partial<ActiveSecretVersions> | undefined,
  isComplete: boolean,
): ActiveSecretVersions | undefined {
  const remaining = mapValues(withInitialVersions(versions), (all) => all.slice(isComplete ? -1 : 0));
  return Object.values(remaining).every((all) => all.join() === "1") ? undefined : (remaining as ActiveSecretVersions);
}

/**
 * Shrinks a rollout record by storing only the changed files of each step. The Pulumi state already holds each server's
 * full configuration.
 */
export function compactRolloutRecord(record: RolloutRecord, { configs }: Pick<Deployed, "configs">): RolloutRecord {
  const steps = record.steps.map((step) => ({
    ...step,
    text: diffBundles(configs[step.id]?.bundle ?? "", step.text),
    partly: true as const,
  }));
  return { ...record, steps };
}

/** Applies a function to every bundle of configuration files in a rollout record. */
export function mapConfigTextsInRolloutRecord(
  record: RolloutRecord,
  transform: (text: string) => string,
): RolloutRecord {
  return {
    ...record,
    left: mapValues(record.left, (texts) => texts.map(transform)),
    steps: record.steps.map((step) => ({ ...step, text: transform(step.text) })),
  };
}

/** Returns a step with all of the server's files. */
function expandStep(step: RolloutStep, { configs }: CompletedPushes): RolloutStep {
  return step.partly ? { ...step, text: applyBundleDiff(configs[step.id]?.bundle ?? "", step.text) } : step;
}

function hasArrived(step: RolloutStep, { configs, steps, servers }: CompletedPushes): boolean {
  const { id, between, after, text } = step;
  if (between !== undefined) return servers.find((each) => each.id === id)?.labels.between === between;
  return after === undefined ? configs[id]?.bundle === text : steps.config[id]?.trigger === after;
}

/** The configuration is the last step of a push, so a server that got it in this run also got all the rest. */
function listFinishedServers({ number, steps, made }: RolloutRecord, pushes: CompletedPushes): string[] {
  const updated = steps.filter((step) => step.between === undefined && hasArrived(expandStep(step, pushes), pushes));
  const repeated = Object.entries(pushes.steps.config).filter(([, { trigger }]) =>
    includesPushEvent(trigger, rerunReasonAfterInterruption(number - 1)),
  );
  return [...made.filter((id) => id in pushes.configs), ...updated.map(({ id }) => id), ...repeated.map(([id]) => id)];
}

function findPossiblyPushedConfigs(
  { number, left, made, ...record }: RolloutRecord,
  completed: CompletedPushes,
): LastRollout["possibleBundles"] {
  const {
    configs,
    steps: { config: pushes },
  } = completed;
  const steps = record.steps.map((step) => expandStep(step, completed));
  const arrived = (step: RolloutStep): boolean => hasArrived(step, completed);
  const mayHaveBegun = ({ chain: [number, name] }: RolloutStep, index: number): boolean =>
    steps.slice(0, index).every((each) => {
      const [before, chain] = each.chain;
      return arrived(each) || (before >= number && chain !== name);
    });
  const reached = new Set(steps.filter(arrived).map(({ id }) => id));
  const configsByServer = Object.fromEntries(
    Object.entries(left).filter(
      ([id]) => !reached.has(id) && !includesPushEvent(pushes[id]?.trigger, rerunReasonAfterInterruption(number - 1)),
    ),
  );
  for (const { id, text } of steps.filter((step, index) => mayHaveBegun(step, index) && !arrived(step)))
    configsByServer[id] = [...new Set([...(configsByServer[id] ?? []), text])];
  for (const id of made) if (!(id in configs)) configsByServer[id] = [];
  return configsByServer;
}
