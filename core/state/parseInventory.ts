import type { ClusterSummary } from "../plan/describe.ts";
import { buildRecordByRole, type Role } from "../plan/servers.ts";
import {
  computeScriptsVersion,
  listSoftwareWithScripts,
  parseScriptManifest,
  type Scripts,
  selectScriptsForRole,
} from "../push/render/scripts.ts";
import { parseBundleFiles, withOwnSecrets, describePushedScript } from "./pushedFiles.ts";
import { parseStep } from "./parseStep.ts";
import type { PortName } from "./deployed.ts";
import { StateIndex, readText, readInput, readNameWithoutSuffix } from "./StateIndex.ts";
import {
  type StateResource,
  getUrnName,
  getServerRoleFromUrn,
  getResourceMachineId,
  INSTANCE_TYPE,
  VOLUME_TYPE,
  PORT_TYPE,
  FLOATING_IP_TYPE,
  CLUSTER_TYPE,
  REMOTE_COMMAND_TYPE,
  COPY_TO_REMOTE_TYPE,
  unwrapSecrets,
  floatingIpName,
  DEDICATED_HOST_TYPE,
  GUEST_TYPE,
} from "./resources.ts";
import type { DeployedInventory, DeployedMachine, RecordedSshConnection } from "./inventory.ts";
import { mapValues, omitUndefined } from "../base/collections.ts";
import { parseDedicatedHost } from "../hosts/state/parseDedicatedHosts.ts";
import { formatGuestMachineId, parseGuest } from "../tiers/compact/state/parseGuest.ts";

/**
 * Reconstructs the machines from the state's resources. The stack outputs are unreliable for this: a failed `up` still
 * writes those of its plan, so they may list servers that were never created and omit servers that still exist.
 *
 * @param texts the contents of the files that the state stores only by reference
 */
export function parseInventory(state: StateIndex, outputs: Partial<ClusterSummary>, texts: Scripts): DeployedInventory {
  const listed = Object.entries(outputs.servers ?? {}).filter(([, each]) => each?.role);
  const planned = new Map(listed.map(([name, each]) => [each.id, { ...each, name }]));
  const roles = new Map([...planned].map(([id, { role }]) => [id, role as Role]));
  for (const type of [
    INSTANCE_TYPE,
    DEDICATED_HOST_TYPE,
    GUEST_TYPE,
    PORT_TYPE,
    VOLUME_TYPE,
    REMOTE_COMMAND_TYPE,
    COPY_TO_REMOTE_TYPE,
  ])
    for (const each of Object.values(state.ofType(type))) {
      const role = getServerRoleFromUrn(each.urn);
      if (role) roles.set(getResourceMachineId(each), role);
    }
  const scripts = readScriptsByVersion(state.first(CLUSTER_TYPE));
  const isCloudServer = state.resources.some(({ type }) => type.startsWith("openstack:"));
  const machines = [...roles]
    .map(([id, role]): DeployedMachine => {
      const host = parseDedicatedHost(state, id);
      const guest = parseGuest(state, id);
      const name = (host ?? guest)?.hostname ?? findHostname(state, id, role) ?? planned.get(id)?.name ?? id;
      return omitUndefined({
        ...{ id, name, role, isCloudServer, datacenter: planned.get(id)?.datacenter },
        ...parseCloudResources(state, id, role, name),
        ...(host && {
          isDedicatedHost: true as const,
          server: { id: host.fingerprint, urn: state.ofType(DEDICATED_HOST_TYPE)[id]!.urn },
        }),
        ...(guest && {
          ...{ isCloudServer: false, ports: [], runsOn: guest.host },
          server: { id: findMachineId(state, id) ?? "", urn: state.ofType(GUEST_TYPE)[id]!.urn },
        }),
        ...parsePush(state, id, scripts?.[role], texts),
      });
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const groups = Object.values(state.ofType("openstack:networking/secGroup:SecGroup"));
  return {
    machines,
    scripts: scripts && buildRecordByRole((role) => Object.keys(scripts[role])),
    urls: outputs.urls,
    quorumRisk: outputs.quorumRisk,
    floatingIps: parseFloatingIps(state),
    sshServers: machines.flatMap(({ id, name, role }) => {
      // The connection that was last used for the server, even if it was recreated since.
      const commands = ["config", "secrets", "scripts"].map(
        (step) => state.ofType(REMOTE_COMMAND_TYPE)[`${id}-${step}`],
      );
      const connection = unwrapSecrets(commands.find(Boolean)?.inputs?.["connection"]) as
        RecordedSshConnection | undefined;
      return connection ? { name, role, connection } : [];
    }),
    cloud: {
      used: isCloudServer,
      provider: state.providerConfig,
      groups: new Map(
        groups.flatMap((each) => (each.id === undefined ? [] : [[each.id, readText(each, "name") ?? ""]])),
      ),
      rules: new Set(
        Object.values(state.ofType("openstack:networking/secGroupRule:SecGroupRule")).flatMap(({ id }) => id ?? []),
      ),
    },
  };
}

/** The scripts that the last `pulumi up` deployed to each role: one version per runtime, engine or store. */
function readScriptsByVersion(cluster: StateResource | undefined): Record<Role, Record<string, Scripts>> | undefined {
  const [names, texts] = [readInput(cluster, "names"), readInput(cluster, "texts")];
  if (names === "" || texts === "") return undefined;
  const all = parseScriptManifest({ names, texts });
  return buildRecordByRole((role) => {
    const tiers = listSoftwareWithScripts(all, role);
    const sets = (tiers.length === 0 ? [undefined] : tiers).map((tier) => selectScriptsForRole(all, role, tier));
    return Object.fromEntries(sets.map((each) => [computeScriptsVersion(each), each]));
  });
}

/** Returns what identifies a server's current installation; see `DeployedServer.machine`. */
export function findMachineId(state: StateIndex, id: string): string | undefined {
  const guest = parseGuest(state, id);
  if (!guest) return state.ofType(INSTANCE_TYPE)[id]?.id ?? parseDedicatedHost(state, id)?.fingerprint;
  const host = findMachineId(state, guest.host);
  return host && formatGuestMachineId(host, guest);
}

function parsePush(
  state: StateIndex,
  id: string,
  scriptsByVersion: Record<string, Scripts> | undefined,
  texts: Scripts,
): Pick<DeployedMachine, "files" | "scripts" | "commands" | "pushedAt" | "copy"> {
  const instanceId = findMachineId(state, id);
  const [scripts, secrets, config] = ["scripts", "secrets", "config"].map((step) => {
    const command = state.ofType(REMOTE_COMMAND_TYPE)[`${id}-${step}`];
    // If deploying to a recreated server fails, the state keeps the old instance's Commands.
    const { machine = instanceId } = parseStep(command);
    return instanceId === undefined || machine === instanceId ? command : undefined;
  });
  const { scriptVersion } = parseStep(scripts);
  const installed = scriptsByVersion?.[scriptVersion ?? ""];
  return {
    files: withOwnSecrets([
      ...Object.entries(installed ?? {}).map(([name, text]) => describePushedScript(name, text)),
      ...parseBundleFiles(readInput(secrets, "stdin"), "secrets"),
      ...parseBundleFiles(readInput(config, "stdin"), "config", texts),
    ]),
    scripts: scriptVersion,
    commands: omitUndefined({ scripts: scripts?.urn, secrets: secrets?.urn, config: config?.urn }),
    pushedAt: config?.modified,
    copy: state.ofType(COPY_TO_REMOTE_TYPE)[`${id}-copy`]?.urn,
  };
}

function parseCloudResources(
  state: StateIndex,
  id: string,
  role: Role,
  hostname: string,
): Pick<DeployedMachine, "server" | "serverGroup" | "volume" | "ports" | "floatingIpUrn"> {
  const instance = state.ofType(INSTANCE_TYPE)[id];
  const volume = state.ofType(VOLUME_TYPE)[`${id}-data`];
  const [groupUrn] = instance?.propertyDependencies?.["schedulerHints"] ?? [];
  const ports = listPortNames(role).map((name) => ({ name, port: state.ofType(PORT_TYPE)[`${id}-${name}`] }));
  // `pulumi refresh` removes a deleted port from the state, but the instance's inputs may still have the port's ID,
  // unless the instance was refreshed too.
  const missingPortIds = ((instance?.inputs?.["networks"] ?? []) as { port?: string }[])
    .flatMap(({ port }) => port ?? [])
    .filter((portId) => !ports.some(({ port }) => port?.id === portId));
  return {
    server: instance?.id === undefined ? undefined : { id: instance.id, urn: instance.urn },
    // The instance's input keeps the ID of the group that it was created in, even if that group has been recreated.
    serverGroup: state.resources.find(({ urn }) => urn === groupUrn)?.id,
    volume: volume && { urn: volume.urn, command: state.ofType(REMOTE_COMMAND_TYPE)[`${id}-volume`]?.urn },
    ports: ports
      .filter(({ port }) => port ?? instance)
      .map(({ name, port }) =>
        omitUndefined({
          id: port?.id ?? missingPortIds.shift() ?? "",
          urn: port?.urn,
          name: readText(port, "name") ?? `${hostname}-${name}`,
          addresses: (port?.outputs?.["allFixedIps"] ?? []) as string[],
          network: readText(port, "networkId"),
        }),
      ),
    floatingIpUrn: Object.values(state.ofType(FLOATING_IP_TYPE)).find(({ parent = "" }) => getUrnName(parent) === id)
      ?.urn,
  };
}

/** A server's Neutron ports, in the order of its network interfaces. */
export function listPortNames(role: Role): PortName[] {
  return role === "load-balancer" ? ["external", "internal"] : [role === "host" ? "external" : "internal"];
}

/** Returns the server's host name in OpenStack, which may differ from the name in a plan that was not applied. */
function findHostname(state: StateIndex, id: string, role: Role): string | undefined {
  const ofPorts = listPortNames(role).map((port) =>
    readNameWithoutSuffix(state.ofType(PORT_TYPE)[`${id}-${port}`], port),
  );
  return readText(state.ofType(INSTANCE_TYPE)[id], "name") ?? ofPorts.find(Boolean);
}

function parseFloatingIps(state: StateIndex): Record<string, string> {
  const prefix = floatingIpName("");
  const addresses = Object.entries(mapValues(state.ofType(FLOATING_IP_TYPE), (each) => readText(each, "address")));
  return Object.fromEntries(
    addresses
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, address]) => [name.slice(prefix.length), address]),
  );
}
