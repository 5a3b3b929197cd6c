import { formatEndpoint } from "../config/ip.ts";
import { toPublicAddress } from "./addresses.ts";
import { metricsBinds } from "../tiers/balancer/plan/haproxy.ts";
import { type Plan, listServers } from "./plan.ts";
import type { SshLogin } from "../hosts/hosts.ts";
import { type AppServer, jumpHostDatacenterOf, type Server } from "./servers.ts";
import { getStoreDefinition } from "../tiers/store/stores.ts";
import { omitUndefined } from "../base/collections.ts";

/** The summary of a cluster for operators: its addresses, its servers, and how to log in to them. */
export interface ClusterSummary {
  /** The VIPs by name and address family. These are the addresses to put in DNS. */
  vips: Record<string, { ipv4?: string; ipv6?: string }>;
  /** The URLs of every service. */
  urls: string[];
  /** Every server with its addresses, by host name. */
  servers: Record<string, ServerDescription>;
  /** For each load balancer, every `address:port` that haproxy binds. */
  listeners: Record<string, string[]>;
  /** For each server, the SSH command that logs in to it. */
  ssh: Record<string, string>;
  /** A description of the accepted risk of losing quorum. Present only for a cluster with two datacenters. */
  quorumRisk?: string;
}

export interface ServerDescription {
  id: string;
  role: string;
  datacenter: string;
  internal: string;
  external?: { ipv4: string; ipv6?: string };
  ipv6Subnet?: string;
}

export function describePlan(plan: Plan): ClusterSummary {
  const servers = listServers(plan).sort((a, b) => (a.hostname < b.hostname ? -1 : 1));
  return {
    vips: Object.fromEntries(
      plan.vips.map(({ name, ipv4, ipv6 }) => [
        name,
        omitUndefined({ ipv4: ipv4 && toPublicAddress(plan, ipv4), ipv6 }),
      ]),
    ),
    urls: listServiceUrls(plan),
    servers: Object.fromEntries(servers.map((server) => [server.hostname, describeServer(server)])),
    listeners: Object.fromEntries(
      plan.loadBalancers.map((node) => [
        node.hostname,
        (
          node.ownConfig?.listeners ?? [
            ...node.haproxy.frontends.flatMap((frontend) => frontend.binds),
            ...metricsBinds(node.haproxy.metrics),
          ]
        ).map(formatEndpoint),
      ]),
    ),
    ssh: Object.fromEntries(servers.map((server) => [server.hostname, sshCommand(plan, server)])),
    ...(plan.quorumRisk && { quorumRisk: describeQuorumRisk(plan, plan.quorumRisk) }),
  };
}

/** Builds the `quorumRisk` stack output: what can fail with only two datacenters, and who accepted that risk. */
function describeQuorumRisk({ database, stores }: Plan, { acceptedBy, on }: NonNullable<Plan["quorumRisk"]>): string {
  const storesNeedingQuorum = [...new Set(stores.map(({ store }) => store))].filter(
    (name) => getStoreDefinition(name).needsMajority,
  );
  const consequences = [
    "if the link between them fails, both sides hold the VIPs",
    ...(database
      ? [
          "if either datacenter or that link fails, the database refuses writes until you choose a side with `ha-cluster recover database`",
        ]
      : []),
    ...storesNeedingQuorum.map(
      (name) =>
        `${getStoreDefinition(name).title} may stop until both are back, or until you declare one lost (docs/recover-a-database.md)`,
    ),
  ];
  return `two datacenters have no majority: ${consequences.join("; ")}. Accepted by ${acceptedBy} on ${on}`;
}

function listServiceUrls(plan: Plan): string[] {
  const frontends = plan.loadBalancers[0]?.haproxy.frontends ?? [];
  return frontends.flatMap(({ scheme, binds }) => {
    if (scheme === undefined) return [];
    const defaultPort = scheme === "http" ? 80 : 443;
    return binds.map(
      ({ address, port }) =>
        `${scheme}://${bracketIpv6(toPublicAddress(plan, address))}${port === defaultPort ? "" : `:${port}`}/`,
    );
  });
}

function describeServer(server: Server & { external?: { ipv4: string; ipv6?: string } }): ServerDescription {
  const { id, role, datacenter, internal, external, ipv6Subnet } = server;
  return omitUndefined({ id, role, datacenter, internal, external, ipv6Subnet });
}

function sshCommand(plan: Plan, server: Server & Pick<AppServer, "host"> & { address?: string }): string {
  if (server.address !== undefined) return `ssh ${plan.sshUser}@${toPublicAddress(plan, server.address)}`;
  if (server.host) {
    const { login, jump } = server.host;
    return [
      "ssh",
      ...(jump ? ["-J", `${jump.user}@${bracketIpv6(jump.host)}:${jump.port}`] : []),
      sshDestination(login),
    ].join(" ");
  }
  const balancer = plan.loadBalancers.find((node) => node.datacenter === jumpHostDatacenterOf(server));
  if (!balancer) throw new Error(`datacenter ${server.datacenter} has no load balancer`);
  const host = toPublicAddress(plan, balancer.external.ipv4);
  return balancer.id === server.id
    ? `ssh ${plan.sshUser}@${host}`
    : `ssh -J ${plan.sshUser}@${host} ${plan.sshUser}@${server.internal}`;
}

/** The destination arguments for ssh(1), with `-p` unless the port is 22. */
function sshDestination({ user, host: name, port }: SshLogin): string {
  return `${port === 22 ? "" : `-p ${port} `}${user}@${name}`;
}

function bracketIpv6(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}
