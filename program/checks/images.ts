import * as openstack from "@pulumi/openstack";
import { type Change, serversToRepair } from "../../core/diff/change.ts";
import { configKeyForImage } from "../../core/diff/checks/machines.ts";
import type { Deployed, DeployedServer } from "../../core/state/deployed.ts";
import { firstProblemPerPath, type Problem } from "../../core/config/problems.ts";
import { formatNameList } from "../../core/config/schema/messages.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import { lookupOptions, providerErrorMessage } from "../cloud/provider.ts";
import type { PlannedAndDeployedServer } from "../../core/diff/matched.ts";
import { getDatabaseEngine } from "../../core/tiers/database/engines.ts";
import { getStoreDefinition } from "../../core/tiers/store/stores.ts";

/** Returns the Glance id of the newest image with that name, or the reason why none was found. */
export async function findImageId(name: string): Promise<{ id?: string; why?: string }> {
  try {
    return { id: (await openstack.images.getImage({ name, mostRecent: true }, lookupOptions)).id };
  } catch (error) {
    return { why: providerErrorMessage(error) };
  }
}

/**
 * Checks the OS release of the images for new servers. A database, store or storage server cannot exchange data
 * with peers of a different release, except in a supported upgrade ({@link findDataUpgrade}). Pinned package
 * versions do not exist in a different release either. Images without release properties pass: at worst the new server
 * fails to join or to be configured, while the others keep serving.
 */
export async function checkImageOsReleases(plan: Plan, { configs }: Deployed, change: Change): Promise<Problem[]> {
  const { packages } = plan;
  const { created, recreatedUnfinished } = change;
  const replaced = [...change.replaced, ...serversToRepair(change)];
  const joining = [...created, ...[...replaced, ...recreatedUnfinished].map(({ planned }) => planned)];
  const problems = await Promise.all([
    ...joining
      .filter(({ role }) => role === "database" || role === "store" || role === "storage")
      .map((node) => checkJoiningServerImage(node, plan, change)),
    ...replaced
      .filter(({ planned }) => planned.role === "load-balancer")
      .map((pair) => {
        const pinned = packages
          .filter(({ name, version }) => configs[pair.planned.id]?.pinnedPackages[name] === version)
          .map(({ name, version }) => `${name} ${version}`);
        return pinned.length > 0 ? checkPinnedPackageVersions(pair, pinned) : undefined;
      }),
  ]);
  return problems.flatMap((each) => each ?? []);
}

/** Warns that upgrading the databases or a store to the next Debian release cannot be rolled back. */
export async function warnIrreversibleUpgrade(plan: Plan, change: Change): Promise<Problem[]> {
  const warnings = change.replaced.map(async ({ planned: node }): Promise<Problem[]> => {
    const upgrade = await findDataUpgrade(node, plan, change);
    if (!upgrade || upgrade.older.length === 0) return [];
    return [
      {
        path: configKeyForImage(node),
        cause: `${node.image!} has a newer ${upgrade.title}. ${upgrade.warning}`,
        hint: `take a backup first (${upgrade.guide})`,
      },
    ];
  });
  return firstProblemPerPath((await Promise.all(warnings)).flat());
}

function listDeployedPeers(node: PlannedServer, { kept }: Change): DeployedServer[] {
  return kept
    .filter(
      ({ planned }) =>
        planned.id !== node.id && planned.role === node.role && configKeyForImage(planned) === configKeyForImage(node),
    )
    .map(({ current }) => current);
}

/**
 * Detects an upgrade: the node's image has the Debian release that its database engine or store can be upgraded to.
 * Returns the peers that still run the previous release, and whether any peer is already upgraded.
 */
async function findDataUpgrade(node: PlannedServer, { database }: Plan, change: Change) {
  if (node.role !== "database" && node.role !== "store") return undefined;
  const { supportedDebianUpgrade: upgrade, title } =
    node.role === "store" ? getStoreDefinition(node.store) : getDatabaseEngine(database!);
  const peers = listDeployedPeers(node, change);
  if (!upgrade || peers.length === 0) return undefined;
  try {
    const { os_distro, os_version = "" } = await queryImageProperties(node.image!);
    if (os_distro !== "debian" || !listDebianPointReleases(upgrade.to).includes(os_version)) return undefined;
    const [from, to] = await Promise.all([listDebianImageIds(upgrade.from), listDebianImageIds(upgrade.to)]);
    const older = peers.filter((peer) => from.includes(peer.imageId));
    return { ...upgrade, title, older, begun: peers.some((peer) => to.includes(peer.imageId)) };
  } catch {
    return undefined;
  }
}

async function checkJoiningServerImage(node: PlannedServer, plan: Plan, change: Change): Promise<Problem[]> {
  const upgrade = await findDataUpgrade(node, plan, change);
  const isReplaced = ({ id }: DeployedServer): boolean => change.replaced.some(({ planned }) => planned.id === id);
  if (upgrade?.needsCopy && !upgrade.begun && upgrade.older.some(isReplaced))
    return [
      {
        path: "mayReplace",
        cause: `lists several database servers, but the newer ${upgrade.title} of ${node.image!} cannot replicate from the deployed one`,
        hint: `list only one of them, and run \`ha-cluster upgrade-database\` before you recreate the others (${upgrade.guide})`,
      },
    ];
  const checkPeer = async (peer: DeployedServer): Promise<Problem | undefined> => {
    if (!upgrade?.older.includes(peer)) return checkSameOsRelease(node, peer);
    // Replacing a lost server must not start an upgrade by accident.
    if (upgrade.begun || change.mayReplace.includes(node.id)) return undefined;
    return {
      path: configKeyForImage(node),
      cause: `${node.image!} has a newer ${upgrade.title} than ${peer.hostname}, and ${node.id} would be the first of these servers to be upgraded`,
      hint: `use an image of the same release as the others, or, to upgrade, add ${node.id} to \`mayReplace\` (${upgrade.guide})`,
    };
  };
  return (await Promise.all(listDeployedPeers(node, change).map(checkPeer))).flatMap((each) => each ?? []);
}

async function checkSameOsRelease(node: PlannedServer, peer: DeployedServer): Promise<Problem | undefined> {
  const wanted = await findDifferentOsRelease(node.image!, peer.imageId);
  if (wanted === undefined) return undefined;
  return {
    path: configKeyForImage(node),
    cause: `${node.image!} is ${wanted}, but ${peer.hostname} runs a different release, so ${node.id} could not exchange data with it`,
    hint: `use an image of the same release as ${peer.hostname}`,
  };
}

async function checkPinnedPackageVersions(
  { planned, current }: PlannedAndDeployedServer,
  versions: readonly string[],
): Promise<Problem | undefined> {
  const wanted = await findDifferentOsRelease(planned.image!, current.imageId);
  if (wanted === undefined) return undefined;
  return {
    path: "loadBalancers.packages",
    cause: `${planned.image!} is ${wanted}, but ${formatNameList(versions)} came from the release that ${current.hostname} runs`,
    hint: "remove this key, or, if no load balancer stays on the old release, pin versions that the new release has",
  };
}

/**
 * Returns the release of image `name` if image `id` is a different release of the same distribution, according to the
 * Glance properties os_distro and os_version. The provider cannot look up an image by id, so this lists all images with
 * matching properties.
 */
async function findDifferentOsRelease(name: string, id: string): Promise<string | undefined> {
  try {
    const { os_distro, os_version } = await queryImageProperties(name);
    if (os_distro === undefined || os_version === undefined) return undefined;
    const [distribution, release] = await Promise.all([
      listImageIds({ os_distro }),
      listImageIds({ os_distro, os_version }),
    ]);
    if (!distribution.includes(id) || release.includes(id)) return undefined;
    const builds = os_distro === "debian" ? await listDebianImageIds(os_version) : [];
    return builds.includes(id) ? undefined : `${os_distro} ${os_version}`;
  } catch {
    // queryImagesAndZones reports a missing image.
    return undefined;
  }
}

async function queryImageProperties(name: string): Promise<Record<string, string | undefined>> {
  return (await openstack.images.getImage({ name, mostRecent: true }, lookupOptions)).properties ?? {};
}

/** Returns the ids of all images of that Debian release. */
async function listDebianImageIds(version: string): Promise<string[]> {
  const queries = listDebianPointReleases(version).map((os_version) =>
    listImageIds({ os_distro: "debian", os_version }),
  );
  return (await Promise.all(queries)).flat();
}

/** Lists the version strings of one Debian release: some providers use 12, others 12.7. */
function listDebianPointReleases(version: string): string[] {
  const [major] = version.split(".");
  return [major!, ...Array.from({ length: 20 }, (_, point) => `${major}.${point}`)];
}

async function listImageIds(properties: Record<string, string>): Promise<string[]> {
  return (await openstack.images.getImageIds({ properties }, lookupOptions)).ids;
}
