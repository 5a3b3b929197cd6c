import type { ClusterStatus } from "./status.ts";

/**
 * The errors for a server that is silent, directly or behind a jump host. After any other error, such as a
 * refused key, the server is running.
 */
const NO_ANSWER = /no response|timed ?out|timeout|no route to host|unreach/i;

/** Describes the servers that could not be inspected, in one line for each server or whole datacenter. */
export function describeOutages({ servers, unreachable }: Pick<ClusterStatus, "servers" | "unreachable">): string[] {
  const silent = new Set(unreachable.filter(({ reason }) => NO_ANSWER.test(reason)).map(({ server }) => server));
  const others = unreachable
    .filter(({ server }) => !silent.has(server))
    .map(({ server, reason }) => `${server} could not be inspected: ${reason}`);
  if (silent.size === 0) return others;
  // The other servers are reached through the load balancers, so nothing is known about them.
  const balancers = servers.filter(({ role }) => role === "load-balancer");
  if (balancers.every(({ name }) => unreachable.some(({ server }) => server === name)))
    return [
      "No load balancer is reachable over SSH. Check your connection, and that `ssh.allowedFrom` includes your address.",
      ...others,
    ];
  const outages = [...Map.groupBy(servers, ({ datacenter }) => datacenter)].flatMap(([datacenter, all]) => {
    const down = all.map(({ name }) => name).filter((name) => silent.has(name));
    return datacenter !== null && down.length === all.length && down.length > 1
      ? `${datacenter} is down: none of its ${down.length} servers answers`
      : down.map((name) => `${name} is down: it doesn't answer over SSH`);
  });
  return [...outages, ...others];
}
