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

/*
 * What only the cloud knows. It is asked as little as can be: every preview waits for it.
 */

/** What the images are that servers would be made of, and where those stand whose zone the file calls otherwise than the state. */
export async function queryImagesAndZones(
  plan: Plan,
  { created, kept, unfinished, rezoned }: Matched,
  { mayReplace, mayRepair }: Pick<Intent, "mayReplace" | "mayRepair">,
): Promise<{ cloud: Cloud; problems: Problem[] }> {
  const named = kept.filter(
    ({ planned, standing }) => mayReplace.includes(planned.id) || mayRepair.includes(standing.hostname),
  );
  const made = [...created, ...[...unfinished, ...named].map(({ planned }) => planned)];
  const names = [...new Set(everyServer(plan).flatMap(({ image }) => image ?? []))];
  const [images, zones, places] = await Promise.all([
    Promise.all(names.map(async (name) => [name, await imageId(name)] as const)),
    Promise.all(rezoned.map(async (pair) => [pair, await nova(pair.standing.machine)] as const)),
    made.length > 0 ? zonesOfCloud() : undefined,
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
      ...made.flatMap((node) => {
        const why = images.find(([name]) => name === node.image)?.[1].why;
        return why === undefined ? [] : [noImage(names.length === 1 ? "image" : imageOf(node), node, why)];
      }),
      ...made.flatMap((node) => (places && !places.includes(node.availabilityZone) ? [noZone(node, places)] : [])),
      ...zones.flatMap(([pair, server]) => (typeof server === "string" ? [unasked(pair, server)] : [])),
    ]),
  };
}

function noImage(path: string, node: PlannedServer, why: string): Problem {
  return {
    path,
    cause: `${node.image!} is no image of this cloud: ${why}`,
    mend: "`openstack image list` shows them",
  };
}

function noZone(node: PlannedServer, names: readonly string[]): Problem {
  return {
    path: zoneOf(node),
    cause: `is ${node.availabilityZone}, and this cloud has ${listNames(names)}`,
    mend: "write one of these",
  };
}

/** Ids of servers that Nova has no more, or that don't run; none where it can't be asked. */
export async function findStoppedServers(
  { servers }: Pick<Deployed, "servers">,
  open: () => Promise<CloudSession>,
): Promise<string[]> {
  try {
    const running = (await new Nova(await open()).servers()).filter(({ status }) => status === "ACTIVE");
    return servers.filter(({ machine }) => !running.some(({ id }) => id === machine)).map(({ id }) => id);
  } catch {
    return [];
  }
}

/** Names of the zones that take servers; undefined where this user may not ask. */
async function zonesOfCloud(): Promise<string[] | undefined> {
  try {
    return (await openstack.compute.getAvailabilityZones({})).names;
  } catch {
    return undefined;
  }
}

/**
 * Reasons against a change that only the cloud knows.
 *
 * @param open logs in to the cloud, for what the provider can't ask
 */
export async function checkCloudResources(
  plan: Plan,
  deployed: Deployed,
  change: Change,
  open: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const failed = change.kept.filter(
    ({ planned, standing }) => standing.failed !== undefined && change.held.includes(planned.id),
  );
  const releases = otherReleases(plan, deployed, change);
  const [held, beyond, crowded, network, ...problems] = await Promise.all([
    taken(plan, deployed, change),
    beyondQuota(plan, deployed, change, open),
    beyondMemory(plan),
    externalNetwork(plan, deployed),
    ...failed.map(ofFailure),
    ...change.resized.map((pair) => ofFlavor(pair, { onDisk: true })),
    ...change.replaced.map((pair) => ofFlavor(pair, { onDisk: false })),
    ...repairedOf(change).map((pair) => ofFlavor(pair, { onDisk: false, lost: true })),
  ]);
  return [
    ...firstOfEach([...network, ...problems.flatMap((each) => each ?? []), ...(await releases)]),
    ...held,
    ...beyond,
    ...crowded,
  ];
}

/** A network of another name may be the same one; ports on another would be new ports, and their servers new servers. */
async function externalNetwork(plan: Plan, { externalNetwork: now }: Deployed): Promise<Problem[]> {
  if (plan.source === "existing") return [];
  const { network: name, ipv4, ipv6 } = plan.external;
  let networkId: string;
  try {
    networkId = (await openstack.networking.getNetwork({ name })).id;
  } catch (error) {
    const cause = `${name} is no network of this cloud: ${whyOf(error)}`;
    return [{ path: "external.network", cause, mend: "`openstack network list` shows them" }];
  }
  if (now !== undefined && networkId !== now)
    return [
      {
        path: "external.network",
        cause: `${name} is another network than the one that the load balancers are on: all of them would be replaced at once`,
        mend: "write the name of the network that they are on; another network is another stack",
      },
    ];
  const subnets = [
    { path: "external.ipv4.cidr", cidr: ipv4.cidr },
    ...(ipv6 ? [{ path: "external.ipv6.prefix", cidr: ipv6.prefix }] : []),
  ];
  const found = await Promise.all(subnets.map(({ path, cidr }) => noSubnet(path, cidr, name, networkId)));
  return found.flatMap((each) => each ?? []);
}

function unasked({ planned, standing }: Pair, why: string): Problem {
  return {
    path: zoneOf(planned),
    cause: `is ${planned.availabilityZone}, the state says ${standing.zone}, and Nova can't be asked where ${standing.hostname} stands: ${why}`,
    mend: "if the server is gone, `pulumi up --refresh` with the old zone makes it anew; then change the zone",
  };
}

/** The state has the new flavor also of a server whose resize failed, so that nothing would try it again. */
async function ofFailure({ planned, standing }: Pair): Promise<Problem | undefined> {
  const server = await nova(standing.machine);
  if (typeof server !== "string" && server.flavorName === standing.flavor) return undefined;
  const now = typeof server === "string" ? server : `it still has ${server.flavorName}`;
  return {
    path: pathOf(planned),
    cause: `${standing.hostname} was to become ${standing.flavor}, which failed (${standing.failed!}); ${now}`,
    mend: "mend what that says, then `pulumi refresh`, and `pulumi up` with the new flavor or the old one: it goes on from what Nova has",
  };
}

/**
 * What Nova would refuse when the server has said farewell already.
 *
 * @param options.onDisk the disk stays, and Nova makes none smaller
 * @param options.lost it may be broken: `pulumi up` could not resize it, nor others of its kind meanwhile
 */
async function ofFlavor(
  { planned, standing }: Pair,
  { onDisk, lost = false }: { onDisk: boolean; lost?: boolean },
): Promise<Problem | undefined> {
  const wanted = planned.flavor ?? "";
  const path = flavorOf(planned);
  const [now, then] = await Promise.all([disk(standing.flavor), disk(wanted)]);
  if (typeof then === "string") {
    const mend = `\`openstack flavor list\` shows them${
      lost
        ? `. Write one for ${planned.datacenter} alone, delete the server (\`openstack server delete ${standing.hostname}\`), then \`pulumi up --refresh\``
        : ""
    }`;
    return { path, cause: `${wanted} is no flavor of this cloud: ${then}`, mend };
  }
  // The old one may have been retired: then Nova has the last word.
  if (!onDisk || typeof now === "string" || then >= now) return undefined;
  return {
    path,
    cause: `${wanted} has a disk of ${then} GiB, and ${standing.hostname} one of ${now} GiB (${standing.flavor}): Nova makes no disk smaller`,
    mend: `write a flavor with a disk of ${now} GiB or more`,
  };
}

/** GiB, or why it is not known. */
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
