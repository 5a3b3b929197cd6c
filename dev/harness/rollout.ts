import type { Stack } from "../../clients/pulumi/stack.ts";
import { until } from "../../clients/process/poll.ts";
import type { RequestAttempt } from "../../commands/drill/traffic/gap.ts";
import { type TrafficTarget, Traffic } from "../../commands/drill/traffic/traffic.ts";
import type { LabCluster, IpFamily } from "./cluster.ts";
import { buildLabClientCommand } from "./lab/lab.ts";
import { type VrrpHistory, readVrrpHistory } from "./mastership.ts";

/** The client requests and VRRP state changes observed during one `pulumi up` or other change. */
export interface MeasuredRollout {
  attempts: RequestAttempt[];
  vrrpHistory: VrrpHistory;
  /** When the measured operation, such as `pulumi up`, started, in milliseconds since the epoch. */
  begin: number;
  /** How long the measured operation, such as `pulumi up`, took. */
  seconds: number;
  /** The text that the measured operation, such as `pulumi up`, printed. */
  output: string;
  /** The longest delay of the traffic generator behind its schedule, in milliseconds. */
  trafficGeneratorLagMs: number;
}

export interface RolloutTrafficOptions {
  /** The IP families to send requests to. The cluster must serve them before the change. */
  families: readonly IpFamily[];
  /** New connections per second to each target. */
  perSecond: number;
  /** The path of a PEM file with the certificates that the test client trusts. */
  caFile: string;
  /** The request path. Defaults to `/healthz`, the application's cheapest endpoint. */
  path?: string;
  /** Text that every response must contain. Defaults to the name of an application server. */
  contains?: (family: IpFamily) => string;
  /** The total rate of new connections for each IP family. Extra HTTP requests to `/healthz` fill up to this rate. */
  totalPerSecond?: number;
  /** The URLs to send test traffic to, instead of those derived from the other options. */
  targets?: readonly TrafficTarget[];
}

/** Lists the application's HTTP and HTTPS URLs on the first VIP. */
export function listTrafficTargets(
  cluster: LabCluster,
  { families, caFile, path = "/healthz", contains: expectedText }: Omit<RolloutTrafficOptions, "perSecond">,
): TrafficTarget[] {
  return families.flatMap((family) => {
    const contains = expectedText?.(family) ?? `"server":"${cluster.facts.project}-app-`;
    const http = cluster.url(family, path);
    return [
      { url: http, contains },
      { url: http.replace("http:", "https:"), contains, caFile, servername: "www.example.com" },
    ];
  });
}

function listExtraLoadTargets(
  cluster: LabCluster,
  { families, caFile, perSecond, totalPerSecond = 0 }: RolloutTrafficOptions,
): TrafficTarget[] {
  const httpTargets = listTrafficTargets(cluster, { families, caFile }).filter(({ url }) => url.startsWith("http:"));
  return Array.from({ length: Math.ceil(totalPerSecond / perSecond) - 2 }, () => httpTargets).flat();
}

/** Runs `pulumi up` under continuous client traffic, which goes on for two seconds afterwards. */
export function deployUnderTraffic(
  cluster: LabCluster,
  stack: Stack,
  options: RolloutTrafficOptions,
): Promise<MeasuredRollout> {
  return runUnderTraffic(cluster, options, () => stack.up());
}

/**
 * Runs an operation on the cluster under continuous client traffic, and returns what clients and load balancers
 * observed.
 */
export async function runUnderTraffic(
  cluster: LabCluster,
  options: RolloutTrafficOptions,
  change: () => Promise<string>,
): Promise<MeasuredRollout> {
  const master = await cluster.waitForVrrpMaster(cluster.listVipAddresses(options.families));
  const traffic = Traffic.start(
    options.targets ?? [...listTrafficTargets(cluster, options), ...listExtraLoadTargets(cluster, options)],
    {
      perSecond: options.perSecond,
      timeout: REQUEST_TIMEOUT_MS,
      via: buildLabClientCommand,
    },
  );
  try {
    await waitForSteadyTraffic(traffic, options.perSecond);
    const begin = Date.now();
    const output = await change();
    const seconds = (Date.now() - begin) / 1000;
    await waitForSteadyTraffic(traffic, options.perSecond);
    const vrrpHistory = await readVrrpHistory(cluster, begin, master);
    return {
      attempts: await traffic.stop(),
      vrrpHistory,
      begin,
      seconds,
      output,
      trafficGeneratorLagMs: traffic.maxSendDelayMs,
    };
  } finally {
    await traffic.stop();
  }
}

/** Waits for the next two-second period in which no request fails. */
export async function waitForSteadyTraffic(traffic: Traffic, perSecond: number): Promise<void> {
  const count = 2 * perSecond;
  const sent = traffic.attempts.length + count * traffic.targets.length;
  const isSteady = (): boolean => traffic.attempts.length >= sent && traffic.hasConsecutiveSuccesses(count);
  await until("2 s without a failed request", () => Promise.resolve(isSteady()), Boolean, { seconds: 60 });
}

/** The request timeout, long enough that a request whose SYN was lost twice (1 s + 2 s) counts as slow, not failed. */
const REQUEST_TIMEOUT_MS = 5000;
