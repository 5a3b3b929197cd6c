import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseDocument, type Scalar, type YAMLMap } from "yaml";
import { Cinder } from "../../clients/openstack/cinder.ts";
import { type CloudOffer, readCloudOffer } from "../../clients/openstack/readCloudOffer.ts";
import { CloudSession, resolveCloudAccess } from "../../clients/openstack/session.ts";
import { detectDebianRelease } from "../../core/base/detectDebianRelease.ts";
import { EncryptedSecret } from "../../core/base/encrypted.ts";
import { sortUnique } from "../../core/base/collections.ts";
import { errorMessage } from "../../core/base/format.ts";
import { PULUMI_CONFIG_PREFIX } from "../../core/config/engineValues.ts";
import { formatIp, formatNetwork, nthIp, nthSubnet, parseNetwork } from "../../core/config/ip.ts";
import { formatProblem, formatProblems } from "../../core/config/problems.ts";
import { parseDeployedState } from "../../core/state/parseState.ts";
import { validateAndPlan } from "../../core/plan/load.ts";
import { listMachines, type Plan } from "../../core/plan/plan.ts";
import { compareWithQuotas } from "../../program/checks/quota.ts";
import { checkVolumeQuotas } from "../../program/checks/volumes.ts";
import { UsageError } from "../subcommand.ts";

/** The options of `ha-cluster init --cloud`. */
export interface CloudChoices {
  /** An entry of clouds.yaml, or `true` to log in with the OS_* variables. */
  cloud?: string | true;
  sshFrom?: string[];
  nameservers?: string[];
  network?: string;
  image?: string;
  privateRange?: string;
  acceptSharedZone?: boolean;
  compact?: boolean | undefined;
}

export const DEFAULT_PRIVATE_RANGE = "10.80.0.0/23";

/** Slightly below 2 and 4 GiB, because some providers count their flavors' memory in steps of 1000 MiB. */
const MIN_MEMORY_MIB = { server: 2000, database: 4000, host: 8000 };
const MIN_DISK_GIB = 10;
const BOOT_VOLUME_GIB = 20;
/** Enough for a store and a few sites. */
const HOST_DISK_GIB = 60;

/** Queries the cloud, and returns a stack file for a routed cluster with warnings about quotas. Read-only. */
export async function generateStackFile(
  stackName: string,
  choices: CloudChoices,
): Promise<{ text: string; warnings: string[] }> {
  const cloud = choices.cloud === true ? process.env.OS_CLOUD || undefined : choices.cloud;
  const session = await CloudSession.open(resolveCloudAccess({ cloud }, process.env));
  const offer = await readCloudOffer(session);
  const { text, plan } = fillStackTemplate(stackName, offer, { ...choices, cloud });
  const flavors = new Map(offer.flavors.map((flavor) => [flavor.name, flavor]));
  const [servers, cinder] = [listMachines(plan), Cinder.find(session)];
  const bootVolumes = servers.flatMap(({ bootVolume }) => bootVolume ?? []);
  const warnings = await Promise.all([
    compareWithQuotas(plan, parseDeployedState([]), servers, flavors, session),
    cinder ? checkVolumeQuotas(cinder, bootVolumes) : [],
  ]).then(
    (problems) => problems.flat().map((problem) => formatProblem(problem)),
    (error: unknown) => [`Cannot read the project's quotas: ${errorMessage(error)}`],
  );
  return { text, warnings };
}

/** Replaces the template's example values with the cloud's, and validates the result. */
export function fillStackTemplate(
  stackName: string,
  offer: CloudOffer,
  choices: CloudChoices,
): { text: string; plan: Plan } {
  const document = parseDocument(
    readFileSync(join(import.meta.dirname, "templates", "stack.yaml"), "utf8").replace(
      / The addresses and names .*/,
      "",
    ),
  );
  const config = document.get("config") as YAMLMap<Scalar | string>;
  const settings = chooseSettings(offer, choices, config);
  if (typeof choices.cloud === "string") config.set("openstack:cloud", choices.cloud);
  else {
    config.delete("openstack:cloud");
    config.commentBefore = " The cloud and its credentials come from the OS_* variables.";
  }
  for (const [key, value] of Object.entries(settings)) {
    if (value === undefined) {
      config.delete(PULUMI_CONFIG_PREFIX + key);
      continue;
    }
    const node = document.createNode(value);
    // Pulumi changes the indentation of a trailing comment when it saves the file.
    if (key === "external" && offer.ipv6Pools[0])
      node.commentBefore = ` ipv6: { subnetPool: ${JSON.stringify(offer.ipv6Pools[0].name)} }`;
    config.set(PULUMI_CONFIG_PREFIX + key, node);
  }
  const entries = Object.entries(config.toJSON() as Record<string, unknown>)
    .filter(([key]) => key.startsWith(PULUMI_CONFIG_PREFIX))
    .map(([key, value]) => [key.slice(PULUMI_CONFIG_PREFIX.length), value] as const);
  const raw = { ...Object.fromEntries(entries), rootSecret: new EncryptedSecret() };
  const { plan, problems } = validateAndPlan(raw, stackName, new Date());
  if (!plan) throw new Error(formatProblems(problems, "the generated stack file"));
  return { text: document.toString({ lineWidth: 0 }), plan };
}

function chooseSettings(offer: CloudOffer, choices: CloudChoices, template: YAMLMap): Record<string, unknown> {
  const { zones, networks, images } = offer;
  if (zones.length === 0) throw new Error("Nova reports no available zone. Check the region of the cloud.");
  if (zones.length < 3 && !choices.acceptSharedZone)
    throw new UsageError(
      `this cloud has fewer than three availability zones (${zones.join(", ")}), so a zone failure can stop the cluster. To accept that, add --accept-shared-zone`,
    );
  const range = parseNetwork(choices.privateRange ?? DEFAULT_PRIVATE_RANGE);
  if (range?.family !== "ipv4" || range.prefixLength < 16 || range.prefixLength > 24)
    throw new UsageError(`--private-range must be an IPv4 network from /16 to /24, such as ${DEFAULT_PRIVATE_RANGE}`);
  const halfOfRange = (index: bigint): string => formatNetwork(nthSubnet(range, range.prefixLength + 1, index));
  const network = chooseOne(
    "network",
    networks,
    choices.network,
    (each) => networks.length === 1 || each.is_default === true,
  );
  const nameservers = choices.nameservers ?? network.nameservers;
  if (nameservers.length === 0)
    throw new UsageError(`network ${network.name} lists no name servers. Give DNS resolvers with --nameservers`);
  const preferredImages = listPreferredImages(images);
  const image = chooseOne("image", images, choices.image, ({ name }) => preferredImages.includes(name!));
  const sizeOf = (memory: number) => (choices.compact ? undefined : chooseFlavorAndDisk(offer, image, memory));
  const smallServer = sizeOf(MIN_MEMORY_MIB.server);
  const runtime = template.getIn([`${PULUMI_CONFIG_PREFIX}appServers`, "app", "runtime"]);
  const engine = template.getIn([`${PULUMI_CONFIG_PREFIX}database`, "engine"]);
  return {
    datacenters: Object.fromEntries(
      [0, 1, 2].map((index) => [`dc${index + 1}`, { availabilityZone: zones[index % zones.length] }]),
    ),
    ...(zones.length < 3 && { acceptSharedZone: true }),
    external: { routed: true, network: network.name, ipv4: { cidr: halfOfRange(1n) } },
    internal: { cidr: halfOfRange(0n), vip: formatIp(nthIp(range, 1n)) },
    vips: { www: {} },
    image: image.name,
    loadBalancers: smallServer,
    appServers: { app: { runtime, perDatacenter: 1, ...smallServer } },
    database: { engine, ...sizeOf(MIN_MEMORY_MIB.database) },
    ssh: { allowedFrom: choices.sshFrom },
    nameservers,
    ...(choices.compact && {
      machines: { compact: chooseFlavorAndDisk(offer, image, MIN_MEMORY_MIB.host, HOST_DISK_GIB) },
    }),
  };
}

/** Returns the item that an option names, or else the only suitable item. */
function chooseOne<T extends { name: string | null }>(
  option: string,
  all: T[],
  given: string | undefined,
  isSuitable: (item: T) => boolean,
): T {
  const found = all.filter((item) => (given === undefined ? isSuitable(item) : item.name === given));
  const listNames = (items: T[]): string[] => sortUnique(items.map(({ name }) => JSON.stringify(name)));
  if (listNames(found).length === 1) return found[0]!;
  const cause =
    given === undefined ? `cannot choose the ${option} automatically` : `${option} "${given}" was not found`;
  throw new UsageError(
    `${cause}. Give --${option} NAME. This cloud offers: ${listNames(found.length > 0 ? found : all).join(", ") || "none"}`,
  );
}

/** Names the images of the newest supported release that the cloud has, without variants such as "Debian 13 - Docker". */
function listPreferredImages(images: CloudOffer["images"]): string[] {
  const listNames = (release: number): string[] =>
    images.filter((image) => detectDebianRelease(image) === release).flatMap(({ name }) => name ?? []);
  const names = [13, 12].map(listNames).find((each) => each.length > 0) ?? [];
  return names.filter((name) => !names.some((base) => base !== name && name.startsWith(base)));
}

/** Returns the smallest flavor that has enough memory, with a boot volume if that flavor has no disk. */
function chooseFlavorAndDisk(
  { flavors, hasCinder }: CloudOffer,
  image: CloudOffer["images"][number],
  memory: number,
  disk = MIN_DISK_GIB,
): { flavor: string; bootVolume?: { size: number } } {
  const [minRam, minDisk] = [Math.max(memory, image.min_ram ?? 0), Math.max(disk, image.min_disk ?? 0)];
  const [smallest] = flavors
    .filter((each) => each.ram >= minRam && (each.disk >= minDisk || (each.disk === 0 && hasCinder)))
    .sort(
      (a, b) =>
        a.ram - b.ram ||
        a.vcpus - b.vcpus ||
        Number(a.disk === 0) - Number(b.disk === 0) ||
        a.disk - b.disk ||
        a.name.length - b.name.length,
    );
  if (!smallest)
    throw new Error(
      `No flavor has ${minRam} MiB of memory and a disk of ${minDisk} GiB. Ask the provider for one, or for a diskless flavor and Cinder volumes.`,
    );
  return {
    flavor: smallest.name,
    ...(smallest.disk === 0 && { bootVolume: { size: Math.max(BOOT_VOLUME_GIB, minDisk) } }),
  };
}
