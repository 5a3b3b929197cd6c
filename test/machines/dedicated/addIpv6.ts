import assert from "node:assert/strict";
import { until } from "../../../clients/process/poll.ts";
import { groupFailures } from "../../../dev/harness/summarizeAttempts.ts";
import { type DedicatedSite, IPV6_SETTINGS } from "../harness/dedicatedSite.ts";

/** Adds IPv6 to a running cluster, and asserts that no IPv4 request fails meanwhile. Returns the number of requests. */
export async function addIpv6(site: DedicatedSite): Promise<number> {
  site.configure(IPV6_SETTINGS);
  const traffic = site.startTraffic();
  await site.up().finally(() => traffic.stop());
  assert.ok(traffic.attempts.length > 50);
  assert.deepEqual(groupFailures(traffic.attempts), []);
  await until(
    "the IPv6 VIP to serve",
    () => site.request("/", "GET", "ipv6"),
    (status) => status === 200,
  );
  return traffic.attempts.length;
}
