import type { Problem } from "../../../config/problems.ts";
import { formatNameList } from "../../../config/schema/messages.ts";
import type { Plan } from "../../../plan/plan.ts";
import { getStoreNameOfServer, getStoreDefinition, storeEnvironmentVariableName } from "../stores.ts";
import type { Change } from "../../../diff/change.ts";
import type { Deployed } from "../../../state/deployed.ts";
import { listPossiblyDeployedConfigs } from "../../../state/listPossiblyDeployedConfigs.ts";
import { resolveVersion, type VendorSettings } from "../vendor.ts";
import { bundleFiles, changedFiles } from "../../../push/render/bundle.ts";
import { renderStoreConfigFiles } from "../render/storeFiles.ts";
import { ServerConfig } from "../../../state/ServerFiles.ts";

/**
 * Checks the removal of a whole data store. The removal requires `mayDelete`, and no application may still use the
 * store, because the load balancers stop forwarding to the store before the applications are updated.
 */
export function checkStoreRemoval(
  plan: Plan,
  deployed: Deployed,
  { leaving }: Change,
  mayDelete: readonly string[],
): Problem[] {
  const removed = leaving
    .filter(({ role, pushed, adopted }) => role === "store" && (pushed || adopted))
    .map(getStoreNameOfServer);
  return [...new Set(removed)]
    .filter((name) => !plan.stores.some(({ store }) => store === name))
    .flatMap((name) => {
      const path = `stores.${name}`;
      const users = deployed.servers.filter((each) =>
        listPossiblyDeployedConfigs(each, deployed).some((config) => appConfigUsesDataStore(name, config)),
      );
      if (users.length > 0)
        return {
          path,
          cause: `was removed from the stack file, but applications still use it: ${formatNameList(users.map(({ id }) => id))}`,
          hint: `use two runs: first remove it from \`uses\`, then remove it from \`stores\` and add \`ha-cluster:mayDelete: [${name}]\``,
        };
      if (mayDelete.includes(name)) return [];
      return {
        path,
        cause: "was removed from the stack file, so its servers would be deleted with all its data",
        hint: `put the store back in the stack file. To delete the store, add \`ha-cluster:mayDelete: [${name}]\``,
      };
    });
}

/**
 * Whether an application server's configuration files point to this data store. The store's host variable must be the
 * internal VIP, because a user-defined variable of the same name may point elsewhere.
 */
function appConfigUsesDataStore(name: string, config: ServerConfig): boolean {
  const vip = config.appEndpoints.database?.address;
  return (
    vip !== undefined &&
    config.readSettings("/etc/ha-cluster/environment")[storeEnvironmentVariableName(name, "HOST")] === vip
  );
}

/**
 * Refuses to recreate a store server during a password rotation. It would know only the new password, and could become
 * the primary before the applications have it.
 */
export function checkStoreRecreation({ password, replaced }: Change): Problem[] {
  const recreated = replaced.filter(
    ({ planned }) => planned.role === "store" && getStoreDefinition(planned.store).usesPasswords,
  );
  if (password?.isDue !== true || recreated.length === 0) return [];
  return [
    {
      path: "mayReplace",
      cause: `would recreate ${formatNameList(recreated.map(({ planned }) => planned.id))} in the same run as a password rotation`,
      hint: "use two runs: first rotate the password, then recreate the servers",
    },
  ];
}

/**
 * Refuses a password rotation if a data store needs all its servers for the rotation and one is unavailable. A rotation
 * in progress is allowed, because rolling it back would be refused as well.
 */
export function checkStoresCanRotatePasswords(
  { stores }: Plan,
  { password, kept, leaving, unreachable, replaced }: Change,
  { rollout }: Deployed,
): Problem[] {
  if (password?.isDue !== true || (rollout.versions?.databasePassword?.length ?? 1) > 1) return [];
  const deployedStores = new Set(kept.flatMap(({ planned }) => (planned.role === "store" ? planned.store : [])));
  const available = [...kept, ...replaced].map(({ planned }) => planned.id).filter((id) => !unreachable.includes(id));
  return [...deployedStores].flatMap((name) => {
    const missing = [...stores, ...leaving.filter(({ role }) => role === "store")].filter(
      (each) => getStoreNameOfServer(each) === name && !available.includes(each.id),
    );
    if (!getStoreDefinition(name).passwordRotationNeedsAllServers || missing.length === 0) return [];
    return {
      path: `stores.${name}`,
      cause: `can only rotate its passwords while all its servers are running and stay in the cluster, which is not true of ${formatNameList(missing.map(({ id }) => id))}`,
      hint: "use two runs: first add, repair or remove those servers with `secretVersions` and the root secret unchanged, then rotate the passwords",
    };
  });
}

/**
 * Refuses an upgrade that cannot be undone unless the stack file names its version, and refuses a downgrade. This
 * includes recreated servers, which could neither join newer peers nor load their data.
 */
export function checkStoreVersions({ stores }: Plan, { servers, configs }: Deployed): Problem[] {
  return stores.flatMap(({ store, settings }) => {
    const { vendorAptRepository: vendor, title } = getStoreDefinition(store);
    if (vendor?.forbidsDowngrade !== true) return [];
    const path = `stores.${store}.version`;
    const version = resolveVersion(vendor, settings as VendorSettings);
    const collator = new Intl.Collator("en", { numeric: true });
    const newest = servers
      .flatMap(({ id }) => configs[id]?.pinnedPackages[vendor.package] ?? [])
      .sort(collator.compare)
      .at(-1);
    if (newest === undefined || newest === version) return [];
    if ((settings as VendorSettings).version === undefined)
      return {
        path,
        cause: `is not set, and the default ${version} would replace the deployed ${title} ${newest}`,
        hint: `set it to ${newest} to keep that version, or to a higher one to upgrade`,
      };
    if (collator.compare(version, newest) > 0) return [];
    return {
      path,
      cause: `is ${version}, but a server has ${newest}, and ${title} cannot open data written by a newer version`,
      hint: `set it to ${newest} or higher`,
    };
  });
}

/**
 * Refuses to restart a data store while servers join or leave it. A server restarts only while all peers are healthy,
 * and new or decommissioned peers are not.
 */
export function checkStoreRestarts({ kept }: Change, { configs }: Deployed): Problem[] {
  return kept.flatMap(({ planned }) => {
    if (planned.role !== "store") return [];
    const pushed = configs[planned.id]!;
    if (pushed.findSetting("PEERS") === planned.peers.join(" ")) return [];
    const changed = changedFiles(pushed.bundle, bundleFiles(renderStoreConfigFiles(planned)));
    if (!renderStoreConfigFiles(planned).some(({ path }) => changed.includes(path))) return [];
    return {
      path: `stores.${planned.store}`,
      cause: "would restart in the same run that adds or removes a datacenter",
      hint: "use two runs, one for each change",
    };
  });
}
