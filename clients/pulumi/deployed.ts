import { parseScriptVersion } from "../../core/diff/commands";
import type { FloatingIps } from "../../core/config/spec";
import { FLOATING_IP_TYPE, parseFloatingIps } from "../../core/diff/parseFloatingIps";
import type { RolloutRecord } from "../../core/diff/rollout";
import { type ClusterOutputs, Fleet, type FleetOptions } from "../ssh/fleet";
import type { SshServer } from "../ssh/sshPool";
import type { Stack } from "./stack";
import { buildRecordByRole, type Role } from "../../core/plan/servers";
import {
  parseScriptManifest,
  type Scripts,
  selectScriptsForRole,
  listSoftwareWithScripts,
  computeScriptsVersion,
} from "../../core/render/scripts";
import {
  type DeploymentPart,
  describePushedScript,
  parseBundleFiles,
  parseLegacyScripts,
  type PushedFile,
  withOwnSecrets,
} from "./pushedFiles";
import { type RecordedSshConnection, type SshAccess, buildSshAccess } from "./sshAccess";
import {
  unwrapSecrets,
  REMOTE_COMMAND_TYPE,
  COPY_TO_REMOTE_TYPE,
  INSTANCE_TYPE,
  getResourceMachineId,
  getUrnName,
  PORT_TYPE,
  VOLUME_TYPE,
  readDecryptedResources,
  type DecryptedStateResource,
  getServerRoleFromUrn,
} from "./resources";
import type { RunAuthor } from "../../core/diff/deployed";

export interface DeployedPort {
  /** The ID of the Neutron port. Empty if the Pulumi state no longer records it. */
  id: string;
  /** The name of the Neutron port. */
  name: string;
  addresses: string[];
  /** The ID of the Neutron network. Undefined if the port is missing from the state. */
  network?: string;
  /**
   * The Neutron port's Pulumi URN. Undefined if the port is missing from the state and only its server refers to it.
   */
  urn?: string;
}

export interface DeployedMachine {
  /** The server's ID in the Pulumi state. */
  id: string;
  /** The host name. */
  name: string;
  role: Role;
  /** Undefined if the stack outputs don't list the server. */
  datacenter?: string;
  files: PushedFile[];
  /**
   * The version of the scripts last deployed to the server. Undefined if an older ha-cluster deployed them without a
   * version. {@link files} includes the scripts only if their version is the newest.
   */
  scripts?: string;
  /**
   * The URNs of the Pulumi Commands that deploy the server's scripts, secrets and configuration. An entry is missing if
   * its Command never finished on the current Nova instance.
   */
  commands: Partial<Record<DeploymentPart, string>>;
  /** When the configuration was last deployed, in RFC 3339 format. */
  pushedAt?: string | undefined;
  /** The URN of the CopyToRemote resource that uploads the scripts. */
  copy?: string;
  /** True if Pulumi creates the server in OpenStack, and false for an existing host. */
  isCloudServer: boolean;
  /** The server's Nova instance. Undefined if the Pulumi state has none. */
  server?: { id: string; urn: string };
  /** The URNs of a storage data node's Cinder volume, and of the Command that sets it up on the server. */
  volume?: { urn: string; command?: string };
  /** The server's Neutron ports, in the order of its network interfaces. */
  ports: DeployedPort[];
  /** The URN of a load balancer's floating IP. */
  floatingIpUrn?: string;
}

/** The deployed cluster, as recorded in the Pulumi state. */
export interface DeployedCluster {
  machines: DeployedMachine[];
  /**
   * For each server role, the script versions that the last `pulumi up` tried to install: one per application runtime,
   * database engine or data store. Undefined if an older ha-cluster recorded none.
   */
  scripts?: Record<Role, string[]>;
  /** The cluster's public URLs. Undefined if the first `pulumi up` stopped before saving its stack outputs. */
  urls?: string[];
  floatingIps?: FloatingIps;
  /** The `quorumRisk` stack output: a warning that a cluster with only two datacenters can lose its quorum. */
  quorumRisk?: string;
  /** The last `pulumi up` and whether it finished. Undefined if an older ha-cluster recorded no author. */
  last?: { number: number; by: RunAuthor; ended: boolean };
  sshAccess: SshAccess;
  /** The servers that have been deployed to, with their recorded connections. */
  sshServers?: SshServer[];
  cloud: {
    /** Whether the stack has any OpenStack resources. */
    used: boolean;
    /** The configuration of the OpenStack provider, such as `cloud`. */
    provider: Record<string, unknown>;
    /** Names of security groups by id. */
    groups: Map<string, string>;
    rules: Set<string>;
  };
}

export async function readDeployedCluster(stack: Stack): Promise<DeployedCluster> {
  return parseDeployedCluster(await readDecryptedResources(stack));
}

/** The resources in the Pulumi state that belong to one server. */
interface MachineResources {
  role?: Role;
  instance?: DecryptedStateResource;
  volume?: DecryptedStateResource;
  ports: DecryptedStateResource[];
  commands: Map<string, DecryptedStateResource>;
  scriptsUpload?: DecryptedStateResource;
}

/**
 * Reconstructs the cluster from the state's resources. The stack outputs are unreliable for this: a failed `up` still
 * writes those of its plan, so they may list servers that were never created and omit servers that still exist.
 *
 * @param resources the resources of a state export, with secrets decrypted
 */
export function parseDeployedCluster(resources: readonly DecryptedStateResource[]): DeployedCluster {
  const live = resources.filter((each) => each.delete !== true);
  const ofType = (type: string): DecryptedStateResource[] => live.filter((each) => each.type === type);
  const outputs = unwrapSecrets(ofType("pulumi:pulumi:Stack")[0]?.outputs ?? {}) as Partial<ClusterOutputs>;
  const usesCloud = live.some(({ type }) => type.startsWith("openstack:"));
  const planned = new Map(Object.entries(outputs.servers ?? {}).map(([name, { id, role }]) => [id, { name, role }]));
  const pieces = groupResourcesByMachine(live);
  for (const id of planned.keys()) if (!pieces.has(id)) pieces.set(id, { ports: [], commands: new Map() });

  const [cluster] = ofType("ha-cluster:index:Cluster");
  const scripts = readLastDeployedScripts(cluster);
  const machines: DeployedMachine[] = [];
  const connections = new Map<string, RecordedSshConnection>();
  for (const [id, machineResources] of pieces) {
    const plan = planned.get(id);
    const role = machineResources.role ?? (plan?.role as Role | undefined);
    if (role === undefined) continue;
    const machine = buildDeployedMachine(id, plan?.name, role, usesCloud, machineResources, scripts?.[role]);
    const floatingIp = ofType(FLOATING_IP_TYPE).find(({ parent }) => getUrnName(parent ?? "") === id);
    const datacenter = plan && outputs.servers?.[plan.name]?.datacenter;
    machines.push({
      ...machine,
      ...(datacenter && { datacenter }),
      ...(floatingIp && { floatingIpUrn: floatingIp.urn }),
    });
    const connection = findSshConnection(machineResources);
    if (connection) connections.set(machine.name, connection);
  }
  const groups = ofType("openstack:networking/secGroup:SecGroup");
  const rollout = unwrapSecrets(cluster?.outputs?.rollout) as RolloutRecord | undefined;
  const [protection] = ofType("ha-cluster:index:Protection");
  const ended = rollout?.number === protection?.outputs?.rollout;
  return {
    machines: machines.sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...(scripts && { scripts: buildRecordByRole((role) => [...scripts[role].byVersion.keys()]) }),
    ...(outputs.urls === undefined ? {} : { urls: outputs.urls }),
    ...(outputs.quorumRisk !== undefined && { quorumRisk: outputs.quorumRisk }),
    ...(rollout?.by && { last: { number: rollout.number, by: rollout.by, ended } }),
    floatingIps: parseFloatingIps(live),
    sshAccess: buildSshAccess(connections),
    sshServers: machines
      .filter(({ name }) => connections.has(name))
      .map(({ name, role }) => ({ name, role, connection: connections.get(name)! })),
    cloud: {
      used: usesCloud,
      provider: ofType("pulumi:providers:openstack")[0]?.inputs ?? {},
      groups: new Map(
        groups.flatMap(({ id, outputs: groupOutputs }) => (id === undefined ? [] : [[id, String(groupOutputs?.name)]])),
      ),
      rules: new Set(ofType("openstack:networking/secGroupRule:SecGroupRule").flatMap(({ id }) => id ?? [])),
    },
  };
}

/** The server scripts that the last `pulumi up` deployed for one server role. */
interface RoleScripts {
  /** The scripts of each application runtime, database engine or data store, by script version. */
  byVersion: Map<string, Scripts>;
  all: Scripts;
}

function readLastDeployedScripts(cluster: DecryptedStateResource | undefined): Record<Role, RoleScripts> | undefined {
  const [names, texts] = [asString(cluster?.inputs?.names), asString(cluster?.inputs?.texts)];
  if (names === undefined || texts === undefined) return undefined;
  const all = parseScriptManifest({ names, texts });
  return buildRecordByRole((role) => {
    const [whole, tiers] = [selectScriptsForRole(all, role), listSoftwareWithScripts(all, role)];
    const sets = tiers.length === 0 ? [whole] : tiers.map((tier) => selectScriptsForRole(all, role, tier));
    return {
      byVersion: new Map(sets.map((each) => [computeScriptsVersion(each), each])),
      all: whole,
    };
  });
}

function groupResourcesByMachine(live: readonly DecryptedStateResource[]): Map<string, MachineResources> {
  const machines = new Map<string, MachineResources>();
  for (const each of live) {
    if (![INSTANCE_TYPE, PORT_TYPE, VOLUME_TYPE, REMOTE_COMMAND_TYPE, COPY_TO_REMOTE_TYPE].includes(each.type))
      continue;
    const id = getResourceMachineId(each);
    const pieces = machines.get(id) ?? { ports: [], commands: new Map<string, DecryptedStateResource>() };
    machines.set(id, pieces);
    pieces.role ??= getServerRoleFromUrn(each.urn);
    if (each.type === INSTANCE_TYPE) pieces.instance = each;
    if (each.type === VOLUME_TYPE) pieces.volume = each;
    if (each.type === PORT_TYPE) pieces.ports.push(each);
    if (each.type === COPY_TO_REMOTE_TYPE && getUrnName(each.urn) === `${id}-copy`) pieces.scriptsUpload = each;
    if (each.type === REMOTE_COMMAND_TYPE) pieces.commands.set(getUrnName(each.urn).slice(id.length + 1), each);
  }
  return machines;
}

function buildDeployedMachine(
  id: string,
  plannedName: string | undefined,
  role: Role,
  isCloudServer: boolean,
  pieces: MachineResources,
  newest: RoleScripts | undefined,
): DeployedMachine {
  const { instance, scriptsUpload: copy } = pieces;
  const part = (partName: DeploymentPart): DecryptedStateResource | undefined => {
    const command = pieces.commands.get(partName);
    return command && didCommandRunOnInstance(command, instance) ? command : undefined;
  };
  const commands = (["scripts", "secrets", "config"] as const).flatMap((partName) => {
    const urn = part(partName)?.urn;
    return urn === undefined ? [] : [[partName, urn] as const];
  });
  const name = findHostname(id, pieces) ?? plannedName ?? id;
  const version = parseScriptVersion(asString(part("scripts")?.inputs?.create) ?? "");
  const scripts = newest?.byVersion.get(version ?? "");
  return {
    id,
    name,
    role,
    files: withOwnSecrets([
      ...(version === undefined ? parseLegacyScripts(readCommandStdin(part("scripts"))) : []),
      ...Object.entries(scripts ?? {}).map(([script, text]) => describePushedScript(script, text)),
      ...parseBundleFiles(readCommandStdin(part("secrets")), "secrets"),
      ...parseBundleFiles(readCommandStdin(part("config")), "config", newest?.all),
    ]),
    ...(version !== undefined && { scripts: version }),
    commands: Object.fromEntries(commands),
    pushedAt: part("config")?.modified,
    ...(copy && { copy: copy.urn }),
    isCloudServer,
    ...(instance?.id === undefined ? {} : { server: { id: instance.id, urn: instance.urn } }),
    ...(pieces.volume && { volume: { urn: pieces.volume.urn, command: pieces.commands.get("volume")?.urn } }),
    ports: listDeployedPorts(id, role, name, pieces),
  };
}

/**
 * Whether a Pulumi Command ran on the server's current Nova instance. If deploying to a recreated server fails, the
 * state keeps the old instance's Commands.
 */
function didCommandRunOnInstance(
  command: DecryptedStateResource,
  instance: DecryptedStateResource | undefined,
): boolean {
  const [server] = (unwrapSecrets(command.inputs?.triggers) ?? []) as unknown[];
  return server === undefined || instance?.id === undefined || server === instance.id;
}

/** Returns the server's host name in OpenStack, which may differ from the name in a plan that was not applied. */
function findHostname(id: string, { instance, ports }: MachineResources): string | undefined {
  const name = asString(instance?.outputs?.name) ?? asString(instance?.inputs?.name);
  if (name !== undefined) return name;
  for (const { urn, outputs } of ports) {
    const port = asString(outputs?.name) ?? "";
    const suffix = getUrnName(urn).slice(id.length);
    if (suffix !== "" && port.endsWith(suffix)) return port.slice(0, -suffix.length);
  }
  return undefined;
}

function asString(value: unknown): string | undefined {
  return typeof value === "string" ? value : undefined;
}

/**
 * Returns the server's Neutron ports. `pulumi refresh` removes a deleted port from the state, but the Nova instance's
 * inputs may still have the port's ID, unless the instance was refreshed too.
 */
function listDeployedPorts(
  id: string,
  role: Role,
  hostname: string,
  { instance, ports }: MachineResources,
): DeployedPort[] {
  const instanceNetworks = (instance?.inputs?.networks ?? []) as { port?: string }[];
  const missingPortIds = instanceNetworks.flatMap(({ port }) =>
    ports.some((each) => each.id === port) ? [] : (port ?? []),
  );
  const names = role === "load-balancer" ? ["external", "internal"] : ["internal"];
  return names.flatMap((name): DeployedPort[] => {
    const found = ports.find((each) => getUrnName(each.urn) === `${id}-${name}`);
    if (found?.id === undefined)
      return instance ? [{ id: missingPortIds.shift() ?? "", name: `${hostname}-${name}`, addresses: [] }] : [];
    const { urn, outputs } = found;
    const network = asString(outputs?.networkId);
    return [
      {
        id: found.id,
        urn,
        name: asString(outputs?.name) ?? getUrnName(urn),
        addresses: (outputs?.allFixedIps ?? []) as string[],
        ...(network !== undefined && { network }),
      },
    ];
  });
}

/** Returns the SSH connection last used to deploy to a server, even if the server was recreated since. */
function findSshConnection({ commands }: MachineResources): RecordedSshConnection | undefined {
  const command = commands.get("config") ?? commands.get("secrets") ?? commands.get("scripts");
  return unwrapSecrets(command?.inputs?.connection) as RecordedSshConnection | undefined;
}

function readCommandStdin(command: DecryptedStateResource | undefined): string {
  return asString(unwrapSecrets(command?.inputs?.stdin)) ?? "";
}

/** Opens SSH access to the servers, using the connections recorded in the state. */
export function openSshToDeployedServers({ sshAccess, urls = [] }: DeployedCluster, options?: FleetOptions): Fleet {
  return Fleet.fromOutputs({ ...sshAccess, urls, vips: {}, servers: {}, listeners: {} }, options);
}
