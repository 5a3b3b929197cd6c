import { hash } from "node:crypto";
import { stringify } from "yaml";
import { listMachines, type Plan, type PlannedServer } from "../../plan/plan.ts";
import { type InterfaceStanza, listInstallationAddresses } from "../../push/render/network.ts";
import { describeCloudInitLogin } from "../../push/render/describeCloudInitLogin.ts";
import { networkContainsIp, parseIp } from "../../config/ip.ts";
import { parseNetworkOrThrow } from "../../plan/addresses.ts";
import type { HostServer } from "../../plan/servers.ts";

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
  return listMachines(plan)
    .toSorted((a, b) => a.datacenter.localeCompare(b.datacenter, "en"))
    .map((node) => ({
      id: node.id,
      hostname: node.hostname,
      datacenter: node.datacenter,
      interfaces: (node.role === "host"
        ? [suggestHostInterface(plan, node)]
        : listInstallationAddresses(plan, node)
      ).map(({ device, address, prefixLength, gateway }) => ({
        name: device,
        network: address === node.internal ? "internal" : "external",
        macAddress: deriveMacAddress(plan, address),
        address: `${address}/${prefixLength}`,
        ...(gateway !== undefined && { gateway }),
        allowedAddresses: [address, ...listFurtherAddresses(plan, node, address)],
      })),
    }));
}

/** A host of the compact layout may have any network configuration. This is the simplest one. */
function suggestHostInterface({ external: { ipv4 } }: Plan, { address }: HostServer): InterfaceStanza {
  const network = parseNetworkOrThrow(ipv4.cidr);
  return networkContainsIp(network, parseIp(address)!)
    ? { device: "eth0", address, prefixLength: network.prefixLength, gateway: ipv4.gateway }
    : { device: "-", address, prefixLength: 32 };
}

function listFurtherAddresses({ storage, loadBalancers }: Plan, node: PlannedServer, address: string): string[] {
  if (node.role === "host")
    return loadBalancers
      .filter(({ datacenter }) => datacenter === node.datacenter)
      .flatMap(({ external, externalPairs }) => [external.ipv4, external.ipv6 ?? [], externalPairs].flat());
  if (node.role === "storage") return [storage!.vip];
  if (node.role !== "load-balancer") return [];
  return address === node.internal ? node.internalPairs : [node.external.ipv6 ?? [], node.externalPairs].flat();
}

/** Returns a locally administered unicast address. */
export function deriveMacAddress({ clusterName }: Plan, seed: string): string {
  return `02${hash("sha256", `${clusterName} ${seed}`).slice(0, 10).replace(/../g, ":$&")}`;
}

/** cloud-init prints the fingerprint only once, on a console that may keep no log. */
const SHOW_FINGERPRINT_AT_LOGIN =
  "mkdir -p /etc/issue.d; ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub >/etc/issue.d/host-key.issue; agetty --reload || :";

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
    runcmd: [SHOW_FINGERPRINT_AT_LOGIN],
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
