import { mapValues, omitUndefined, sortUnique } from "../base/collections.ts";
import { INCOMPLETE_RECOVERY_MARKER } from "../plan/serverMetadata.ts";
import type { Role } from "../plan/servers.ts";
import type { RecordedReleases } from "../tiers/app/release.ts";
import { type RolloutRecord, readLastRollout, mapConfigTextsInRolloutRecord } from "./rolloutRecord.ts";
import { parseStep } from "./parseStep.ts";
import { ServerConfig } from "./ServerFiles.ts";
import { parseInventory } from "./parseInventory.ts";
import { type Deployed, type ServerResource, type DeployedServer, CLUSTER_STEPS, PUSH_STEPS } from "./deployed.ts";
import { StateIndex, readText, readInput, readNameWithoutSuffix } from "./StateIndex.ts";
import { parseServer } from "./parseServer.ts";
import {
  type StateResource,
  type PendingOperation,
  getUrnName,
  getServerRoleFromUrn,
  getResourceMachineId,
  INSTANCE_TYPE,
  VOLUME_TYPE,
  PORT_TYPE,
  CLUSTER_TYPE,
  FRONT_NETWORK_TYPE,
  PROTECTION_TYPE,
  REMOTE_COMMAND_TYPE,
  unwrapSecrets,
  vipPortName,
} from "./resources.ts";
import type { DeployedInventory } from "./inventory.ts";
import { listPossiblyDeployedConfigs } from "./listPossiblyDeployedConfigs.ts";
import { includesPushEvent } from "./pushTriggers.ts";
import { readLegacyPublicKey, readLegacySshUser, readLegacyRollout } from "./legacy/olderRecords.ts";
import { expandBundle, extractSharedFileContents } from "../push/render/bundle.ts";
import { parseDedicatedCluster } from "../hosts/state/parseDedicatedHosts.ts";

/** Parses the resources of a Pulumi state. If secrets stay encrypted, only secret files and SSH access are missing. */
export function parseDeployedState(
  resources: readonly StateResource[],
  pending: readonly PendingOperation[] = [],
): Deployed {
  const state = new StateIndex(resources);
  const cluster = state.first(CLUSTER_TYPE);
  const { outputs } = state;
  const texts = extractSharedFileContents(readInput(cluster, "texts"));
  const expand = (bundle: string): string => expandBundle(bundle, texts);
  const inventory = parseInventory(state, outputs, texts);

  const commandsOf = (step: string): Record<string, StateResource> => state.byServer(REMOTE_COMMAND_TYPE, step);
  const parseConfig = (command: StateResource): ServerConfig => new ServerConfig(expand(readInput(command, "stdin")));
  const configs = mapValues(commandsOf("config"), parseConfig);
  const listConfigured = (role: Role): string[] =>
    Object.entries(commandsOf("config")).flatMap(([id, { urn }]) => (getServerRoleFromUrn(urn) === role ? id : []));
  const steps = Object.fromEntries(
    [...PUSH_STEPS, "release", "relaxed-checks"].map((step) => [step, mapValues(commandsOf(step), parseStep)]),
  ) as Deployed["steps"];
  const servers = inventory.machines
    .flatMap((machine) => parseServer(state, machine, configs[machine.id]) ?? [])
    .sort((a, b) => (a.id < b.id ? -1 : 1));

  const record = unwrapSecrets(cluster?.outputs?.["rollout"]) as RolloutRecord | undefined;
  const protection = state.first(PROTECTION_TYPE);
  const isComplete = record?.number === protection?.outputs?.["rollout"];
  const deployed: Deployed = omitUndefined({
    ...inventory,
    ...parseCloudLayout(state, inventory),
    ...parseDedicatedCluster(state),
    servers,
    resources: state.resources.map((each) => ({
      urn: each.urn,
      type: each.type,
      ...(getServerRoleFromUrn(each.urn) && { server: getResourceMachineId(each) }),
      dependencies: each.dependencies ?? [],
    })),
    componentUrns: omitUndefined({
      [CLUSTER_TYPE]: cluster?.urn,
      [FRONT_NETWORK_TYPE]: state.first(FRONT_NETWORK_TYPE)?.urn,
    }),
    sshUser: readLegacySshUser(outputs.ssh),
    publicKey: readText(cluster, "publicKey") ?? readLegacyPublicKey(state),
    labels: Object.fromEntries(
      CLUSTER_STEPS.map((step) => [step, parseStep(state.ofType(REMOTE_COMMAND_TYPE)[step]).label]),
    ),
    isBootstrapped: listConfigured("database").length > 0,
    bootstrappedGroups: sortUnique(listConfigured("app-server").map((id) => configs[id]!.getAppGroup(id))),
    configs,
    temporaryConfigs: mapValues(commandsOf("between"), (command, id) =>
      includesPushEvent(steps.config[id]?.trigger, parseStep(command).label ?? "") ? undefined : parseConfig(command),
    ),
    steps,
    pendingCreates: findPendingCreates(state, pending),
    releases: (cluster?.inputs?.["releases"] ?? {}) as RecordedReleases,
    uploadedReleases: mapValues(commandsOf("release"), (each) =>
      each.initErrors?.length ? undefined : parseStep(each).release,
    ),
    rollout: record
      ? readLastRollout(mapConfigTextsInRolloutRecord(record, expand), isComplete, { configs, steps, servers })
      : readLegacyRollout(state, pending),
    isUnprotected: protection !== undefined && protection.protect !== true,
    last: record?.by && { number: record.number, by: record.by, ended: isComplete },
  });
  return {
    ...deployed,
    servers: servers.map((each) => omitUndefined({ ...each, sshAddress: chooseSshAddress(each, deployed) })),
  };
}

function parseCloudLayout(state: StateIndex, { machines, floatingIps }: DeployedInventory) {
  const subnets = mapValues(state.ofType("openstack:networking/subnet:Subnet"), (each) => readText(each, "cidr"));
  const groups = state.ofType("openstack:compute/serverGroup:ServerGroup");
  const externalPorts = state.byServer(PORT_TYPE, "external");
  const pairs = Object.values(externalPorts).map(
    ({ outputs }) => (outputs?.["allowedAddressPairs"] ?? []) as unknown[],
  );
  const isRouted = state.first(FRONT_NETWORK_TYPE) !== undefined;
  const unlessEmpty = <T extends object>(record: T): T | undefined =>
    Object.keys(record).length > 0 ? record : undefined;
  return {
    customer: readNameWithoutSuffix(state.ofType("openstack:networking/network:Network")["internal"], "internal"),
    clusterName: readNameWithoutSuffix(groups["group-database"], "database"),
    serverGroups: Object.fromEntries(Object.entries(groups).map(([name, { id }]) => [name.replace(/^group-/, ""), id])),
    serversWithoutInstance: machines.filter(({ server, ports }) => !server && ports.length > 0).map(({ id }) => id),
    serverResources: state.resources.flatMap((each) => parseServerResource(each) ?? []),
    volumeSizes: unlessEmpty(
      mapValues(
        state.byServer(VOLUME_TYPE, "data"),
        ({ urn, outputs }) => getServerRoleFromUrn(urn) && Number(outputs?.["size"]),
      ),
    ),
    internalCidr: subnets["internal-ipv4"],
    routed: isRouted ? { cidr: subnets["front-ipv4"], ipv6Prefix: subnets["front-ipv6"], floatingIps } : undefined,
    externalNetwork: isRouted
      ? readText(state.ofType("openstack:networking/router:Router")["front-router"], "externalNetworkId")
      : readText(Object.values(externalPorts)[0], "networkId"),
    macAddresses: unlessEmpty(mapValues(externalPorts, (port) => readText(port, "macAddress"))),
    maxAllowedAddressPairs: Math.max(0, ...pairs.map(({ length }) => length)),
    vipReservationPortNames: Object.keys(state.ofType(PORT_TYPE)).filter((name) => name.startsWith(vipPortName(""))),
  } satisfies Partial<Deployed>;
}

function parseServerResource(resource: StateResource): ServerResource | undefined {
  const { urn, type, id, taint = false } = resource;
  const kind = ({ [INSTANCE_TYPE]: "server", [PORT_TYPE]: "port", [VOLUME_TYPE]: "volume" } as const)[type];
  if (kind === undefined || id === undefined || getServerRoleFromUrn(urn) === undefined) return undefined;
  const [zone = "", volumeType = ""] = ["availabilityZone", "volumeType"].map((key) => readText(resource, key));
  const [name, server] = [getUrnName(urn), getResourceMachineId(resource)];
  return { kind, type, name, urn, id, server, isTainted: taint, ...(kind === "volume" && { zone, volumeType }) };
}

/**
 * Chooses the IPv4 address for SSH to a load balancer, preferring one that is in every configuration that the server
 * may have. The state may list port addresses that the server has not configured yet, or has already removed.
 */
function chooseSshAddress(server: DeployedServer, found: Deployed): string | undefined {
  const portAddresses = (server.addresses.external ?? []).filter((each) => !each.includes(":"));
  if (server.lostPorts.includes("external")) return undefined;
  if (found.routed) return found.routed.floatingIps?.[portAddresses[0] ?? ""];
  const configured = listPossiblyDeployedConfigs(server, found).map((config) => config.listPortAddresses("external"));
  return (
    portAddresses.find((each) => configured.length > 0 && configured.every((all) => all.includes(each))) ??
    portAddresses[0]
  );
}

/**
 * Names of the cloud resources whose status is unknown: those that an interrupted run was creating, and those that were
 * imported but not yet refreshed. A pending create is ignored if a later run created the resource, because it stays
 * pending until a refresh.
 */
function findPendingCreates({ resources }: StateIndex, pending: readonly PendingOperation[]): string[] {
  const live = resources.filter((each) => each.pendingReplacement !== true);
  const liveUrns = new Set(live.map(({ urn }) => urn));
  const creating = pending
    .filter(({ type, resource }) => type === "creating" && resource.type.startsWith("openstack:"))
    .map(({ resource }) => resource)
    .filter(({ urn }) => !liveUrns.has(urn));
  const halfRecovered = live.filter(({ initErrors = [] }) => initErrors.includes(INCOMPLETE_RECOVERY_MARKER));
  return sortUnique([...creating, ...halfRecovered].map(({ urn }) => getUrnName(urn)));
}
