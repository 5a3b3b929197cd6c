import * as openstack from "@pulumi/openstack";
import { type Change, repairedOf } from "../../core/diff/change";
import { imageOf } from "../../core/diff/checks/machines";
import type { Deployed, DeployedServer } from "../../core/diff/deployed";
import type { Problem } from "../../core/config/problems";
import { listNames } from "../../core/config/schema/messages";
import type { Plan, PlannedServer } from "../../core/plan/plan";
import { whyOf } from "../cloud/providerError";
import type { Pair } from "../../core/diff/matched";
import { engineOf } from "../../core/tiers/database/engines";

/** Glance's id of the newest image of that name, or why there is none. */
export async function imageId(name: string): Promise<{ id?: string; why?: string }> {
  try {
    return { id: (await openstack.images.getImage({ name, mostRecent: true })).id };
  } catch (error) {
    return { why: whyOf(error) };
  }
}

/**
 * What speaks against the images that servers would be made of. The data of a database or a store goes one way only: one of another release
 * than the others could neither take their data nor give them its own, but for an {@link upgradeOf}. And a release has no package in the version of another
 * one. Where the images don't say what is in them nothing is said: then the new server can't join, or can't be pushed to, and the
 * others serve.
 */
export async function otherReleases(plan: Plan, { bundles }: Deployed, change: Change): Promise<Problem[]> {
  const { packages } = plan;
  const { created, remade } = change;
  const replaced = [...change.replaced, ...repairedOf(change)];
  const joining = [...created, ...[...replaced, ...remade].map(({ planned }) => planned)];
  const problems = await Promise.all([
    ...joining
      .filter(({ role }) => role === "database" || role === "store")
      .map((node) => againstJoining(node, plan, change)),
    ...replaced
      .filter(({ planned }) => planned.role === "load-balancer")
      .map((pair) => {
        const known = (bundles[pair.planned.id] ?? "").split("\n");
        const old = packages.map(({ name, version }) => `${name} ${version}`).filter((line) => known.includes(line));
        return old.length > 0 ? withVersions(pair, old) : undefined;
      }),
  ]);
  return problems.flatMap((each) => each ?? []);
}

/** What an operator has to know of databases that go to the next release. */
export async function warnIrreversibleUpgrade(plan: Plan, change: Change): Promise<Problem[]> {
  const node = change.replaced.find(({ planned }) => planned.role === "database")?.planned;
  const upgrade = node && (await upgradeOf(node, plan, change));
  if (!upgrade || upgrade.older.length === 0) return [];
  return [
    {
      path: imageOf(node),
      cause: `${node.image!} has a newer ${upgrade.title}: once two databases have it, only a backup leads back`,
      mend: `take one first (${upgrade.guide})`,
    },
  ];
}

function peersOf(node: PlannedServer, { kept }: Change): DeployedServer[] {
  return kept
    .filter(({ planned }) => planned.id !== node.id && planned.role === node.role && imageOf(planned) === imageOf(node))
    .map(({ standing }) => standing);
}

/** Where a database would be of the release that its engine can go to: which others are of the one before, and whether one has gone already. */
async function upgradeOf(node: PlannedServer, { database }: Plan, change: Change) {
  if (node.role !== "database" || !database) return undefined;
  const { upgrade, title } = engineOf(database);
  const peers = peersOf(node, change);
  if (!upgrade || peers.length === 0) return undefined;
  try {
    const { os_distro, os_version = "" } = await propertiesOf(node.image!);
    if (os_distro !== "debian" || !pointReleases(upgrade.to).includes(os_version)) return undefined;
    const [from, to] = await Promise.all([buildsOf(upgrade.from), buildsOf(upgrade.to)]);
    const older = peers.filter((peer) => from.includes(peer.imageId));
    return { title, guide: upgrade.guide, older, begun: peers.some((peer) => to.includes(peer.imageId)) };
  } catch {
    return undefined;
  }
}

async function againstJoining(node: PlannedServer, plan: Plan, change: Change): Promise<Problem[]> {
  const upgrade = await upgradeOf(node, plan, change);
  const against = async (peer: DeployedServer): Promise<Problem | undefined> => {
    if (!upgrade?.older.includes(peer)) return besides(node, peer);
    // That one is lost is no reason to begin.
    if (upgrade.begun || change.mayReplace.includes(node.id)) return undefined;
    return {
      path: imageOf(node),
      cause: `${node.image!} has a newer ${upgrade.title} than ${peer.hostname}, and ${node.id} would be the first to get it`,
      mend: `write an image of the release that the others have; or, to upgrade, name ${node.id} in \`mayReplace\` (${upgrade.guide})`,
    };
  };
  return (await Promise.all(peersOf(node, change).map(against))).flatMap((each) => each ?? []);
}

async function besides(node: PlannedServer, peer: DeployedServer): Promise<Problem | undefined> {
  const wanted = await releaseUnlike(node.image!, peer.imageId);
  if (wanted === undefined) return undefined;
  return {
    path: imageOf(node),
    cause: `${node.image!} is ${wanted}, and ${peer.hostname} is of another release: ${node.id} could not take its data, nor give it its own`,
    mend: "write an image of the release that it has",
  };
}

async function withVersions({ planned, standing }: Pair, versions: readonly string[]): Promise<Problem | undefined> {
  const wanted = await releaseUnlike(planned.image!, standing.imageId);
  if (wanted === undefined) return undefined;
  return {
    path: "loadBalancers.packages",
    cause: `${planned.image!} is ${wanted}, and ${listNames(versions)} came with the release that ${standing.hostname} is of`,
    mend: "take this key out of the file, or write versions that the new release has, if no load balancer stays on the old one",
  };
}

/**
 * What an image says that it holds (os_distro and os_version; Glance's documentation, "Image property keys"), where another one
 * says that it holds another release of the same distribution. Of that one only the id is known, and the provider looks images up
 * by their names alone: so all are asked for that say the same.
 */
async function releaseUnlike(name: string, id: string): Promise<string | undefined> {
  try {
    const { os_distro, os_version } = await propertiesOf(name);
    if (os_distro === undefined || os_version === undefined) return undefined;
    const [distribution, release] = await Promise.all([ids({ os_distro }), ids({ os_distro, os_version })]);
    if (!distribution.includes(id) || release.includes(id)) return undefined;
    const builds = os_distro === "debian" ? await buildsOf(os_version) : [];
    return builds.includes(id) ? undefined : `${os_distro} ${os_version}`;
  } catch {
    // Where there is no such image, that is said by imageId.
    return undefined;
  }
}

async function propertiesOf(name: string): Promise<Record<string, string | undefined>> {
  return (await openstack.images.getImage({ name, mostRecent: true })).properties ?? {};
}

/** Ids of all images of that release of Debian. */
async function buildsOf(version: string): Promise<string[]> {
  const asked = pointReleases(version).map((os_version) => ids({ os_distro: "debian", os_version }));
  return (await Promise.all(asked)).flat();
}

/** All that Debian calls one release: some providers write 12, some 12.7. */
function pointReleases(version: string): string[] {
  const [major] = version.split(".");
  return [major!, ...Array.from({ length: 20 }, (_, point) => `${major}.${point}`)];
}

async function ids(properties: Record<string, string>): Promise<string[]> {
  return (await openstack.images.getImageIds({ properties })).ids;
}
