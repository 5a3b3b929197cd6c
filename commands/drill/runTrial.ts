import { setTimeout as sleep } from "node:timers/promises";
import type { PowerControl } from "./faults/cloud.ts";
import {
  datacenterOf,
  type Fault,
  type FaultContext,
  type RevertFault,
  type FaultTimes,
  STORAGE_RESET_SECONDS,
} from "./faults/fault.ts";
import type { Fleet } from "../../clients/ssh/fleet.ts";
import { until } from "../../clients/process/poll.ts";
import { type TrafficTarget, Traffic, type TrafficOptions } from "./traffic/traffic.ts";
import { type ClusterHealth, checkClusterHealth } from "./health.ts";
import { type BalancerStateHistory, type DrillRecord, MAX_STATE_SAMPLE_GAP_MS, type DrillVip } from "./record.ts";
import { DrillMonitor } from "./watch.ts";
import { type DataServiceUnderTest, findWriterServer } from "./writes.ts";

/** The cluster to run a drill on, and how to measure it. */
export interface DrillSetup {
  fleet: Fleet;
  cloud?: PowerControl;
  vips: DrillVip[];
  targets: TrafficTarget[];
  /** Wraps the traffic generator's command to run it on another host. By default it runs locally. */
  via?: TrafficOptions["via"];
  /** New connections per second to each target (default 50). This limits the resolution of the measured outages. */
  perSecond?: number;
  /** The addresses that an internal server pings: an external one, and the gateway. */
  pings: string[];
  /** The database or data store whose primary server the drill disrupts. Set only for faults of the kind `writer`. */
  tier?: DataServiceUnderTest;
  /** The duration of the fault in seconds. See {@link faultDurationSeconds}. */
  hold?: number;
  /** False if keepalived is too old for the resident checker. The faults' recovery targets then do not apply. */
  hasCheckers?: boolean;
  /** Receives progress messages. */
  log?: (text: string) => void;
  /** Ends the drill early. The fault is still reverted. */
  signal?: AbortSignal;
}

export interface DrillResult {
  record: DrillRecord;
  /** The health of the cluster after the drill. */
  finalHealth: ClusterHealth;
}

/** Thrown before any fault is injected if the cluster is already unhealthy. */
export class UnhealthyClusterError extends Error {
  readonly problems: string[];

  constructor(problems: string[]) {
    super(`The cluster is not healthy, so no fault was injected:\n${problems.map((each) => `  ${each}`).join("\n")}`);
    this.problems = problems;
  }
}

/** How long a drill waits for the cluster to recover after the fault is reverted. */
function getRecoveryTimeoutSeconds(fleet: Fleet): number {
  return ["storage", "host"].some((role) => fleet.listServers(role).length > 0) ? STORAGE_RESET_SECONDS : 90;
}

const OBSERVE_AFTER_RECOVERY_SECONDS = 5;

/**
 * Returns the duration of the fault (default 10 s). A fault on a database or data store primary outlasts the guaranteed
 * failover time, because a primary that returned sooner would not test the failover. So does a fault with a recovery
 * target.
 */
export function faultDurationSeconds(
  { hold = 10, tier }: Pick<DrillSetup, "hold" | "tier">,
  { recovery }: Pick<Fault, "recovery"> = {},
): number {
  const guaranteed = tier?.guarantee ?? recovery;
  return guaranteed ? Math.max(hold, Math.ceil(guaranteed.seconds) + 4) : hold;
}

/** Finds the active load balancer and the writer. @throws {@link UnhealthyClusterError} if the cluster is unhealthy */
export async function prepareFaultContext({
  fleet,
  cloud,
  vips,
  tier,
}: Pick<DrillSetup, "fleet" | "cloud" | "vips" | "tier">): Promise<FaultContext> {
  const { active, problems } = await checkClusterHealth(fleet, vips);
  if (active === undefined || problems.length > 0) throw new UnhealthyClusterError(problems);
  return { fleet, activeBalancer: active, cloud, writer: tier && (await findWriterServer(fleet, active, tier)) };
}

function toHomePage(target: TrafficTarget): TrafficTarget {
  return { ...target, url: new URL("/", target.url).href, statusPattern: "^[234]" };
}

/** Injects one fault, measures its effect, reverts it, and checks that the cluster recovers. */
export async function conductDrill(setup: DrillSetup, fault: Fault): Promise<DrillResult> {
  const { fleet, vips, targets, tier, log = () => undefined } = setup;
  const hold = faultDurationSeconds(setup, fault);
  const context = await prepareFaultContext(setup);
  const { activeBalancer: active } = context;
  const affected = fault.listAffectedServers(context);
  const seconds = hold + getRecoveryTimeoutSeconds(fleet) + 120;
  const pingSource = choosePingSource(fleet, affected, tier?.client);
  const writeProbe = tier && {
    tier,
    from: tier.client ?? tier.servers.find((name) => ![...affected, pingSource].includes(name))!,
  };
  const watch = await DrillMonitor.start(fleet, { pingSource, pings: setup.pings, writeProbe, seconds });
  const traffic = Traffic.start(fault.affectsOnlyPages ? targets.map(toHomePage) : targets, {
    perSecond: setup.perSecond ?? 50,
    ...(setup.via ? { via: setup.via } : {}),
  });
  try {
    await until(
      "every address to respond for one second",
      () => Promise.resolve(listRecentErrors(traffic)),
      () => traffic.hasConsecutiveSuccesses(setup.perSecond ?? 50),
      { seconds: 30 },
    );
    log(`${fault.name}: ${fault.description} (${context.writer?.machine ?? active})`);
    const faultTimes = await injectAndRevertFault(fault, context, hold, setup.signal, log);
    const finalHealth = await waitForRecovery(setup, watch, active, seconds);
    const attempts = await traffic.stop();
    const probeResults = await watch.stop();
    const { name, description, kind, recovery } = fault;
    const ended = Date.now();
    const record = {
      fault: { name, description, kind, ...(recovery && setup.hasCheckers !== false && { recovery }) },
      active,
      affectedServers: affected,
      vips,
      attempts,
      ...probeResults,
      endedAt: ended,
      maxSendDelayMs: traffic.maxSendDelayMs,
    };
    // OpenStack powers off or pauses a server after a delay, so the last state that the server recorded dates the fault
    // more exactly than the API call does.
    const startedAt =
      (fault.needs === "cloud" && findLastSampleBeforeOutage(probeResults.balancerSamples, active, faultTimes)) ||
      faultTimes.startedAt;
    return { record: { ...record, startedAt, healed: faultTimes.healed }, finalHealth };
  } catch (error) {
    await traffic.stop().catch(() => undefined);
    await watch.stop().catch(() => undefined);
    const { problems: remainingProblems } = await waitUntilHealthy(fleet, vips);
    log(
      remainingProblems.length === 0
        ? "The cluster is healthy."
        : `The cluster has not recovered:\n${remainingProblems.join("\n")}`,
    );
    throw error;
  }
}

/** Returns when a load balancer last recorded its state before the fault powered it off or paused it. */
function findLastSampleBeforeOutage(
  balancerSamples: readonly BalancerStateHistory[],
  machine: string,
  { startedAt, healed }: FaultTimes,
): number | undefined {
  const { samples } = balancerSamples.find((lane) => lane.machine === machine)!;
  return samples.findLast(
    ({ at }, index) =>
      at >= startedAt && at < healed && (samples[index + 1]?.at ?? Infinity) - at > MAX_STATE_SAMPLE_GAP_MS,
  )?.at;
}

/** Injects the fault for `hold` seconds or until interrupted, and always reverts it. */
async function injectAndRevertFault(
  fault: Fault,
  context: FaultContext,
  hold: number,
  signal: AbortSignal | undefined,
  log: (text: string) => void,
): Promise<FaultTimes> {
  signal?.throwIfAborted();
  const revert: RevertFault = await fault.inject(context, hold);
  try {
    await sleep((hold + 2.5) * 1000, undefined, { signal });
  } catch (cause) {
    throw new Error("The drill was interrupted. The fault was reverted.", { cause });
  } finally {
    log("Reverting the fault");
    await revert();
  }
  return revert();
}

async function waitForRecovery(
  { fleet, vips, log }: DrillSetup,
  watch: DrillMonitor,
  active: string,
  seconds: number,
): Promise<ClusterHealth> {
  log?.("Waiting for the cluster to recover");
  await until(
    `${active} to be reachable again`,
    () => fleet.run(active, "true", { seconds: 10 }),
    ({ code }) => code === 0,
    { seconds: getRecoveryTimeoutSeconds(fleet) },
  );
  await watch.restartMonitorIfStopped(active, seconds);
  const last = await waitUntilHealthy(fleet, vips);
  // Keep measuring after recovery: a second failover or a stale ARP/NDP entry takes a few seconds to affect requests.
  await sleep(OBSERVE_AFTER_RECOVERY_SECONDS * 1000);
  return last.problems.length > 0 ? last : checkClusterHealth(fleet, vips);
}

/** Waits until the cluster is healthy or the timeout expires, and returns the last health status. */
async function waitUntilHealthy(fleet: Fleet, vips: readonly DrillVip[]): Promise<ClusterHealth> {
  let last: ClusterHealth = { problems: [] };
  await until(
    "the cluster to be healthy",
    async () => (last = await checkClusterHealth(fleet, vips)),
    ({ problems }) => problems.length === 0,
    { seconds: getRecoveryTimeoutSeconds(fleet), intervalMs: 500 },
  ).catch(() => undefined);
  return last;
}

/** Chooses the server that sends the drill's pings, in a datacenter that the fault leaves reachable over SSH. */
function choosePingSource(fleet: Fleet, affected: readonly string[], writeSource?: string): string | undefined {
  const datacenters = new Set(affected.map((name) => datacenterOf(fleet, name)));
  return [...fleet.listServers("app-server"), ...fleet.listServers("database")].find(
    (name) => name !== writeSource && !datacenters.has(datacenterOf(fleet, name)),
  );
}

function listRecentErrors(traffic: Traffic): string[] {
  const failed = traffic.attempts.slice(-200).filter(({ ok }) => !ok);
  return [...new Set(failed.map(({ url, error }) => `${url}: ${error ?? "failed"}`))];
}
