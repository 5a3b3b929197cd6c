import * as openstack from "@pulumi/openstack";
import type { CloudSession } from "../../clients/openstack/session.ts";
import { detectDebianRelease, type ImageLabels } from "../../core/base/detectDebianRelease.ts";
import type { Problem } from "../../core/config/problems.ts";
import { type Change, serversToCreate } from "../../core/diff/change.ts";
import { configKeyForImage } from "../../core/diff/checks/machines.ts";
import type { Plan, PlannedServer } from "../../core/plan/plan.ts";
import { getDatabaseEngine } from "../../core/tiers/database/engines.ts";
import type { DebianLimit } from "../../core/tiers/debianLimit.ts";
import { STORAGE_DEBIAN_LIMIT } from "../../core/tiers/storage/storage.ts";
import { STORES } from "../../core/tiers/store/stores.ts";
import { logWarnings } from "../report.ts";
import { lookupOptions } from "../cloud/provider.ts";

/** Refuses tiers and settings that don't work on their servers' Debian release. An unknown release passes. */
export async function checkDebianLimits(
  plan: Plan,
  change: Change,
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const problems = await Promise.all([
    checkDatabaseSettings(plan, change),
    checkTier(plan.storage?.servers ?? [], STORAGE_DEBIAN_LIMIT, change, openSession),
    ...Object.entries(STORES).flatMap(([name, { debianLimit }]) => {
      const servers = plan.stores.filter(({ store }) => store === name);
      return debianLimit ? checkTier(servers, debianLimit, change, openSession) : [];
    }),
  ]);
  return problems.flat();
}

async function checkDatabaseSettings({ database, databases }: Plan, change: Change): Promise<Problem[]> {
  const limit = database && getDatabaseEngine(database).findDebianLimit?.(database.settings);
  if (!limit) return [];
  const { deployed, added } = await queryReleases(databases, change);
  const release = [...deployed, added].find((each) => exceeds(each, limit));
  if (release === undefined) return [];
  return [
    {
      path: `database.${limit.key}`,
      cause: `the database servers use Debian ${release}, where ${limit.reason}`,
      hint: limit.hint,
    },
  ];
}

async function checkTier(
  servers: readonly PlannedServer[],
  limit: DebianLimit,
  change: Change,
  openSession: () => Promise<CloudSession>,
): Promise<Problem[]> {
  const [server] = servers;
  if (!server) return [];
  const path = configKeyForImage(server);
  const tier = path.replace(/\.image$/, "");
  const { deployed, added } = await queryReleases(servers, change);
  const unsupported = deployed.find((each) => exceeds(each, limit));
  if (unsupported !== undefined) {
    // Only a warning, because the cluster must remain able to deploy, and to replace these servers.
    const hint = `back up their data, remove \`${tier}\`, add it again with a Debian ${limit.newest} \`image\`, and restore the backup`;
    logWarnings([{ path, cause: `these servers run Debian ${unsupported}, where ${limit.reason}`, hint }]);
    return [];
  }
  // Servers whose image was deleted may already run the same release.
  if (!exceeds(added, limit) || deployed.includes(undefined)) return [];
  const name = await findImageName(limit.newest, openSession).catch(() => undefined);
  const hint = name
    ? `add \`image: ${JSON.stringify(name)}\` to \`${tier}\``
    : `add \`image: NAME\` to \`${tier}\`, with a Debian ${limit.newest} image from \`openstack image list\``;
  return [{ path, cause: `${server.image!} is Debian ${added!}, where ${limit.reason}`, hint }];
}

function exceeds(release: number | undefined, { newest }: DebianLimit): boolean {
  return release !== undefined && release > newest;
}

/** Returns the release of each deployed server of a tier, and that of the servers which this run adds to it. */
async function queryReleases(tier: readonly PlannedServer[], change: Change) {
  const isInTier = ({ id }: PlannedServer): boolean => tier.some((server) => server.id === id);
  const kept = change.kept.filter(({ planned }) => isInTier(planned));
  const added = [...serversToCreate(change), ...change.unfinished.map(({ planned }) => planned)].find(isInTier);
  // Servers with the same image need only one query.
  const images = new Map(kept.map(({ current }) => [current.imageId, current.image]));
  return {
    deployed: await Promise.all([...images].map(([id, name]) => queryRelease(name, id))),
    added: added && (await queryRelease(added.image!)),
  };
}

/** @param id a deployed server's image, whose name may since have passed to another image */
async function queryRelease(name: string, id?: string): Promise<number | undefined> {
  const image = await openstack.images.getImage({ name, mostRecent: true }, lookupOptions).catch(() => undefined);
  return detectDebianRelease({ ...((id === undefined || id === image?.id) && image?.properties), name });
}

/** Returns the shortest name among the cloud's images of that release, because variants have longer ones. */
async function findImageName(release: number, openSession: () => Promise<CloudSession>): Promise<string | undefined> {
  const { images } = await (await openSession()).read<{ images: ImageLabels[] }>("image", "v2/images?status=active");
  const names = images.filter((image) => detectDebianRelease(image) === release).flatMap(({ name }) => name ?? []);
  return names.sort((a, b) => a.length - b.length)[0];
}
