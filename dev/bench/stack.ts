import { StackFile } from "../harness/stackFile.ts";

/** The number of load balancers and database servers in a cluster of three datacenters. */
export const NON_APP_SERVER_COUNT = 6;

/** The smallest cluster has one application server in each datacenter. */
export const MIN_CLUSTER_SIZE = NON_APP_SERVER_COUNT + 3;

const DATACENTERS = ["dc1", "dc2", "dc3"];

/** The most application servers that one group may have in one datacenter. See core/config/schema/stackFile.ts. */
const MAX_SERVERS_PER_DATACENTER = 20;

/**
 * Scales a stack file to the given number of servers, with one service per application server group. The internal
 * network comes from 198.18.0.0/15, which is reserved for benchmarks (RFC 2544, section C.2.2). No real cluster is
 * built from this file.
 *
 * @param servers the total number of servers, at least {@link MIN_CLUSTER_SIZE}
 */
export function scaleStackFile(file: StackFile, servers: number): StackFile {
  file.set("customer", "bench").set("internal", { cidr: "198.18.0.0/20", vip: "198.18.0.1" });
  splitIntoServerGroups(servers - NON_APP_SERVER_COUNT).forEach((perDatacenter, index) => {
    const name = index === 0 ? "app" : `app${index + 1}`;
    file.set(`appServers.${name}`, { runtime: "python", perDatacenter, database: "app" });
    if (index > 0) file.set(`services.web${index + 1}`, { vips: ["www"], http: 8000 + index, servers: name });
  });
  return file;
}

/** Splits application servers into as few groups as possible. Returns each group's server count per datacenter. */
export function splitIntoServerGroups(servers: number): Record<string, number>[] {
  const counts: Record<string, number>[] = [];
  for (let remaining = servers; remaining > 0; remaining -= MAX_SERVERS_PER_DATACENTER * DATACENTERS.length) {
    const size = Math.min(remaining, MAX_SERVERS_PER_DATACENTER * DATACENTERS.length);
    counts.push(
      Object.fromEntries(
        DATACENTERS.map((name, index) => [name, Math.ceil((size - index) / DATACENTERS.length)] as const),
      ),
    );
  }
  return counts;
}
