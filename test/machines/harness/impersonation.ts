import type { TestDatabaseCluster } from "./rendered-databases.ts";

/**
 * Gives the load balancer the address of a PostgreSQL server that is powered off, and tries each of another server's
 * privileged interfaces without a credential.
 *
 * @returns the names of the attempts that succeeded
 */
export async function listAccessByAddress(
  cluster: TestDatabaseCluster,
  off: number,
  target: number,
): Promise<string[]> {
  const [from, to] = [cluster.address(off), cluster.address(target)];
  const psql = `PGCONNECT_TIMEOUT=10 psql -Xw -h ${to}`;
  const curl = (port: number, request: string) =>
    ["http", "https"].map((scheme) => `curl -fsk -m 10 ${scheme}://${to}:${port}${request}`).join(" || ");
  const attempts = {
    // Shows that the firewall lets the others through.
    "health check": curl(8008, "/patroni"),
    superuser: `${psql} -U postgres -c 'SELECT 1'`,
    replication: `${psql} -U replicator -d replication=true -c IDENTIFY_SYSTEM`,
    "etcd client": curl(2379, "/v2/keys/impersonated -X PUT -d value=1"),
    "etcd peer": curl(2380, "/members"),
    Patroni: curl(8008, "/reload -X POST"),
  };
  const forgetAddress = () => cluster.servers[target]!.output(`ip neigh flush to ${from}`);
  await cluster.balancer.output(`ip addr add ${from}/32 dev eth0 && ip route add ${to} dev eth0 src ${from}`);
  await forgetAddress();
  const results = await Promise.all(Object.values(attempts).map((script) => cluster.balancer.run(script)));
  await cluster.balancer.output(`ip route del ${to} && ip addr del ${from}/32 dev eth0`);
  for (const [at, server] of cluster.servers.entries())
    if (at !== off) await server.output(`ip neigh flush to ${from}`);
  return Object.keys(attempts).filter((_, index) => results[index]!.code === 0);
}
