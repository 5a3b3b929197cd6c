import { isDeepStrictEqual } from "node:util";
import type { Secrets } from "../config/spec.ts";
import { listServers, type Plan, type PlannedServer, serverSoftwareOf } from "../plan/plan.ts";
import { bundleFiles } from "../push/render/bundle.ts";
import { computeScriptsVersion, type ScriptsWithRoles, selectScriptsForRole } from "../push/render/scripts.ts";
import { renderServerSecrets } from "../push/render/secrets.ts";
import type { DerivedSecrets } from "../secrets/derive.ts";
import { isBackendTransitionDue } from "../tiers/balancer/diff/backendTransition.ts";
import { type Change, managedServers } from "./change.ts";
import { type Deployed, PUSH_STEPS } from "../state/deployed.ts";
import type { RolloutRecord } from "../state/rolloutRecord.ts";

/** Fingerprints each server's secret files, because the state has them only in encrypted form. */
export function fingerprintSecretFiles(plan: Plan, secrets: Secrets, derived: DerivedSecrets): Record<string, string> {
  return Object.fromEntries(
    listServers(plan).map((node) => [
      node.id,
      derived.fingerprints(bundleFiles(renderServerSecrets(plan, node, secrets, derived)))[0]!,
    ]),
  );
}

export function hasPlannedScripts(
  plan: Plan,
  node: PlannedServer,
  { steps }: Pick<Deployed, "steps">,
  scripts: ScriptsWithRoles,
): boolean {
  const planned = computeScriptsVersion(selectScriptsForRole(scripts, node.role, serverSoftwareOf(plan, node)));
  return steps.scripts[node.id]?.scriptVersion === planned;
}

/**
 * Lists the servers that this run sends nothing to. If it fails, their files still match the state, so the next run
 * need not push to them.
 */
export function listUntouchedServers(
  plan: Plan,
  change: Change,
  deployed: Deployed,
  record: RolloutRecord,
  scripts: ScriptsWithRoles,
): string[] {
  const last = deployed.rollout;
  if (!isDeepStrictEqual(record.versions, last.versions)) return [];
  const recreated = managedServers(plan).filter(({ id }) => !change.protectedServers.includes(id));
  const touched = new Set([...record.steps, ...recreated].map(({ id }) => id));
  return listServers(plan).flatMap((node) => {
    const { id, role } = node;
    const isUntouched =
      id in deployed.configs &&
      !touched.has(id) &&
      !(role === "load-balancer" && isBackendTransitionDue(change.backendTransition)) &&
      change.logins[id]?.isDue !== true &&
      PUSH_STEPS.every((step) => change.pushTriggers[step][id] === deployed.steps[step][id]?.trigger) &&
      id in (last.secretFiles ?? {}) &&
      record.secretFiles?.[id] === last.secretFiles?.[id] &&
      hasPlannedScripts(plan, node, deployed, scripts);
    return isUntouched ? [id] : [];
  });
}
