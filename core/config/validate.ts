import { buildSecrets, buildSpec } from "./build.ts";
import { checkCertificateSources, checkCertificateKeyPairs } from "../tiers/balancer/checks/certificates.ts";
import { checkBackup } from "../tiers/backup/checks/checkBackup.ts";
import { checkExistingHosts } from "../hosts/checks/existing.ts";
import { checkExternalNetwork, checkLoadBalancerAddressCount } from "./checks/external.ts";
import { checkDestructiveChangeConfirmations } from "./checks/confirmations.ts";
import { checkAllowlistsAndNameservers, checkInternalNetwork } from "./checks/internal.ts";
import { checkServerSettings } from "./checks/machines.ts";
import { checkNames } from "./checks/names.ts";
import { checkAddressSlotsUnique } from "./checks/slots.ts";
import { checkAuthorizedKeys } from "./checks/authorizedKeys.ts";
import { checkDatacenters, servingDatacenterNames } from "./checks/quorum.ts";
import { checkRootSecretStrength } from "./checks/secrets.ts";
import { checkUnlimitedClientNetworks, checkPorts, checkServices } from "../tiers/balancer/checks/services.ts";
import { checkMachineSource, hasKeyAtPath } from "./checks/machineSource.ts";
import { checkStores } from "../tiers/store/checks/checkStores.ts";
import { checkVips } from "../tiers/balancer/checks/vips.ts";
import { checkVrrp } from "../tiers/balancer/checks/vrrp.ts";
import { omitDeclinedKeys } from "./dataProtection.ts";
import { checkRoutedOnlyKeys, expandRoutedNetwork } from "./expandRoutedNetwork.ts";
import { checkServiceLimits } from "./limits.ts";
import { NOTHING_DEPLOYED, assignAddressSlots, type DeployedLayout } from "./slots.ts";
import type { Problem } from "./problems.ts";
import { validateSchema, type PartialStackFile } from "./schema/draft.ts";
import type { Secrets, Spec } from "./spec.ts";
import { checkStorage } from "../tiers/storage/checks/checkStorage.ts";
import { checkHaproxyOptions } from "../tiers/balancer/checks/haproxy.ts";
import { validateOwnConfigStack } from "../hosts/validateOwnConfigStack.ts";
import { checkMonitoring } from "../tiers/monitoring/checks/checkMonitoring.ts";
import { checkAppGroups } from "../tiers/app/checks/checkAppGroups.ts";
import { checkDatabase } from "../tiers/database/checks/checkDatabase.ts";
import { checkCompact } from "../tiers/compact/checks/checkCompact.ts";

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
  yield* checkDatabase(draft);
  yield* checkAppGroups(draft);
  yield* checkBackup(draft);
  yield* checkStores(draft);
  yield* checkStorage(draft, raw);
  yield* checkMonitoring(draft, raw);
  yield* checkMachineSource(draft, raw);
  yield* checkCompact(draft, raw);
  yield* checkExistingHosts(draft, external, internal);
  yield* checkVrrp(draft);
  yield* checkRootSecretStrength(draft.rootSecret);
  yield* checkCertificateKeyPairs(draft);
  yield* checkCertificateSources(draft);
  yield* checkAuthorizedKeys(draft);
  yield* checkDestructiveChangeConfirmations(draft, stack);
}

/** Removes duplicates and sorts by path. The order does not depend on the machine's locale. */
function sortUniqueProblems(problems: Problem[]): Problem[] {
  const byKey = new Map(problems.map((problem) => [`${problem.path}\0${problem.cause}`, problem]));
  return [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, problem]) => problem);
}
