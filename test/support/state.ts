import { managedServers } from "../../core/diff/change.ts";
import { renderConfigTextByServer } from "../../core/diff/files.ts";
import { internalSubnets } from "../../core/plan/addresses.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { planServedSite } from "../../core/tiers/balancer/plan/servedSite.ts";
import { SAMPLES } from "./samples.ts";
import type { StateResource } from "../../core/state/resources.ts";
import { ServerConfig } from "../../core/state/ServerFiles.ts";
import type { Deployed } from "../../core/state/deployed.ts";
import { mapValues } from "../../core/base/collections.ts";
import { formatInstallCommand } from "../../core/state/commandText.ts";

const CLUSTER = "urn:pulumi:dev::ha-cluster::ha-cluster:index:Cluster";
const COMPONENTS = {
  "load-balancer": "LoadBalancer",
  database: "DatabaseServer",
  witness: "Witness",
  store: "StoreServer",
  storage: "StorageServer",
  "app-server": "AppServer",
  host: "Host",
};

/** The state of a cluster deployed from this plan, in `pulumi stack export` format. Unused fields are omitted. */
export function stateOf(plan: Plan): StateResource[] {
  const bundles = renderConfigTextByServer(plan, SAMPLES);
  const resource = (path: string, type: string, name: string, outputs: Record<string, unknown>): StateResource => ({
    urn: `${CLUSTER}${path}$${type}::${name}`,
    type,
    id: `id-of-${name}`,
    inputs: outputs,
    outputs,
  });
  const releaseCommand = (component: string, id: string, release: string): StateResource =>
    resource(component, "command:remote:Command", `${id}-release`, {
      create: `/opt/ha-cluster/bring-release.sh ${release.replace("releases/", "")} tar 5ha 12 FILE`,
    });
  const group = "openstack:compute/serverGroup:ServerGroup";
  return [
    resource("", group, "group-database", { name: `${plan.clusterName}-database` }),
    resource("", "openstack:networking/network:Network", "internal", { name: `${plan.customer}-internal` }),
    ...internalSubnets(plan.internal).map((cidr, index) => {
      const name = index === 0 ? "internal-ipv4" : `internal-ipv4-${index + 1}`;
      return resource("", "openstack:networking/subnet:Subnet", name, { cidr });
    }),
    ...managedServers(plan).flatMap((node) => {
      const component = `$ha-cluster:index:${COMPONENTS[node.role]}`;
      const path = `${component}$ha-cluster:openstack:Machine`;
      const port = (name: string, addresses: (string | undefined)[]): StateResource =>
        resource(path, "openstack:networking/port:Port", `${node.id}-${name}`, {
          networkId: `id-of-${name}`,
          allFixedIps: addresses.filter((each) => each !== undefined),
        });
      return [
        port("internal", [node.internal]),
        ...(node.volume
          ? [resource(component, "openstack:blockstorage/volume:Volume", `${node.id}-data`, node.volume)]
          : []),
        ...("external" in node ? [port("external", [node.external.ipv4, node.external.ipv6])] : []),
        resource(path, "openstack:compute/instance:Instance", node.id, {
          name: node.hostname,
          availabilityZone: node.availabilityZone,
          flavorName: node.flavor,
          imageName: node.image,
          imageId: `id-of-${node.image}`,
          metadata: { sshUser: plan.sshUser },
          networks: ["internal", ...("external" in node ? ["external"] : [])].map((name) => ({
            port: `id-of-${node.id}-${name}`,
          })),
        }),
        resource(component, "command:remote:Command", `${node.id}-scripts`, {
          create: `sudo -n ${formatInstallCommand(node.role, "0123456789ab")} # as ${plan.sshUser}`,
          triggers: [`id-of-${node.id}`],
        }),
        resource(component, "command:remote:Command", `${node.id}-secrets`, { create: "push" }),
        ...("release" in node && node.release !== undefined ? [releaseCommand(component, node.id, node.release)] : []),
        resource(component, "command:remote:Command", `${node.id}-config`, { stdin: bundles[node.id] }),
      ];
    }),
  ];
}

/** The state of a cluster on existing hosts, which contains the push commands but no cloud servers. */
export function stateOfHosts(plan: Plan): StateResource[] {
  return Object.entries(renderConfigTextByServer(plan, SAMPLES)).flatMap(([id, stdin]) =>
    ["scripts", "adoption", "secrets", "config"].map((what) => ({
      urn: `urn:pulumi:dev::ha-cluster::x::${id}-${what}`,
      type: "command:remote:Command",
      inputs: { create: what === "scripts" ? "sh # as debian" : "push", ...(what === "config" && { stdin }) },
    })),
  );
}

/** Adds what `pulumi up` records about the plan's services, without which a summary reports an unknown impact. */
export function withServedSite(deployed: Deployed, plan: Plan): Deployed {
  return { ...deployed, rollout: { served: [planServedSite(plan)], ...deployed.rollout } };
}

export function toConfigs(bundles: Record<string, string>): Record<string, ServerConfig> {
  return mapValues(bundles, (bundle) => new ServerConfig(bundle));
}

export function toBundles({ configs }: Pick<Deployed, "configs">): Record<string, string> {
  return mapValues(configs, ({ bundle }) => bundle);
}
