import * as openstack from "@pulumi/openstack";
import * as pulumi from "@pulumi/pulumi";
import { Nova } from "../../clients/openstack/nova.ts";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { firstProblemPerPath, type Problem } from "../../core/config/problems.ts";
import { formatNameList } from "../../core/config/schema/messages.ts";
import { type Change, type CloudFacts, managedServers, type OperatorOverrides } from "../../core/diff/change.ts";
import { configKeyForImage, configKeyForServer } from "../../core/diff/checks/machines.ts";
import { configKeyForAvailabilityZone } from "../../core/diff/checks/zones.ts";
import type { MatchedServers, PlannedAndDeployedServer } from "../../core/diff/matched.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { checkSubnetExists } from "../cloud/portAddresses.ts";
import { lookupOptions, providerErrorMessage } from "../cloud/provider.ts";
import { checkDebianLimits } from "./checkDebianLimits.ts";
import { checkNewServerImages } from "./checkNewServerImages.ts";
import { checkAppProcessesFitMemory, checkFlavors } from "./flavors.ts";
import { findImageId, checkImageOsReleases } from "./images.ts";
import { checkQuotas } from "./quota.ts";
import { checkTakenAddresses } from "./takenAddresses.ts";
import { checkCinderVolumes } from "./volumes.ts";

/* Checks that require the cloud's API. They make as few requests as possible, because every preview waits for them. */

/**
 * Looks up the ids of the configured images, and the actual zone of each server whose zone differs between the stack
 * file and the state.
 */
export async function queryImagesAndZones(
  plan: Plan,
  { created, kept, unfinished, rezoned }: MatchedServers,
  { mayReplace, mayRepair }: Pick<OperatorOverrides, "mayReplace" | "mayRepair">,
): Promise<{ cloud: CloudFacts; problems: Problem[] }> {
  const replaceable = kept.filter(
    ({ planned, current }) => mayReplace.includes(planned.id) || mayRepair.includes(current.hostname),
  );
  const toCreate = [...created, ...[...unfinished, ...replaceable].map(({ planned }) => planned)];
  const names = [...new Set(managedServers(plan).flatMap(({ image }) => image ?? []))];
  const [images, zones, availableZones] = await Promise.all([
    Promise.all(names.map(async (name) => [name, await findImageId(name)] as const)),
    Promise.all(rezoned.map(async (pair) => [pair, await queryNovaServer(pair.current.machine)] as const)),
    toCreate.length > 0 ? listAvailabilityZones() : undefined,
  ]);
  return {
    cloud: {
      images: Object.fromEntries(images.flatMap(([name, { id }]) => (id === undefined ? [] : [[name, id] as const]))),
      zones: Object.fromEntries(
        zones.flatMap(([{ planned }, server]) =>
          typeof server === "string" ? [] : [[planned.id, server.availabilityZone]],
        ),
      ),
    },
    problems: firstProblemPerPath([
      ...toCreate.flatMap((node) => {
        const reason = images.find(([name]) => name === node.image)?.[1].why;
        return reason === undefined
          ? []
          : [imageNotFoundProblem(names.length === 1 ? "image" : configKeyForImage(node), node, reason)];
      }),
      ...toCreate.flatMap((node) =>
        availableZones && !availableZones.includes(node.availabilityZone)
          ? [zoneNotFoundProblem(node, availableZones)]
          : [],
      ),
      ...zones.flatMap(([pair, server]) => (typeof server === "string" ? [zoneQueryFailedProblem(pair, server)] : [])),
    ]),
  };
}

function imageNotFoundProblem(path: string, node: PlannedServer, reason: string): Problem {
  return {
    path,
    cause: `image ${node.image!} was not found in this cloud: ${reason}`,
    hint: "use a name from `openstack image list`",
  };
}

function zoneNotFoundProblem(node: PlannedServer, names: readonly string[]): Problem {
  return {
    path: configKeyForAvailabilityZone(node),
    cause: `zone ${node.availabilityZone} was not found; this cloud has ${formatNameList(names)}`,
    hint: "use one of these zones",
  };
}

/** Returns the ids of the servers that are deleted or not running. Returns none if Nova cannot be queried. */
export async function findStoppedServers(
  { servers }: Pick<Deployed, "servers">,
  openSession: () => Promise<CloudSession>,
): Promise<string[]> {
  try {
    const running = (await new Nova(await openSession()).servers()).filter(({ status }) => status === "ACTIVE");
    return servers.filter(({ machine }) => !running.some(({ id }) => id === machine)).map(({ id }) => id);
  } catch (error) {
    void pulumi.log.warn(
      `Cannot check that every server is running before the password rotation: ${(error as Error).message}. Run \`ha-cluster verify\` after this update.`,
    );
    return [];
  }
}

/** Returns the names of the available zones, or undefined if this user may not list them. */
async function listAvailabilityZones(): Promise<string[] | undefined> {
  try {
    return (await openstack.compute.getAvailabilityZones({}, lookupOptions)).names;
  } catch (error) {
    void pulumi.log.warn(
      `Cannot check the availability zones: ${providerErrorMessage(error)}. Compare the zone names in the stack file with your provider's documentation.`,
    );
    return undefined;
  }
}

/**
 * Checks a change against the cloud's addresses, quotas, flavors, images, networks and volumes.
 *
 * @param openSession logs in to the cloud, for queries that the Pulumi provider does not support
 */
export async function checkCloudResources(
  plan: Plan,
  deployed: Deployed,
  change: Change,
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const failed = change.kept.filter(
    ({ planned, current }) => current.failed !== undefined && change.protectedServers.includes(planned.id),
  );
  const releases = checkImageOsReleases(plan, deployed, change);
  const [addressProblems, quotaProblems, volumeProblems, memoryProblems, network, ...problems] = await Promise.all([
    checkTakenAddresses(plan, deployed, change),
    checkQuotas(plan, deployed, change, openSession),
    checkCinderVolumes(plan, deployed, change, openSession),
    checkAppProcessesFitMemory(plan),
    checkExternalNetwork(plan, deployed),
    checkNewServerImages(change),
    checkDebianLimits(plan, change, openSession),
    checkFlavors(change),
    ...failed.map(checkFailedResize),
  ]);
  return [
    ...firstProblemPerPath([...network, ...problems.flatMap((each) => each ?? []), ...(await releases)]),
    ...addressProblems,
    ...quotaProblems,
    ...volumeProblems,
    ...memoryProblems,
  ];
}

/**
 * Checks that the external Neutron network exists and is the deployed one. Compares by id, because it may have been
 * renamed. A different network would recreate the ports and their servers.
 */
async function checkExternalNetwork(plan: Plan, { externalNetwork: deployedId }: Deployed): Promise<Problem[]> {
  if (plan.source === "existing") return [];
  const { network: name, ipv4, ipv6 } = plan.external;
  let networkId: string;
  try {
    networkId = (await openstack.networking.getNetwork({ name }, lookupOptions)).id;
  } catch (error) {
    const cause = `network ${name} was not found in this cloud: ${providerErrorMessage(error)}`;
    return [{ path: "external.network", cause, hint: "use a name from `openstack network list`" }];
  }
  if (deployedId !== undefined && networkId !== deployedId)
    return [
      {
        path: "external.network",
        cause: `${name} is not the network that the load balancers are attached to; changing it would replace all of them at once`,
        hint: "use the name of the load balancers' current network, or create a new stack for the new network",
      },
    ];
  if (plan.external.routed) return checkSubnetPool(plan.external.routed.subnetPool);
  const subnets = [
    { path: "external.ipv4.cidr", cidr: ipv4.cidr, slaac: false },
    ...(ipv6 ? [{ path: "external.ipv6.prefix", cidr: ipv6.prefix, slaac: ipv6.slaac }] : []),
  ];
  const found = await Promise.all(
    subnets.map(({ path, cidr, slaac }) => checkSubnetExists(path, cidr, name, networkId, slaac)),
  );
  return found.flatMap((each) => each ?? []);
}

async function checkSubnetPool(name: string | undefined): Promise<Problem[]> {
  try {
    if (name !== undefined) await openstack.networking.getSubnetPool({ name, ipVersion: 6 }, lookupOptions);
    return [];
  } catch (error) {
    const cause = `IPv6 subnet pool ${name!} was not found in this cloud: ${providerErrorMessage(error)}`;
    return [{ path: "external.ipv6.subnetPool", cause, hint: "use a name from `openstack subnet pool list`" }];
  }
}

function zoneQueryFailedProblem({ planned, current }: PlannedAndDeployedServer, reason: string): Problem {
  return {
    path: configKeyForAvailabilityZone(planned),
    cause: `is ${planned.availabilityZone}, but the state records ${current.zone}, and querying Nova for the zone of ${current.hostname} failed: ${reason}`,
    hint: "if the server was deleted, recreate it with `pulumi up --refresh` in the old zone, then change the zone",
  };
}

/** Detects a failed server resize. The Pulumi state records the new flavor even then, so Pulumi would not retry it. */
async function checkFailedResize({ planned, current }: PlannedAndDeployedServer): Promise<Problem | undefined> {
  const server = await queryNovaServer(current.machine);
  if (typeof server !== "string" && server.flavorName === current.flavor) return undefined;
  const detail = typeof server === "string" ? server : `it still has ${server.flavorName}`;
  return {
    path: configKeyForServer(planned),
    cause: `resizing ${current.hostname} to ${current.flavor} failed (${current.failed!}); ${detail}`,
    hint: "fix that error, run `pulumi refresh`, then run `pulumi up` with either the new or the old flavor",
  };
}

async function queryNovaServer(id: string): Promise<openstack.compute.GetInstanceV2Result | string> {
  try {
    return await openstack.compute.getInstanceV2({ id }, lookupOptions);
  } catch (error) {
    return providerErrorMessage(error);
  }
}

/**
 * Decides whether to enable port security on the cluster's networks, and checks it on the provider's. A new port
 * inherits the setting from its network, and without it Neutron refuses security groups and allowed address pairs.
 */
export async function queryPortSecurity(
  plan: Plan,
  { servers, serversWithoutInstance }: Deployed,
  openSession: () => Promise<CloudSession>,
): Promise<{ enablesPortSecurity: boolean; problems: Problem[] }> {
  const { network, routed } = plan.external;
  // A retry counts too, because the failed run may have left a network without port security.
  const isFirstDeployment = servers.length === 0;
  const withPorts = [...serversWithoutInstance, ...servers.map(({ id }) => id)];
  const addsProviderPort = !routed && plan.loadBalancers.some(({ id }) => !withPorts.includes(id));
  const isRelevant = plan.source === "openstack" && (isFirstDeployment || addsProviderPort);
  // Other checks report a failed login and a missing network.
  const isEnabled = isRelevant ? await readPortSecurity(network, openSession).catch(() => undefined) : undefined;
  const problem = {
    path: "external.network",
    cause: `network ${network} has port security disabled, so Neutron would refuse the load balancers' security groups and allowed address pairs`,
    hint: `ask its owner to enable it (\`openstack network set --enable-port-security\`)${isFirstDeployment ? ", or use `external.routed` (docs/clouds.md)" : ""}`,
  };
  return {
    enablesPortSecurity: isFirstDeployment && isEnabled !== undefined,
    problems: addsProviderPort && isEnabled === false ? [problem] : [],
  };
}

/** Returns undefined if Neutron lacks the port-security extension. It then rejects requests that have the attribute. */
async function readPortSecurity(name: string, openSession: () => Promise<CloudSession>): Promise<boolean | undefined> {
  const session = await openSession();
  const path = `v2.0/networks?name=${encodeURIComponent(name)}`;
  const { networks } = await session.read<{ networks: { port_security_enabled?: boolean }[] }>("network", path);
  return networks[0]?.port_security_enabled;
}
