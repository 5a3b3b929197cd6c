import * as openstack from "@pulumi/openstack";
import { type Change, type Cloud, everyServer, type Intent, repairedOf } from "../../core/diff/change";
import { flavorOf, imageOf, pathOf } from "../../core/diff/checks/machines";
import { zoneOf } from "../../core/diff/checks/zones";
import type { Deployed } from "../../core/diff/deployed";
import { firstOfEach, type Problem } from "../../core/config/problems";
import { listNames } from "../../core/config/schema/messages";
import type { Plan, PlannedServer } from "../../core/plan/plan";
import type { CloudSession } from "../../clients/openstack/session";
import { Nova } from "../../clients/openstack/nova";
import { noSubnet } from "../cloud/portAddresses";
import { imageId, otherReleases } from "./images";
import { beyondMemory } from "./memory";
import { beyondQuota } from "./quota";
import { taken } from "./takenAddresses";
import { whyOf } from "../cloud/providerError";
import type { Matched, Pair } from "../../core/diff/matched";

/* Checks that require the cloud's API. They make as few requests as possible, because every preview waits for them. */

/** Looks up the ids of the configured images, and the actual zone of each server whose zone differs between the stack file and the state. */
export async function queryImagesAndZones(
  plan: Plan,
  { created, kept, unfinished, rezoned }: Matched,
  { mayReplace, mayRepair }: Pick<Intent, "mayReplace" | "mayRepair">,
): Promise<{ cloud: Cloud; problems: Problem[] }> {
  const replaceable = kept.filter(
    ({ planned, standing: current }) => mayReplace.includes(planned.id) || mayRepair.includes(current.hostname),
  );
  const toCreate = [...created, ...[...unfinished, ...replaceable].map(({ planned }) => planned)];
  const names = [...new Set(everyServer(plan).flatMap(({ image }) => image ?? []))];
  const [images, zones, availableZones] = await Promise.all([
    Promise.all(names.map(async (name) => [name, await imageId(name)] as const)),
    Promise.all(rezoned.map(async (pair) => [pair, await nova(pair.standing.machine)] as const)),
    toCreate.length > 0 ? zonesOfCloud() : undefined,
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
    problems: firstOfEach([
      ...toCreate.flatMap((node) => {
        const reason = images.find(([name]) => name === node.image)?.[1].why;
        return reason === undefined ? [] : [noImage(names.length === 1 ? "image" : imageOf(node), node, reason)];
      }),
      ...toCreate.flatMap((node) =>
        availableZones && !availableZones.includes(node.availabilityZone) ? [noZone(node, availableZones)] : [],
      ),
      ...zones.flatMap(([pair, server]) => (typeof server === "string" ? [unasked(pair, server)] : [])),
    ]),
  };
}

function noImage(path: string, node: PlannedServer, reason: string): Problem {
  return {
    path,
    cause: `image ${node.image!} was not found in this cloud: ${reason}`,
    mend: "use a name from `openstack image list`",
  };
}

function noZone(node: PlannedServer, names: readonly string[]): Problem {
  return {
    path: zoneOf(node),
    cause: `zone ${node.availabilityZone} was not found; this cloud has ${listNames(names)}`,
    mend: "use one of these zones",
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
  } catch {
    return [];
  }
}

/** Returns the names of the available zones, or undefined if this user may not list them. */
async function zonesOfCloud(): Promise<string[] | undefined> {
  try {
    return (await openstack.compute.getAvailabilityZones({})).names;
  } catch {
    return undefined;
  }
}

/**
 * Checks a change against the cloud's addresses, quotas, flavors, images and networks.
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
    ({ planned, standing: current }) => current.failed !== undefined && change.held.includes(planned.id),
  );
  const releases = otherReleases(plan, deployed, change);
  const [addressProblems, quotaProblems, memoryProblems, network, ...problems] = await Promise.all([
    taken(plan, deployed, change),
    beyondQuota(plan, deployed, change, openSession),
    beyondMemory(plan),
    externalNetwork(plan, deployed),
    ...failed.map(ofFailure),
    ...change.resized.map((pair) => ofFlavor(pair, { onDisk: true })),
    ...change.replaced.map((pair) => ofFlavor(pair, { onDisk: false })),
    ...repairedOf(change).map((pair) => ofFlavor(pair, { onDisk: false, lost: true })),
  ]);
  return [
    ...firstOfEach([...network, ...problems.flatMap((each) => each ?? []), ...(await releases)]),
    ...addressProblems,
    ...quotaProblems,
    ...memoryProblems,
  ];
}

/** Compares the network by id, because it may have been renamed. A different network would recreate the ports and their servers. */
async function externalNetwork(plan: Plan, { externalNetwork: deployedId }: Deployed): Promise<Problem[]> {
  if (plan.source === "existing") return [];
  const { network: name, ipv4, ipv6 } = plan.external;
  let networkId: string;
  try {
    networkId = (await openstack.networking.getNetwork({ name })).id;
  } catch (error) {
    const cause = `network ${name} was not found in this cloud: ${whyOf(error)}`;
    return [{ path: "external.network", cause, mend: "use a name from `openstack network list`" }];
  }
  if (deployedId !== undefined && networkId !== deployedId)
    return [
      {
        path: "external.network",
        cause: `${name} is not the network that the load balancers are attached to; changing it would replace all of them at once`,
        mend: "use the name of their current network, or create a new stack for the new network",
      },
    ];
  const subnets = [
    { path: "external.ipv4.cidr", cidr: ipv4.cidr },
    ...(ipv6 ? [{ path: "external.ipv6.prefix", cidr: ipv6.prefix }] : []),
  ];
  const found = await Promise.all(subnets.map(({ path, cidr }) => noSubnet(path, cidr, name, networkId)));
  return found.flatMap((each) => each ?? []);
}

function unasked({ planned, standing: current }: Pair, reason: string): Problem {
  return {
    path: zoneOf(planned),
    cause: `is ${planned.availabilityZone}, but the state records ${current.zone}, and querying Nova for the zone of ${current.hostname} failed: ${reason}`,
    mend: "if the server was deleted, recreate it with `pulumi up --refresh` in the old zone, then change the zone",
  };
}

/** Detects a failed resize. The state records the new flavor even then, so Pulumi would not retry it. */
async function ofFailure({ planned, standing: current }: Pair): Promise<Problem | undefined> {
  const server = await nova(current.machine);
  if (typeof server !== "string" && server.flavorName === current.flavor) return undefined;
  const detail = typeof server === "string" ? server : `it still has ${server.flavorName}`;
  return {
    path: pathOf(planned),
    cause: `resizing ${current.hostname} to ${current.flavor} failed (${current.failed!}); ${detail}`,
    mend: "fix that error, run `pulumi refresh`, then run `pulumi up` with either the new or the old flavor",
  };
}

/**
 * Detects a flavor that Nova would refuse only after the server has been drained.
 *
 * @param options.onDisk the server keeps its disk, which Nova cannot shrink
 * @param options.lost the server may be broken, so `pulumi up` could resize neither it nor, until it is repaired,
 * others of its role
 */
async function ofFlavor(
  { planned, standing: current }: Pair,
  { onDisk, lost = false }: { onDisk: boolean; lost?: boolean },
): Promise<Problem | undefined> {
  const wanted = planned.flavor ?? "";
  const path = flavorOf(planned);
  const [currentDisk, newDisk] = await Promise.all([disk(current.flavor), disk(wanted)]);
  if (typeof newDisk === "string") {
    const mend = `use a name from \`openstack flavor list\`${
      lost
        ? `. Set it for ${planned.datacenter} only, delete the server (\`openstack server delete ${current.hostname}\`), then run \`pulumi up --refresh\``
        : ""
    }`;
    return { path, cause: `flavor ${wanted} was not found in this cloud: ${newDisk}`, mend };
  }
  // If the old flavor was retired, its disk size is unknown and Nova decides.
  if (!onDisk || typeof currentDisk === "string" || newDisk >= currentDisk) return undefined;
  return {
    path,
    cause: `${wanted} has a disk of ${newDisk} GiB, but ${current.hostname} has ${currentDisk} GiB (${current.flavor}), and Nova cannot shrink a disk`,
    mend: `use a flavor with a disk of ${currentDisk} GiB or more`,
  };
}

/** Returns the flavor's disk size in GiB, or the error message. */
async function disk(name: string): Promise<number | string> {
  try {
    return (await openstack.compute.getFlavor({ name })).disk ?? 0;
  } catch (error) {
    return whyOf(error);
  }
}

async function nova(id: string): Promise<openstack.compute.GetInstanceV2Result | string> {
  try {
    return await openstack.compute.getInstanceV2({ id });
  } catch (error) {
    return whyOf(error);
  }
}
