import type { Plan, PlannedStoreServer } from "../../../plan/plan.ts";
import type { SecretVersion } from "../../../plan/versions.ts";
import { type ConfigFile, file, secretFile } from "../../../base/file.ts";
import type { DerivedSecrets } from "../../../secrets/derive.ts";
import { STORE_SETTINGS_FILE, STORE_SECRETS_FILE, deriveUserNameFromPassword } from "../store.ts";
import { getStoreDefinition, storeEnvironmentVariableName } from "../stores.ts";
import { renderAptSourcesFile, type VendorSettings, renderPinnedVersionFile } from "../vendor.ts";
import type { BackupSecrets } from "../../backup/backup.ts";
import { renderBackupClientFiles, renderBackupClientSecretFiles } from "../../backup/render/proxy.ts";
import { isStoreBackedUp } from "../backup.ts";
import { planConnectivityMonitors } from "../../balancer/plan/writerWatches.ts";
import { renderConnectivityMonitorUnit, renderDiskMonitorUnit } from "../../elected/elected.ts";
import { renderSystemFiles } from "../../../push/render/system.ts";

export function renderStoreServerFiles(node: PlannedStoreServer): ConfigFile[] {
  const store = getStoreDefinition(node.store);
  const { port, packages, daemons, vendorAptRepository: vendor } = store;
  const facts = `STORE=${node.store}
NODE=${node.internal}
PORT=${port}
PEERS="${node.peers.join(" ")}"
PLACES="${node.possiblePeers.join(" ")}"
PACKAGES="${packages.join(" ")}"
UNITS="${daemons.map(({ unit }) => unit).join(" ")}"
RESTARTS_FOR="${renderStoreConfigFiles(node)
    .map(({ path }) => path)
    .join(" ")}"
${vendor?.forbidsDowngrade === true ? "ONE_WAY=yes\n" : ""}${store.renderScriptSettings?.(node.settings) ?? ""}`;
  const sources = vendor ? [renderAptSourcesFile(vendor, node.settings as VendorSettings)] : [];
  const reloaded = store.renderReloadedFiles?.(node.settings, node.internal) ?? [];
  return [file(STORE_SETTINGS_FILE, facts), ...renderStoreConfigFiles(node), ...reloaded, ...sources];
}

export function renderStoreBackupFiles({ database }: Plan, { store, settings }: PlannedStoreServer): ConfigFile[] {
  const isBackedUp = database?.backup && isStoreBackedUp(getStoreDefinition(store), settings);
  return isBackedUp ? renderBackupClientFiles(database, store) : [];
}

/** Renders the data store's configuration files. A change to any of them restarts the data store. */
export function renderStoreConfigFiles({ store, settings, internal, possiblePeers }: PlannedStoreServer): ConfigFile[] {
  const { vendorAptRepository: vendor } = getStoreDefinition(store);
  return [
    ...getStoreDefinition(store).renderConfigFiles(settings, internal, possiblePeers),
    ...(vendor ? [renderPinnedVersionFile(vendor, settings as VendorSettings)] : []),
  ];
}

export type StorePasswords = Pick<DerivedSecrets, "storePassword">;

export function renderStoreSecretFiles(
  { database }: Plan,
  { store: name, settings }: PlannedStoreServer,
  secrets: StorePasswords,
  backupSecrets?: BackupSecrets,
): ConfigFile[] {
  const text = `CLIENT_PASSWORD=${secrets.storePassword(name, "clients")}\nPEER_PASSWORD=${secrets.storePassword(name, "peers")}\n`;
  return [
    secretFile(STORE_SECRETS_FILE, getStoreDefinition(name).usesPasswords ? text : ""),
    ...(database?.backup && backupSecrets && isStoreBackedUp(getStoreDefinition(name), settings)
      ? renderBackupClientSecretFiles(backupSecrets, name)
      : []),
  ];
}

/**
 * Renders the input of store-passwords.sh: the passwords that a data store server also accepts during a password
 * rotation.
 */
export function renderAcceptedPasswords(
  name: string,
  secrets: StorePasswords,
  versions: readonly SecretVersion[],
): string {
  const passwordsFor = (audience: "clients" | "peers"): string =>
    versions.map((version) => secrets.storePassword(name, audience, version)).join(" ");
  return `OTHER_CLIENT_PASSWORDS="${passwordsFor("clients")}"\nOTHER_PEER_PASSWORDS="${passwordsFor("peers")}"\n`;
}

/** The environment variables with an application's credentials for the data stores that it uses. */
export function storePasswordVariables(uses: readonly string[], secrets: StorePasswords): Record<string, string> {
  return Object.fromEntries(
    uses
      .filter((name) => getStoreDefinition(name).usesPasswords)
      .flatMap((name): [string, string][] => {
        const password = secrets.storePassword(name, "clients");
        const passwordVariable: [string, string] = [storeEnvironmentVariableName(name, "PASSWORD"), password];
        return getStoreDefinition(name).userPerPassword
          ? [[storeEnvironmentVariableName(name, "USER"), deriveUserNameFromPassword(password)], passwordVariable]
          : [passwordVariable];
      }),
  );
}

export function renderStoreSystemFiles(plan: Plan, node: PlannedStoreServer): ConfigFile[] {
  const { packages, daemons, port, monitoredDataFolder } = getStoreDefinition(node.store);
  return [
    ...renderSystemFiles(plan, node, {
      heldPackages: packages.map((name) => `^${name}$`),
      services: daemons.map(({ unit }) => unit.replace(/\.service$/, "")),
    }),
    ...planConnectivityMonitors(plan, node).map(renderConnectivityMonitorUnit),
    // A single peer has no quorum.
    ...(monitoredDataFolder && node.peers.length > 1
      ? [renderDiskMonitorUnit(daemons[0]!.unit, monitoredDataFolder, node.peers, port)]
      : []),
  ];
}
