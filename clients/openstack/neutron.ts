import type { CloudSession } from "./session.ts";

export interface NeutronSecurityGroupRule {
  id: string;
  security_group_id: string;
  direction: string;
  ethertype: string;
  protocol: string | null;
  port_range_min: number | null;
  port_range_max: number | null;
  remote_ip_prefix: string | null;
  remote_group_id: string | null;
}

export interface NeutronPort {
  id: string;
  name: string;
  /** The ID of the server that the port is attached to. Empty if it is detached. */
  device_id: string;
  network_id: string;
  fixed_ips: { ip_address: string }[];
}

/** The source addresses that a Neutron port may send from: its fixed IPs and allowed address pairs. */
export interface PortAddresses {
  fixed_ips: { subnet_id: string; ip_address: string }[];
  allowed_address_pairs: { ip_address: string; mac_address?: string }[];
}

export interface Subnet {
  id: string;
  cidr: string;
}

/** The most IDs to put in one Neutron query string. Web servers accept URLs of about 8 KB. */
const MAX_IDS_PER_REQUEST = 100;

/**
 * A minimal Neutron client for what Pulumi does not report: security group rules added outside Pulumi, ports that
 * replaced a missing port, and a port's addresses in the middle of a run.
 */
export class Neutron {
  private readonly session: CloudSession;

  constructor(session: CloudSession) {
    this.session = session;
  }

  async listSecurityGroupRules(groups: Iterable<string>): Promise<NeutronSecurityGroupRule[]> {
    const responses = await this.queryInChunks<{ security_group_rules: NeutronSecurityGroupRule[] }>(
      "security-group-rules",
      "security_group_id",
      groups,
    );
    return responses.flatMap((each) => each.security_group_rules);
  }

  async deleteSecurityGroupRule(id: string): Promise<void> {
    await this.session.call("network", `v2.0/security-group-rules/${encodeURIComponent(id)}`, "DELETE");
  }

  /**
   * Lists the ports, in any network, that have one of the IDs, belong to one of the servers, or hold one of the
   * addresses.
   */
  async listPorts(
    ids: Iterable<string>,
    servers: Iterable<string>,
    addresses: Iterable<string>,
  ): Promise<NeutronPort[]> {
    const responses = await Promise.all([
      this.queryInChunks<{ ports: NeutronPort[] }>("ports", "id", ids),
      this.queryInChunks<{ ports: NeutronPort[] }>("ports", "device_id", servers),
      this.queryInChunks<{ ports: NeutronPort[] }>(
        "ports",
        "fixed_ips",
        Array.from(addresses, (each) => `ip_address=${each}`),
      ),
    ]);
    const ports = responses.flat().flatMap((each) => each.ports);
    return [...new Map(ports.map((each) => [each.id, each])).values()];
  }

  async getPort(id: string): Promise<PortAddresses & { network_id: string }> {
    const { port } = await this.session.read<{ port: PortAddresses & { network_id: string } }>(
      "network",
      `v2.0/ports/${encodeURIComponent(id)}`,
    );
    return port;
  }

  async updatePort(
    id: string,
    port: { [Key in keyof PortAddresses]: Partial<PortAddresses[Key][number]>[] },
  ): Promise<void> {
    await this.session.call("network", `v2.0/ports/${encodeURIComponent(id)}`, "PUT", { body: { port } });
  }

  async listSubnets(networkId: string): Promise<Subnet[]> {
    const query = `network_id=${encodeURIComponent(networkId)}`;
    return (await this.session.read<{ subnets: Subnet[] }>("network", `v2.0/subnets?${query}`)).subnets;
  }

  private queryInChunks<T>(path: string, key: string, values: Iterable<string>): Promise<T[]> {
    const all = [...values];
    const chunks = Array.from({ length: Math.ceil(all.length / MAX_IDS_PER_REQUEST) }, (_, index) =>
      all.slice(index * MAX_IDS_PER_REQUEST, (index + 1) * MAX_IDS_PER_REQUEST),
    );
    return Promise.all(
      chunks.map((chunk) => {
        const query = chunk.map((value) => `${key}=${encodeURIComponent(value)}`).join("&");
        return this.session.read<T>("network", `v2.0/${path}?${query}`);
      }),
    );
  }
}
