import { hash } from "node:crypto";
import { stringify } from "yaml";
import { listServers, type Plan, type PlannedServer } from "../../plan/plan.ts";
import { listInstallationAddresses } from "../../push/render/network.ts";
import { describeCloudInitLogin } from "../../push/render/describeCloudInitLogin.ts";

/** What the operator installs for one server. This is also the JSON of `ha-cluster hosts list`. */
export interface HostInstallation {
  id: string;
  hostname: string;
  datacenter: string;
  interfaces: {
    name: string;
    network: "external" | "internal";
    /** Only the cloud-init files need it, to tell the interfaces apart. */
    macAddress: string;
    /** With its prefix length. */
    address: string;
    gateway?: string;
    /** The source addresses and ranges that a hypervisor's filter must allow. */
    allowedAddresses: string[];
  }[];
}

/** Describes the dedicated hosts of a plan, sorted by datacenter. */
export function listHostInstallations(plan: Plan): HostInstallation[] {
  return listServers(plan)
    .toSorted((a, b) => a.datacenter.localeCompare(b.datacenter, "en"))
    .map((node) => ({
      id: node.id,
      hostname: node.hostname,
      datacenter: node.datacenter,
      interfaces: listInstallationAddresses(plan, node).map(({ device, address, prefixLength, gateway }) => ({
        name: device,
        network: address === node.internal ? "internal" : "external",
        macAddress: deriveMacAddress(`${plan.clusterName} ${address}`),
        address: `${address}/${prefixLength}`,
        ...(gateway !== undefined && { gateway }),
        allowedAddresses: [address, ...listFurtherAddresses(plan, node, address)],
      })),
    }));
}

function listFurtherAddresses({ storage }: Plan, node: PlannedServer, address: string): string[] {
  if (node.role === "storage") return [storage!.vip];
  if (node.role !== "load-balancer") return [];
  return address === node.internal ? node.internalPairs : [node.external.ipv6 ?? [], node.externalPairs].flat();
}

/** Returns a locally administered unicast address. */
function deriveMacAddress(seed: string): string {
  return `02${hash("sha256", seed).slice(0, 10).replace(/../g, ":$&")}`;
}

/** Renders the three files of cloud-init's NoCloud source. They hold no secret. */
export function renderCloudInitFiles(
  { hostname, interfaces }: HostInstallation,
  { sshUser, nameservers }: Pick<Plan, "sshUser" | "nameservers">,
  publicKey: string,
): Record<"user" | "meta" | "network", string> {
  // cloud-init reads YAML 1.1, in which a MAC address may be a number.
  const toYaml = (value: object): string => stringify(value, { version: "1.1", lineWidth: 0 });
  const userData = {
    manage_etc_hosts: true,
    ...describeCloudInitLogin(sshUser, publicKey),
    // The names must outlast cloud-init's network configuration, which the first push replaces.
    write_files: interfaces.map(({ name, macAddress }) => ({
      path: `/etc/systemd/network/05-ha-cluster-${name}.link`,
      content: `[Match]\nMACAddress=${macAddress}\n\n[Link]\nName=${name}\n`,
    })),
  };
  const ethernets = interfaces.map(({ name, macAddress, address, gateway }): [string, object] => [
    name,
    {
      match: { macaddress: macAddress },
      "set-name": name,
      addresses: [address],
      ...(gateway !== undefined && {
        routes: [{ to: "0.0.0.0/0", via: gateway }],
        nameservers: { addresses: nameservers },
      }),
    },
  ]);
  return {
    user: `#cloud-config\n${toYaml(userData)}`,
    // With another instance ID, cloud-init would replace the host keys.
    meta: toYaml({ "instance-id": hostname, "local-hostname": hostname }),
    network: toYaml({ version: 2, ethernets: Object.fromEntries(ethernets) }),
  };
}
