import { describeRootDisk, withPlannedGrowth } from "../base/bootVolume.ts";
import { compareStrings } from "../base/collections.ts";
import type { Role } from "../plan/servers.ts";
import { hasBuildStep } from "../tiers/app/options.ts";
import { ENVIRONMENT_FILE } from "../tiers/app/render/environment.ts";
import { type Change, serversToRepair } from "./change.ts";
import { type Deployed, type DeployedServer } from "../state/deployed.ts";
import { describeRelaxedHealthChecks } from "../tiers/balancer/diff/backendTransition.ts";
import { describePermissions } from "./permissions.ts";
import type { PlannedServer } from "../plan/plan.ts";
import { RELEASE_RETENTION_PATH, TARGET_RELEASE_FILE } from "../tiers/app/release.ts";
import { APP_PACKAGES_FILE } from "../tiers/app/optionFiles.ts";
import { DATABASE_SHARE_FILE } from "../tiers/app/capacity.ts";
import { PROXY_CONFIG_PATHS, PROXY_UNIT } from "../tiers/app/proxy/proxyFiles.ts";
import { findGroupAccount } from "../tiers/database/users/groupAccounts.ts";
import { RUNTIMES } from "../tiers/app/runtimes.ts";
import { DATABASE_ENGINES } from "../tiers/database/engines.ts";
import { needsSampleAppRestart } from "../tiers/app/samples.ts";
import { renderStoreConfigFiles } from "../tiers/store/render/storeFiles.ts";
import { getStoreDefinition, describeMajorityLoss } from "../tiers/store/stores.ts";
import { SHARED_FOLDERS_FILE } from "../tiers/app/render/sharedFolders.ts";
import { changedFiles } from "../push/render/bundle.ts";
import { ServerConfig } from "../state/ServerFiles.ts";
import { PEER_TLS_FILE } from "../tiers/database/tls.ts";

const APP_RESTART_FILES = [
  "/etc/systemd/system/app.service",
  "/etc/ha-cluster/app.env",
  "/etc/ha-cluster/environment",
  "/etc/systemd/system/app.service.d/environment.conf",
  SHARED_FOLDERS_FILE,
  APP_PACKAGES_FILE,
  ...Object.values(PROXY_CONFIG_PATHS),
  `/etc/systemd/system/${PROXY_UNIT}`,
  ...Object.values(RUNTIMES).flatMap(({ capacity, renderConfigFiles: files }) =>
    files({ capacity, phpSettings: {} }).map(({ path }) => path),
  ),
];

/** For each role, the files whose change causes a restart, and the summary text for that restart. */
const RESTART_RULES: Partial<Record<Role, { path: (path: string) => boolean; message: string }>> = {
  database: {
    path: (path) => Object.values(DATABASE_ENGINES).some(({ needsRestartForFile }) => needsRestartForFile(path)),
    message: "the database restarts once the other nodes are synced; clients of the writer must reconnect",
  },
  witness: {
    path: (path) => path.endsWith(".service") && !/\/(prometheus|ha-cluster-metrics)-/.test(path),
    message: "the witness restarts once both databases are healthy",
  },
  "app-server": {
    path: (path) => APP_RESTART_FILES.includes(path),
    message: "the application restarts",
  },
};

/** For each role, the summary text on the precautions for recreating a server and on how its data is restored. */
const RECREATION_NOTICES: Record<Role, string> = {
  "load-balancer": "it hands over the VIPs and drains first",
  database: "it waits until the other nodes are synced, and afterwards copies all data from one of them",
  witness: "it waits until both databases are healthy",
  store: "it waits until the store's other servers are healthy, and first hands over any primary role",
  storage: "it waits until both data nodes are in sync, and first hands over the NFS service",
  "app-server": "it drains first, and afterwards runs its group's current release",
  host: "its servers hand over first, and afterwards copy their data from the other hosts",
};

/**
 * Files whose change makes a load balancer hand over its VIPs first. Must match apply_load_balancer_config in
 * core/tiers/balancer/server/role-load-balancer.sh.
 */
const FILES_REQUIRING_VIP_HANDOVER =
  /^\/etc\/(haproxy|keepalived|systemd\/system\/keepalived\.service\.d|sysctl\.d)\/|^\/etc\/ha-cluster\/(addresses|packages)$/;

const VIP_HANDOVER_SUMMARY = "if active, it hands over the VIPs and drains first";

/**
 * The preview summary: what happens to each server, grouped by datacenter, and the impact on customers. Empty if
 * nothing changes.
 *
 * @param bundles the configuration files that each server will receive, by server ID
 * @param lostLogins the result of `describeLostLogins`, if the stack's secrets are available
 */
export function summarizeDiff(
  change: Change,
  deployed: Deployed,
  bundles: Record<string, string>,
  lostLogins: readonly string[] = [],
): string[] {
  const losses = [...change.lostAccess, ...lostLogins];
  const replaced = new Set(change.replaced.map(({ planned }) => planned.id));
  const pushed = change.kept.flatMap(({ planned }) => {
    if (replaced.has(planned.id)) return [];
    const files = changedFiles(deployed.configs[planned.id]?.bundle ?? "", bundles[planned.id] ?? "");
    return files.length === 0 ? [] : [{ planned, files }];
  });
  const isDedicated = deployed.machines.some(({ isDedicatedHost }) => isDedicatedHost);
  const describeRemoval = ({ id, role, guest }: DeployedServer): string => {
    const isLost = change.unreachable.includes(id);
    if (isDedicated && !guest)
      return isLost
        ? "dropped from the cluster without being contacted"
        : "RELEASED at the end: its daemons are disabled and its secrets deleted, but its data is kept";
    const hasData = role === "database" || role === "store" || deployed.volumeSizes?.[id];
    return `DELETED at the end${hasData ? ", with its copy of the data" : ""}${isLost ? "; it is lost, so it is not decommissioned first" : ""}`;
  };
  const lines: [datacenter: string, line: string][] = [
    ...change.created.map((node): [string, string] => [
      node.datacenter,
      `${node.id}: ${node.flavor === undefined ? "the empty host is set up" : "created"}`,
    ]),
    ...serversToRepair(change)
      .filter(({ planned }) => planned.image === undefined)
      .map(({ planned }): [string, string] => [
        planned.datacenter,
        `${planned.id}: REINSTALLED, so it is set up again from the other servers`,
      ]),
    ...change.unfinished.map(({ planned, current }): [string, string] => {
      if (current.adopted)
        return [
          planned.datacenter,
          `${planned.id}: the state has no record of its files, so all are pushed; services whose files differ restart`,
        ];
      const why = change.recreatedUnfinished.find((each) => each.planned.id === planned.id)?.reasons.join(", ");
      return [
        planned.datacenter,
        `${planned.id}: ${why === undefined ? "setup is completed" : `recreated, ${why}`}; it has not served traffic yet`,
      ];
    }),
    ...change.postponed.map(({ planned, reasons }): [string, string] => [
      planned.datacenter,
      `${planned.id}: change postponed (${reasons.join(", ")}) until ${serversToRestoreFirst(change).join(", ")} can serve traffic; then run \`pulumi up\` again`,
    ]),
    ...change.resized.map(({ planned, current }): [string, string] => [
      planned.datacenter,
      `${planned.id}: STOPPED and started again, ${current.flavor} → ${planned.flavor ?? ""}; one server at a time`,
    ]),
    ...change.growing.map(({ planned, current }): [string, string] => [
      planned.datacenter,
      `${planned.id}: its boot volume grows from ${current.bootVolume!.size} to ${planned.bootVolume!.size} GiB; nothing stops`,
    ]),
    ...change.replaced.map(({ planned, reasons }): [string, string] => [
      planned.datacenter,
      `${planned.id}: DELETED and recreated, ${reasons.join(", ")}; ${describeRecreation(planned)}; one server at a time`,
    ]),
    ...pushed.map(({ planned, files }): [string, string] => [
      planned.datacenter,
      `${planned.id}: ${describeFileChanges(planned, files)}${describeTwoStepUpdate(change, planned)}`,
    ]),
    ...change.kept.flatMap(({ planned: { id, datacenter }, current: { lostPorts } }): [string, string][] =>
      lostPorts.length === 0 || replaced.has(id)
        ? []
        : [
            [
              datacenter,
              `${id}: its ${lostPorts.join(" and ")} port is recreated; the server is disconnected from that network until \`ha-cluster verify --repair\` attaches the port`,
            ],
          ],
    ),
    ...describeResumedConfigUpdates(change, deployed, [
      ...replaced,
      ...[...change.resized, ...pushed].map(({ planned }) => planned.id),
    ]),
    ...[...change.kept, ...change.unfinished].flatMap(({ planned: { id, datacenter } }) =>
      describeSshChanges(change, id).map((text): [string, string] => [datacenter, `${id}: ${text}; nothing stops`]),
    ),
    ...change.kept
      .filter(({ planned: { id } }) => !replaced.has(id))
      .flatMap(({ planned }): [string, string][] => {
        const line = describeServerPasswordChange(change, planned, bundles[planned.id]);
        return line === undefined ? [] : [[planned.datacenter, `${planned.id}: ${line}`]];
      }),
    ...change.leaving.map((server): [string, string] => [
      server.id.replace(/^[^-]+-|-\d+$/g, ""),
      `${server.id}: ${describeRemoval(server)}`,
    ]),
  ];
  const others = [
    ...describeInterruptedRollout(deployed),
    ...describeOutdatedImages(change),
    ...describeOutdatedRootDisks(change),
    ...describePermissions(change.permissions),
    ...describeZoneMoves(change),
    ...describeRelaxedHealthChecks(change.backendTransition),
    ...describePasswordOverlap(change),
    ...describeKeyRemovals(change),
  ];
  if (lines.length === 0) return [...others, ...losses.map(formatCustomerLine)];
  const sorted = lines.sort(([a, x], [b, y]) => compareStrings(a, b) || compareStrings(x, y));
  const width = Math.max(...sorted.map(([datacenter]) => datacenter.length));
  const restarted = pushed.filter(({ planned, files }) => describeRestart(planned, files) !== undefined);
  const forPassword = change.kept.filter(
    ({ planned }) => change.password?.isDue === true && restartsOnPasswordRotation(planned, bundles[planned.id]),
  );
  const stopped = [...restarted, ...forPassword, ...change.resized, ...change.replaced].map(({ planned }) => planned);
  const released = pushed.filter(({ files }) => files.includes(TARGET_RELEASE_FILE)).map(({ planned }) => planned);
  const outages = [...new Set([...stopped, ...released].filter(isOnlyServer).map(({ id }) => id))].map(
    (id) => `${id} is the only server of its group, so its application is DOWN during the change`,
  );
  return [
    ...sorted.map(([datacenter, line], index) =>
      `${(datacenter === sorted[index - 1]?.[0] ? "" : datacenter).padEnd(width)}  ${line}`.trimEnd(),
    ),
    ...others,
    ...describeMajorityLoss(stopped),
    ...(stopped.some(({ volume }) => volume)
      ? ["storage: access to shared folders pauses each time NFS moves to the other data node"]
      : []),
    ...describeCustomerImpact(
      change,
      [...losses, ...outages],
      stopped.some((node) => !isOnlyServer(node)),
      deployed,
    ).map(formatCustomerLine),
  ];
}

function isOnlyServer(node: PlannedServer): boolean {
  return node.role === "app-server" && node.neighbours.length === 0;
}

function describeRecreation(node: PlannedServer): string {
  return node.role === "app-server" && isOnlyServer(node) && node.release === undefined
    ? "its releases are LOST, so deploy the application again afterwards"
    : RECREATION_NOTICES[node.role];
}

/** IDs of the servers that must be in service before any other server is stopped. */
function serversToRestoreFirst({ unfinished, created }: Change): string[] {
  return [...unfinished.map(({ planned }) => planned), ...created].map(({ id }) => id);
}

/**
 * Lists the servers that keep an image other than the configured one. Compares names only, because the cloud is not
 * queried.
 */
function describeOutdatedImages({ kept, replaced, postponed }: Change): string[] {
  const outdated = kept.filter(
    ({ planned, current }) =>
      planned.role !== "host" &&
      (planned.image ?? "") !== current.image &&
      ![...replaced, ...postponed].some((each) => each.planned.id === planned.id),
  );
  if (outdated.length === 0) return [];
  const ids = outdated.map(({ planned }) => planned.id);
  return [
    `image: ${ids.join(", ")} ${ids.length === 1 ? "does" : "do"} not run the configured image; to recreate ${ids.length === 1 ? "it" : "them"} with that image, add ${ids.length === 1 ? "it" : "them"} to \`mayReplace\``,
  ];
}

function describeOutdatedRootDisks({ kept, mayReplace }: Change): string[] {
  const ids = kept
    .filter(
      ({ planned, current }) =>
        describeRootDisk(planned.bootVolume) !==
        describeRootDisk(withPlannedGrowth(current.bootVolume, planned.bootVolume)),
    )
    .map(({ planned }) => planned.id)
    .filter((id) => !mayReplace.includes(id));
  if (ids.length === 0) return [];
  return [
    `bootVolume: not applied to ${ids.join(", ")}; to recreate a server with the configured root disk, add it to \`mayReplace\``,
  ];
}

function describeServerPasswordChange(
  { password, versions }: Change,
  node: PlannedServer,
  files?: string,
): string | undefined {
  if (
    (node.role === "database" || node.role === "witness") &&
    password?.isDue === true &&
    restartsOnPasswordRotation(node, files)
  )
    return `gets new TLS certificates, which rotate with the database password; after the rotation, ${RESTART_RULES[node.role]!.message}`;
  if (node.role === "app-server" && password?.isDue === true && !findGroupAccount(node))
    return restartsOnPasswordRotation(node) ? "gets new store passwords; the application restarts" : undefined;
  if (node.role === "app-server" && password?.isDue === true)
    return `gets the new database password; the application ${restartsOnPasswordRotation(node) ? "restarts" : "reads it from its file"}`;
  if (node.role === "store" && password?.isDue === true && getStoreDefinition(node.store).usesPasswords)
    return `gets new passwords together with the databases; ${restartsOnPasswordRotation(node) ? `${getStoreDefinition(node.store).title} restarts twice, each time once its other servers are healthy` : "nothing stops"}`;
  if (node.role === "storage" && password?.isDue === true) return "gets a new Corosync key; nothing stops";
  if (node.role === "load-balancer" && versions.vrrpPassword.length > 1)
    return `gets a new VRRP password; ${VIP_HANDOVER_SUMMARY}`;
  return undefined;
}

function restartsOnPasswordRotation(node: PlannedServer, files = ""): boolean {
  if (node.role === "database" || node.role === "witness") {
    const config = new ServerConfig(files);
    return !Object.entries(DATABASE_ENGINES).some(
      ([name, { tls }]) => !tls.restartsOnRotation && config.has(`/etc/ha-cluster/${name}`),
    );
  }
  if (node.role === "store") return getStoreDefinition(node.store).restartsOnPasswordChange === true;
  return (
    node.role === "app-server" &&
    ((findGroupAccount(node) !== undefined && !node.readsPasswordFile) ||
      node.uses.some((name) => getStoreDefinition(name).usesPasswords))
  );
}

/** Explains that the databases accept both passwords during a rotation, so no application is locked out. */
function describePasswordOverlap({ password }: Change): string[] {
  if (password?.isDue !== true) return [];
  const versions = password.versions.join(" and ");
  return [
    `databases: accept password versions ${versions} until every application has version ${password.versions.at(-1)!}, then only that version`,
  ];
}

function describeSshChanges({ logins, hostKeys }: Change, id: string): string[] {
  return [
    ...(logins[id]?.isDue === true ? ["the new SSH user or key is authorized"] : []),
    ...(hostKeys[id]?.isDue === true ? ["the new SSH host key is added"] : []),
  ];
}

function describeKeyRemovals({ clientKeyRemovals, hostKeyRemovals }: Change): string[] {
  const dueVersions = (all: Change["clientKeyRemovals"]): string | undefined =>
    Object.values(all)
      .find((each) => each.isDue)
      ?.versions.join(" or ");
  const [key, hostKey] = [dueVersions(clientKeyRemovals), dueVersions(hostKeyRemovals)];
  return [
    ...(key === undefined ? [] : [`ssh: key version ${key} is revoked once all servers accept the new key`]),
    ...(hostKey === undefined
      ? []
      : [`ssh: host key version ${hostKey} is removed once all servers have the new host key`]),
  ];
}

/** Describes a load balancer's transitional configuration, which it keeps until the servers behind it are updated. */
function describeTwoStepUpdate({ transitions }: Change, { id, role }: PlannedServer): string {
  const move = transitions[id];
  return role === "load-balancer" && move?.isDue === true
    ? `; updated in two steps (transitional configuration: ${move.label})`
    : "";
}

/**
 * Lists the servers whose planned files are unchanged, but which an interrupted run left with a transitional
 * configuration.
 */
function describeResumedConfigUpdates(
  { kept, pushTriggers }: Change,
  deployed: Deployed,
  others: readonly string[],
): [string, string][] {
  if (!deployed.rollout.isComplete) return [];
  return kept
    .filter(
      ({ planned: { id } }) => !others.includes(id) && pushTriggers.config[id] !== deployed.steps.config[id]?.trigger,
    )
    .map(({ planned: { id, datacenter, role } }) => [
      datacenter,
      `${id}: its files are pushed again to finish an interrupted change (${pushTriggers.config[id]!}); ${role === "load-balancer" ? VIP_HANDOVER_SUMMARY : "services whose files differ restart"}`,
    ]);
}

/** Returns the preview line announcing that files are pushed again, because the last run was interrupted. */
function describeInterruptedRollout({ configs, rollout: { number, isComplete, settled = [] } }: Deployed): string[] {
  const ids = Object.keys(configs).filter((id) => !settled.includes(id));
  if (isComplete || ids.length === 0) return [];
  return [
    `rollout ${number} was interrupted: scripts and files are pushed to ${settled.length === 0 ? "every server" : ids.sort().join(", ")} again, one server at a time; servers that already have them are not affected`,
  ];
}

/** Describes the order in which servers change availability zone, and the zones whose capacity must be tested first. */
function describeZoneMoves({ zoneMoves: { steps, unprobed } }: Change): string[] {
  if (steps.length < 2 && unprobed.length === 0) return [];
  const moves = steps.map(
    ({ planned, peersInZone }) =>
      `${planned.id} to ${planned.availabilityZone}${peersInZone.length > 0 ? ` alongside ${peersInZone.join(", ")}` : ""}`,
  );
  const zonesToProbe = [...new Set(unprobed.map(({ planned }) => planned.availabilityZone))];
  return [
    `zones: ${moves.join(", then ")}`,
    ...(zonesToProbe.length === 0
      ? []
      : [
          `zones: \`pulumi up\` first checks the capacity of ${zonesToProbe.join(", ")} by creating and deleting a test server without a port; if a zone is full, it tries a different order or refuses the change`,
        ]),
  ];
}

function describeFileChanges(planned: PlannedServer, files: string[]): string {
  // Include the directory of a drop-in file, because its name alone is ambiguous.
  const names = files.map((path) => /([^/]+\.d\/)?[^/]+$/.exec(path)![0]);
  const shown = names.length > 4 ? `${names.slice(0, 3).join(", ")} and ${names.length - 3} more` : names.join(", ");
  const needsHandover =
    planned.role === "load-balancer" && files.some((path) => FILES_REQUIRING_VIP_HANDOVER.test(path));
  const released =
    planned.role === "app-server" && planned.release !== undefined && files.includes(TARGET_RELEASE_FILE);
  const effect =
    describeRestart(planned, files) ??
    (needsHandover
      ? VIP_HANDOVER_SUMMARY
      : released
        ? "it drains before switching to the new release"
        : describeEffectWithoutRestart(files));
  const keepsBuild = planned.role === "app-server" && hasBuildStep(planned) && !released;
  const rebuildHint =
    keepsBuild && files.includes(ENVIRONMENT_FILE)
      ? "; if the build reads these variables, then run `ha-cluster rebuild`"
      : "";
  return `${shown} changed; ${effect}${rebuildHint}${files.includes(RELEASE_RETENTION_PATH) ? "; old releases beyond the number to keep are deleted" : ""}`;
}

function describeEffectWithoutRestart(files: string[]): string {
  if (files.includes(PEER_TLS_FILE.path)) return "nothing stops; `verify` fails until you run `ha-cluster patch`";
  return files.includes(DATABASE_SHARE_FILE) ? "nothing stops, unless its number of workers changes" : "nothing stops";
}

function describeRestart(node: PlannedServer, files: string[]): string | undefined {
  if (node.role === "store" && renderStoreConfigFiles(node).some(({ path }) => files.includes(path)))
    return `${getStoreDefinition(node.store).title} restarts once its other servers are healthy; its clients must reconnect`;
  if (node.role === "app-server" && needsSampleAppRestart(node, files)) return RESTART_RULES[node.role]!.message;
  if (node.role === "database" && files.includes(PEER_TLS_FILE.path)) return undefined;
  const restart = RESTART_RULES[node.role];
  if (restart && files.some((path) => restart.path(path))) return restart.message;
  return Object.values(DATABASE_ENGINES).some(({ serverSettingsPath }) => files.includes(serverSettingsPath))
    ? "the database restarts only if a changed setting requires it; clients of the writer must then reconnect"
    : undefined;
}

function describeCustomerImpact(
  { isFirstDeployment, leaving }: Change,
  losses: readonly string[],
  stops: boolean,
  { rollout }: Deployed,
): readonly string[] {
  if (isFirstDeployment && losses.length === 0) return ["no impact, because the cluster is new"];
  if (stops) return [...losses, "servers are briefly unavailable one at a time, while the others keep serving"];
  if (losses.length > 0) return losses;
  if (!rollout.isComplete) return ["no impact, unless a server's files differ from the state"];
  return [leaving.length > 0 ? "no impact; the remaining servers keep serving" : "no impact"];
}

function formatCustomerLine(impact: string): string {
  return `customers: ${impact}`;
}
