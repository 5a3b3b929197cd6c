import { buildSecrets, buildSpec } from "./build";
import { checkBackup } from "./checks/backup";
import { checkExisting } from "./checks/existing";
import { checkExternal, checkOwnPlaces } from "./checks/external";
import { checkIntent } from "./checks/confirmations";
import { checkAccess, checkInternal } from "./checks/internal";
import { checkMachines } from "./checks/machines";
import { checkNames } from "./checks/names";
import { checkPlaces } from "./checks/slots";
import { checkAuthorizedKeys } from "./checks/authorizedKeys";
import { checkDatacenters, servingOf } from "./checks/quorum";
import { checkSecrets } from "./checks/secrets";
import { checkClients, checkPorts, checkServices } from "./checks/services";
import { checkSource } from "./checks/machineSource";
import { checkStores } from "./checks/stores";
import { checkVips } from "./checks/vips";
import { checkVrrp } from "./checks/vrrp";
import { checkServiceLimits } from "./limits";
import { NOTHING_STANDS, placesOf, type Standing } from "./slots";
import type { Problem } from "./problems";
import { readShape, type Draft } from "./schema/draft";
import type { Secrets, Spec } from "./spec";

export type Validated =
  { spec: Spec; secrets: Secrets; problems: [] } | { spec?: undefined; secrets?: undefined; problems: Problem[] };

/**
 * Validates a stack's raw configuration (keys without the namespace), and returns either the spec or all problems. It
 * does not use the clock, the disk or Pulumi.
 *
 * @param stack the stack name, which is the default for `customer`
 * @param deployed the names and slots of the deployed cluster, which are kept unless the stack file overrides them
 */
export function validate(raw: Record<string, unknown>, stack: string, deployed: Standing = NOTHING_STANDS): Validated {
  const { draft, stackFile, problems: schemaProblems } = readShape(raw);
  const excess = checkServiceLimits(draft);
  if (excess) return { problems: [excess] };
  const slots = stackFile && placesOf(stackFile, deployed).datacenters;
  const slotProblems =
    slots &&
    checkOwnPlaces(
      stackFile.external,
      Object.fromEntries(servingOf(draft.datacenters).map((name) => [name, slots[name]!])),
    );
  const problems = inOrder([...schemaProblems, ...checkAll(draft, raw, deployed, stack), ...(slotProblems ?? [])]);
  if (!stackFile || problems.length > 0) return { problems };
  return { spec: buildSpec(stackFile, stack, deployed), secrets: buildSecrets(stackFile), problems: [] };
}

function* checkAll(
  draft: Draft,
  raw: Record<string, unknown>,
  { customer, internal: builtAs }: Standing,
  stackName: string,
): Generator<Problem> {
  const stack = customer ?? stackName;
  yield* checkNames(draft, stack);
  yield* checkDatacenters(draft);
  yield* checkPlaces(draft);
  const external = yield* checkExternal(draft);
  const internal = yield* checkInternal(draft, [external.networks.ipv4, external.former.ipv4], builtAs);
  yield* checkAccess(draft);
  yield* checkVips(draft, external);
  yield* checkServices(draft);
  yield* checkPorts(draft);
  yield* checkClients(draft);
  yield* checkMachines(draft);
  yield* checkBackup(draft);
  yield* checkStores(draft);
  yield* checkSource(draft, raw);
  yield* checkExisting(draft, external, internal);
  yield* checkVrrp(draft);
  yield* checkSecrets(draft);
  yield* checkAuthorizedKeys(draft);
  yield* checkIntent(draft, stack);
}

/** Removes duplicates and sorts by path. The order does not depend on the machine's locale. */
function inOrder(problems: Problem[]): Problem[] {
  const byKey = new Map(problems.map((problem) => [`${problem.path}\0${problem.cause}`, problem]));
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, problem]) => problem);
}
