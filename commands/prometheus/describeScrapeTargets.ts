import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import { formatEndpoint } from "../../core/config/ip.ts";
import type { ClusterSummary } from "../../core/plan/describe.ts";
import { METRICS_PORT } from "../../core/tiers/balancer/plan/haproxy.ts";
import { NODE_METRICS_BACKEND } from "../../core/tiers/monitoring/monitoring.ts";
import type { MonitoredCluster } from "../../core/tiers/monitoring/scrapeConfigs.ts";
import { ServerFiles } from "../../core/state/ServerFiles.ts";

/**
 * Lists what a Prometheus outside the cluster can scrape. Without `monitoring.exposeServers`, `servers` is empty.
 *
 * @throws if the load balancers offer no metrics on their external addresses
 */
export function describeScrapeTargets(
  customer: string,
  outputs: ClusterSummary,
  { machines, floatingIps = {} }: Pick<DeployedCluster, "machines" | "floatingIps">,
): MonitoredCluster {
  const servers = Object.entries(outputs.servers).map(([hostname, server]) => ({ hostname, ...server }));
  const toPublic = (address: string): string => floatingIps[address] ?? address;
  const listBinds = (hostname: string) =>
    (outputs.listeners[hostname] ?? []).map((text) => ({
      address: toPublic(text.replaceAll(/^\[|\]?:\d+$/g, "")),
      port: Number(text.split(":").at(-1)),
    }));
  const balancers = servers.flatMap((server) => {
    const bind = listBinds(server.hostname).find(
      ({ address, port }) =>
        port === METRICS_PORT &&
        Object.values(server.external ?? {})
          .map(toPublic)
          .includes(address),
    );
    return bind ? [{ ...server, endpoint: formatEndpoint(bind) }] : [];
  });
  const [first] = balancers;
  if (!first)
    throw new Error(
      "The load balancers serve no metrics on their external addresses. Add the address of your Prometheus to `monitoring.from`, then run: pulumi up",
    );
  const exposesServers = machines.some(({ files }) =>
    new ServerFiles(files).backends.some(({ name }) => name === NODE_METRICS_BACKEND),
  );
  return {
    customer,
    servers: exposesServers ? servers : [],
    balancers,
    vips: Object.values(outputs.vips)
      .flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6])
      .flatMap((vip) => listBinds(first.hostname).find(({ address }) => address === vip) ?? [])
      .map((bind) => ({ address: bind.address, endpoint: formatEndpoint(bind) })),
  };
}
