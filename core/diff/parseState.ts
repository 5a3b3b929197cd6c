import {
  readCommandRerunReasons,
  findPendingCreates,
  readUploadedReleases,
  readPushedConfigFiles,
  COMMAND_TYPE,
  findInterruptedCommands,
  findEverConfiguredAppGroups,
  readStringInput,
  isDatabaseBootstrapped,
  readCommandTargetIds,
  resourceName,
  readCommandTrailingComment,
  readConfigAuthors,
  readScriptVersions,
} from "./commands";
import { extractSharedFileContents, expandBundle } from "../render/bundle";
import type { RecordedReleases } from "../tiers/app/release";
import { type RolloutRecord, mapConfigTextsInRolloutRecord, readLastRollout } from "./rollout";
import { omitUndefined, parseDeployedServer, readStringProperty } from "./parseServer";
import { parseServerResources } from "./irreplaceable";
import { parseFloatingIps } from "./parseFloatingIps";
import { chooseSshAddress } from "./sshRoutes";
import {
  type Deployed,
  STEPS_BEFORE_CONFIG_PUSH,
  type PendingOperation,
  type StateResource,
  vipPortName,
} from "./deployed";

/** Parses the resources of a Pulumi state. Secrets may stay encrypted, because none is read. */
export function parseDeployedState(
  resources: readonly StateResource[],
  pending: readonly PendingOperation[] = [],
): Deployed {
  const byType = new Map<string, Map<string, StateResource>>();
  for (const each of resources) {
    if (each.delete === true) continue;
    const named = byType.get(each.type) ?? new Map<string, StateResource>();
    byType.set(each.type, named.set(resourceName(each), each));
  }
  const ofType = (type: string): ReadonlyMap<string, StateResource> =>
    byType.get(type) ?? new Map<string, StateResource>();
  const commands = ofType(COMMAND_TYPE);
  const ports = ofType("openstack:networking/port:Port");
  const servers = [...ofType("openstack:compute/instance:Instance").values()].flatMap(
    (instance) => parseDeployedServer(instance, ports, commands) ?? [],
  );
  const internal = ofType("openstack:networking/subnet:Subnet").get("internal-ipv4");
  const externalPorts = [...ports.values()].filter((each) => resourceName(each).endsWith("-external"));
  const [external] = externalPorts;
  const [root] = ofType("pulumi:pulumi:Stack").values();
  const [cluster] = ofType("ha-cluster:index:Cluster").values();
  const texts = extractSharedFileContents(readStringInput(cluster, "texts"));
  const expand = (bundle: string): string => expandBundle(bundle, texts);
  const [bundles, pushTriggers] = [
    readPushedConfigFiles(commands, "config", expand),
    readCommandRerunReasons(commands, "config"),
  ];
  const transitionLabels = Object.fromEntries(
    servers.flatMap(({ id, transitionLabel }) => (transitionLabel === undefined ? [] : [[id, transitionLabel]])),
  );
  const [protection] = ofType("ha-cluster:index:Protection").values();
  const record = cluster?.outputs?.["rollout"] as RolloutRecord | undefined;
  const keySource = cluster?.outputs?.["publicKey"]
    ? cluster
    : ofType("openstack:compute/keypair:Keypair").get("keypair");
  const logins = Object.values((root?.outputs?.["ssh"] ?? {}) as Record<string, string>);
  const relaxedChecks = [...commands.keys()].flatMap((name) => /^(.+)-relaxed-checks$/.exec(name)?.[1] ?? []);
  const volumeSizes = [...ofType("openstack:blockstorage/volume:Volume")]
    .filter(([, { urn }]) => urn.includes("ha-cluster:index:StorageServer$"))
    .map(([name, { outputs }]) => [name.replace(/-data$/, ""), Number(outputs?.["size"])] as const);
  const macAddresses = externalPorts
    .map((port) => [resourceName(port).replace(/-external$/, ""), readStringProperty(port, "macAddress")] as const)
    .filter(([, address]) => address !== "");
  const router = ofType("openstack:networking/router:Router").get("front-router");
  const [cidr, ipv6Prefix] = ["front-ipv4", "front-ipv6"].map((name) => {
    const subnet = ofType("openstack:networking/subnet:Subnet").get(name);
    return (subnet && readStringProperty(subnet, "cidr")) || undefined;
  });
  const isRouted = ofType("ha-cluster:openstack:FrontNetwork").size > 0;
  const found: Deployed = {
    ...(isRouted && { routed: { cidr, ipv6Prefix, floatingIps: parseFloatingIps(resources) } }),
    ...(macAddresses.length > 0 && { macAddresses: Object.fromEntries(macAddresses) }),
    ...(volumeSizes.length > 0 && { volumeSizes: Object.fromEntries(volumeSizes) }),
    servers: servers.sort((a, b) => (a.id < b.id ? -1 : 1)),
    serversWithoutInstance: [
      ...new Set([...ports.keys()].map((name) => name.replace(/-(external|internal)$/, ""))),
    ].filter((id) => !id.startsWith(vipPortName("")) && !servers.some((each) => each.id === id)),
    serverResources: parseServerResources(resources),
    maxAllowedAddressPairs: Math.max(
      0,
      ...externalPorts.map(({ outputs }) => (outputs?.["allowedAddressPairs"] as unknown[] | undefined)?.length ?? 0),
    ),
    vipReservationPortNames: [...ports.keys()].filter((name) => name.startsWith(vipPortName(""))),
    ...omitUndefined({
      customer: readNameWithoutSuffix(ofType("openstack:networking/network:Network").get("internal"), "-internal"),
      clusterName: readNameWithoutSuffix(
        ofType("openstack:compute/serverGroup:ServerGroup").get("group-database"),
        "-database",
      ),
      internalCidr: internal && readStringProperty(internal, "cidr"),
      sshUser: /(\S+)@\S+$/.exec(logins[0] ?? "")?.[1],
      externalNetwork: isRouted
        ? (router && readStringProperty(router, "externalNetworkId")) || undefined
        : external && readStringProperty(external, "networkId"),
      pause: readCommandTrailingComment(commands, "ports-pause"),
      publicKey: keySource && readStringProperty(keySource, "publicKey"),
    }),
    serverGroups: Object.fromEntries(
      [...ofType("openstack:compute/serverGroup:ServerGroup")].map(([name, { id }]) => [
        name.replace(/^group-/, ""),
        id,
      ]),
    ),
    passwordRotationLabels: omitUndefined({
      "database-passwords": readCommandTrailingComment(commands, "database-passwords"),
      "database-password": readCommandTrailingComment(commands, "database-password"),
    }),
    isBootstrapped: isDatabaseBootstrapped(commands),
    bootstrappedGroups: findEverConfiguredAppGroups(commands),
    bundles,
    configAuthors: readConfigAuthors(commands),
    temporaryConfigFiles: readPushedConfigFiles(commands, "between", expand),
    ...(relaxedChecks.length > 0 && { relaxedChecks }),
    pendingCreates: findPendingCreates(pending, resources),
    scriptVersions: readScriptVersions(commands),
    releases: (cluster?.inputs?.["releases"] ?? {}) as RecordedReleases,
    uploadedReleases: readUploadedReleases(commands),
    releaseUploadMachineIds: readCommandTargetIds(commands, "release"),
    pushTriggers,
    preliminaryPushTriggers: Object.fromEntries(
      STEPS_BEFORE_CONFIG_PUSH.map((what) => [what, readCommandRerunReasons(commands, what)]),
    ) as Deployed["preliminaryPushTriggers"],
    rollout: readLastRollout(
      record && mapConfigTextsInRolloutRecord(record, expand),
      protection?.outputs?.["rollout"] as number | undefined,
      findInterruptedCommands(pending, commands),
      { bundles, transitionLabels, after: pushTriggers },
    ),
  };
  return {
    ...found,
    servers: found.servers.map((each) => ({
      ...each,
      ...omitUndefined({ sshAddress: chooseSshAddress(each, found) }),
    })),
  };
}

function readNameWithoutSuffix(resource: StateResource | undefined, suffix: string): string | undefined {
  const name = resource && readStringProperty(resource, "name");
  return name?.endsWith(suffix) ? name.slice(0, -suffix.length) : undefined;
}
