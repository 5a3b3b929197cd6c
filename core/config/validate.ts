import { buildSecrets, buildSpec } from "./build";
import { checkCertificateSources } from "./checks/certificateSources";
import { checkBackup } from "./checks/backup";
import { checkExistingHosts } from "./checks/existing";
import { checkExternalNetwork, checkLoadBalancerAddressCount } from "./checks/external";
import { checkDestructiveChangeConfirmations } from "./checks/confirmations";
import { checkAllowlistsAndNameservers, checkInternalNetwork } from "./checks/internal";
import { checkServerSettings } from "./checks/machines";
import { checkNames } from "./checks/names";
import { checkAddressSlotsUnique } from "./checks/slots";
import { checkAuthorizedKeys } from "./checks/authorizedKeys";
import { checkDatacenters, servingDatacenterNames } from "./checks/quorum";
import { checkSecrets } from "./checks/secrets";
import { checkUnlimitedClientNetworks, checkPorts, checkServices } from "./checks/services";
import { checkMachineSource, hasKeyAtPath } from "./checks/machineSource";
import { checkStores } from "./checks/stores";
import { checkVips } from "./checks/vips";
import { checkVrrp } from "./checks/vrrp";
import { omitDeclinedKeys } from "./dataProtection";
import { checkRoutedOnlyKeys, expandRoutedNetwork } from "./expandRoutedNetwork";
import { checkServiceLimits } from "./limits";
import { NOTHING_DEPLOYED, assignAddressSlots, type DeployedLayout } from "./slots";
import type { Problem } from "./problems";
import { validateSchema, type PartialStackFile } from "./schema/draft";
import type { Secrets, Spec } from "./spec";
import { checkStorage } from "./checks/storage";
import { checkHaproxyOptions } from "./checks/haproxy";
import { validateOwnConfigStack } from "./validateOwnConfigStack";
import { checkMonitoring } from "./checks/monitoring";

export type ValidationResult =
  { spec: Spec; secrets: Secrets; problems: [] } | { spec?: undefined; secrets?: undefined; problems: Problem[] };

/**
 * Validates a stack's raw configuration (keys without the namespace), and returns either the spec or all problems. It
 * does not use the clock, the disk or Pulumi.
 *
 * @param stack the stack name, which is the default for `customer`
 * @param deployed the names and slots of the deployed cluster, which are kept unless the stack file overrides them
 */
export function validate(
  written: Record<string, unknown>,
  stack: string,
  deployed: DeployedLayout = NOTHING_DEPLOYED,
): ValidationResult {
  const raw = omitDeclinedKeys(written);
  if (hasKeyAtPath(raw, ["ownConfig"])) {
    const result = validateOwnConfigStack(raw, stack, deployed);
    return Array.isArray(result)
      ? { problems: sortUniqueProblems(result) }
      : { spec: result.spec, secrets: result.secrets, problems: [] };
  }
  const { config, problems: routedProblems } = expandRoutedNetwork(raw, deployed);
  if (routedProblems.length > 0) return { problems: sortUniqueProblems(routedProblems) };
  const { draft, stackFile, problems: schemaProblems } = validateSchema(config);
  const excess = checkServiceLimits(draft);
  if (excess) return { problems: [excess] };
  const slots = stackFile && assignAddressSlots(stackFile, deployed).datacenters;
  const slotProblems =
    slots &&
    checkLoadBalancerAddressCount(
      stackFile.external,
      Object.fromEntries(servingDatacenterNames(draft.datacenters).map((name) => [name, slots[name]!])),
    );
  const problems = sortUniqueProblems([
    ...schemaProblems,
    ...runAllChecks(draft, raw, deployed, stack),
    ...(slotProblems ?? []),
  ]);
  if (!stackFile || problems.length > 0) return { problems };
  return { spec: buildSpec(stackFile, stack, deployed), secrets: buildSecrets(stackFile), problems: [] };
}

function* runAllChecks(
  draft: PartialStackFile,
  raw: Record<string, unknown>,
  { customer, internal: builtAs }: DeployedLayout,
  stackName: string,
): Generator<Problem> {
  const stack = customer ?? stackName;
  yield* checkNames(draft, stack);
  yield* checkDatacenters(draft);
  yield* checkAddressSlotsUnique(draft);
  const external = yield* checkExternalNetwork(draft);
  const internal = yield* checkInternalNetwork(
    draft,
    [external.networks.ipv4, external.previousNetworks.ipv4],
    builtAs,
  );
  yield* checkAllowlistsAndNameservers(draft);
  yield* checkVips(draft, external);
  yield* checkRoutedOnlyKeys(draft, raw);
  yield* checkServices(draft);
  yield* checkHaproxyOptions(draft);
  yield* checkPorts(draft);
  yield* checkUnlimitedClientNetworks(draft);
  yield* checkServerSettings(draft);
  yield* checkBackup(draft);
  yield* checkStores(draft);
  yield* checkStorage(draft, raw);
  yield* checkMonitoring(draft, raw);
  yield* checkMachineSource(draft, raw);
  yield* checkExistingHosts(draft, external, internal);
  yield* checkVrrp(draft);
  yield* checkSecrets(draft);
  yield* checkCertificateSources(draft);
  yield* checkAuthorizedKeys(draft);
  yield* checkDestructiveChangeConfirmations(draft, stack);
}

/** Removes duplicates and sorts by path. The order does not depend on the machine's locale. */
function sortUniqueProblems(problems: Problem[]): Problem[] {
  const byKey = new Map(problems.map((problem) => [`${problem.path}\0${problem.cause}`, problem]));
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, problem]) => problem);
}
