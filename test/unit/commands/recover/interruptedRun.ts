import type { CloudInventory, ListedNovaServer } from "../../../../commands/recover/inventory.ts";
import { RESOURCE_MATCHERS } from "../../../../commands/recover/match.ts";
import type { ExportedDeployment, StateResource } from "../../../../core/state/resources.ts";

/** The condition in which an interrupted run left a resource. */
export type ResourceOutcome =
  | "done"
  /** Exists in the cloud, but is still a pending operation in the state. */
  | "made"
  /** Is a pending operation in the state, but was never created. */
  | "asked"
  /** Has an outdated ID in the state: it was recreated, and then an older state was restored. */
  | "remade"
  | "not begun";

interface ResourceTemplate {
  name: string;
  type: string;
  /** Builds the Pulumi inputs. `id` returns the ID of a dependency, given its name. */
  inputs: (id: (name: string) => string) => Record<string, unknown>;
  needs: string[];
  cloud: (inputs: Record<string, unknown>, id: string) => (cloud: CloudInventory) => void;
}

const PARENT = "urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster::cluster";
const PROVIDER = "urn:pulumi:dev::ha-cluster::pulumi:providers:openstack::default";

export function urnOf(type: string, name: string): string {
  return `urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster$${type}::${name}`;
}

/** Lists the cloud resources of a minimal cluster, in dependency order. */
export function listResourceTemplates(servers: number): ResourceTemplate[] {
  const [network, subnet, port] = ["network:Network", "subnet:Subnet", "port:Port"].map(
    (each) => `openstack:networking/${each}`,
  );
  const all: ResourceTemplate[] = [
    {
      ...{
        name: "internal",
        type: network!,
        needs: [],
        inputs: () => ({ name: "dev-internal", description: "ha-cluster dev" }),
      },
      cloud: (inputs, id) => (cloud) => cloud.networks.push({ ...(inputs as { name: string }), id }),
    },
    {
      ...{ name: "internal-ipv4", type: subnet!, needs: ["internal"] },
      inputs: (id) => ({ name: "dev-internal-ipv4", networkId: id("internal"), cidr: "198.51.100.0/25" }),
      cloud:
        ({ name, networkId, cidr }, id) =>
        (cloud) =>
          cloud.subnets.push({ id, name: String(name), network_id: String(networkId), cidr: String(cidr) }),
    },
    {
      ...{ name: "app", type: "openstack:networking/secGroup:SecGroup", needs: [] },
      inputs: () => ({ name: "dev-app", description: "ha-cluster dev: app" }),
      cloud: (inputs, id) => (cloud) => cloud.groups.push({ ...(inputs as { name: string }), id }),
    },
    ...[80, 443].map(ruleTemplate),
    {
      ...{ name: "group-app", type: "openstack:compute/serverGroup:ServerGroup", needs: [] },
      inputs: () => ({ name: "dev-app" }),
      cloud:
        ({ name }, id) =>
        (cloud) =>
          cloud.serverGroups!.push({ id, name: String(name) }),
    },
  ];
  for (let index = 1; index <= servers; index++) all.push(portTemplate(index, port!), serverTemplate(index));
  return all;
}

function ruleTemplate(port: number): ResourceTemplate {
  const inputs = { direction: "ingress", ethertype: "IPv6", protocol: "tcp", portRangeMin: port, portRangeMax: port };
  return {
    ...{ name: `app-${port}`, type: "openstack:networking/secGroupRule:SecGroupRule", needs: ["app"] },
    inputs: (id) => ({ ...inputs, securityGroupId: id("app"), remoteIpPrefix: "2001:db8:45:0::/64" }),
    cloud:
      ({ securityGroupId }, id) =>
      (cloud) =>
        cloud.rules.push({
          ...{
            id,
            security_group_id: String(securityGroupId),
            direction: "ingress",
            ethertype: "IPv6",
            protocol: "tcp",
          },
          ...{
            port_range_min: port,
            port_range_max: port,
            remote_ip_prefix: "2001:db8:45::/64",
            remote_group_id: null,
          },
        }),
  };
}

function portTemplate(index: number, type: string): ResourceTemplate {
  const ip_address = `198.51.100.${30 + index}`;
  return {
    ...{ name: `app-${index}-internal`, type, needs: ["internal", "internal-ipv4", "app"] },
    inputs: (id) => ({
      ...{ name: `dev-app-${index}-internal`, networkId: id("internal"), securityGroupIds: [id("app")] },
      ...{
        description: "ha-cluster dev",
        fixedIps: [{ __defaults: [], subnetId: id("internal-ipv4"), ipAddress: ip_address }],
      },
    }),
    cloud:
      ({ name, networkId, description }, id) =>
      (cloud) =>
        cloud.ports.push({
          ...{ id, name: String(name), description: String(description), network_id: String(networkId) },
          ...{ device_id: "", fixed_ips: [{ ip_address }] },
        }),
  };
}

function serverTemplate(index: number): ResourceTemplate {
  return {
    ...{
      name: `app-${index}`,
      type: "openstack:compute/instance:Instance",
      needs: [`app-${index}-internal`, "group-app"],
    },
    inputs: (id) => ({
      ...{ name: `dev-app-${index}`, networks: [{ __defaults: [], port: id(`app-${index}-internal`) }] },
      ...{ schedulerHints: [{ group: id("group-app") }], metadata: { "ha-cluster-customer": "dev" } },
    }),
    cloud:
      ({ name, networks }, id) =>
      (cloud) => {
        const metadata = { "ha-cluster-customer": "dev" };
        cloud.servers.push({ id, name: String(name), status: "ACTIVE", "OS-SRV-USG:launched_at": "today", metadata });
        const [{ port }] = networks as [{ port: string }];
        cloud.ports.find((each) => each.id === port)!.device_id = id;
      },
  };
}

/** Builds the state and cloud after an interrupted run. A resource is "not begun" if the state lacks a dependency. */
export function simulateInterruptedRun(
  servers: number,
  outcomeOf: (name: string, index: number) => ResourceOutcome,
): { deployment: ExportedDeployment; cloud: CloudInventory; ids: Map<string, string>; resources: StateResource[] } {
  const cloud = emptyInventory();
  const deployment = {
    resources: [PARENT, PROVIDER].map((urn): StateResource => ({ urn, type: urn.split("::")[2]! })),
    pending_operations: [] as { type: string; resource: StateResource }[],
  };
  const ids = new Map<string, string>();
  const idsInState = new Map<string, string>();
  const resources: StateResource[] = [];
  listResourceTemplates(servers).forEach(({ name, type, inputs, needs, cloud: addToCloud }, index) => {
    const outcome = needs.every((each) => idsInState.has(each)) ? outcomeOf(name, index) : "not begun";
    const baseResource = {
      ...{ urn: urnOf(type, name), type, parent: PARENT, provider: `${PROVIDER}::id-of-provider` },
      dependencies: needs.map(
        (each) => deployment.resources.find(({ urn }) => urn.endsWith(`::${each}`))?.urn ?? PARENT,
      ),
    };
    resources.push({ ...baseResource, inputs: outcome === "not begun" ? {} : inputs((each) => ids.get(each)!) });
    if (outcome === "not begun") return;
    const resource: StateResource = { ...baseResource, inputs: inputs((each) => idsInState.get(each)!) };
    if (outcome !== "asked") {
      const id = `${name}-id`;
      ids.set(name, id);
      addToCloud(
        inputs((each) => ids.get(each)!),
        id,
      )(cloud);
    }
    if (outcome === "done" || outcome === "remade") {
      const id = outcome === "done" ? `${name}-id` : `${name}-before`;
      idsInState.set(name, id);
      deployment.resources.push({ ...resource, id, outputs: { ...resource.inputs, id } });
    } else deployment.pending_operations.push({ type: "creating", resource });
  });
  return { deployment, cloud, ids, resources };
}

export function emptyInventory(): CloudInventory {
  const noServers: ListedNovaServer[] = [];
  return {
    ...{
      networks: [],
      subnets: [],
      ports: [],
      groups: [],
      rules: [],
      serverGroups: [],
      keyPairs: [],
      servers: noServers,
    },
  };
}

/** Lists the IDs of all resources in the cloud, sorted. */
export function listInventoryIds(cloud: CloudInventory): string[] {
  return Object.values(RESOURCE_MATCHERS)
    .flatMap(({ ids }) => ids(cloud) ?? [])
    .sort();
}
