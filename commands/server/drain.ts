import type { ExecResult } from "../../clients/process/exec.ts";
import { interruptSignal } from "../../clients/process/interruption.ts";
import { until } from "../../clients/process/poll.ts";
import type { DeployedCluster } from "../../clients/pulumi/deployed.ts";
import {
  type DrainRecord,
  isUp,
  type RotationState,
  parseRotationState,
} from "../../clients/ssh/balancers/rotationState.ts";
import type { SshClient } from "../../clients/ssh/sshClient.ts";
import { SERVER_SCRIPTS_DIR } from "../../core/base/file.ts";
import {
  listReachableBalancers,
  formatServerCommand,
  describeDrainRecord,
  findDrainRecord,
  countOpenConnections,
  type BackendStatesByBalancer,
  describeFailedChecks,
} from "./messages.ts";

/** The load balancers of a stack and the operations needed to drain servers on them. */
export interface ServerDrainActions {
  balancers: readonly string[];
  /** Runs core/tiers/balancer/server/rotation.sh on a load balancer with the given arguments. */
  runRotationScript: (balancer: string, args: string) => Promise<ExecResult>;
  log: (text: string) => void;
  /** Aborts the wait for connections to close or health checks to pass. Load balancer updates are never aborted. */
  signal: AbortSignal;
}

interface DrainOptions {
  /** How long to wait for open connections to close. */
  seconds: number;
  /** Whether to drain even the last healthy server of a backend. */
  force: boolean;
}

/** The exit code of `rotation.sh drain` when no other server of the backend is up. */
const EXIT_LAST_HEALTHY_SERVER = 3;

export async function queryBackendStatesByBalancer({
  balancers,
  runRotationScript,
}: Pick<ServerDrainActions, "balancers" | "runRotationScript">): Promise<BackendStatesByBalancer> {
  return new Map(
    await Promise.all(
      balancers.map(async (name) => [name, parseBackendStatesOrError(await runRotationScript(name, "show"))] as const),
    ),
  );
}

/** Parses a load balancer's backend server states from `rotation.sh show`, or returns an error message. */
function parseBackendStatesOrError(result: ExecResult): RotationState | string {
  if (result.code !== 0) return describeScriptFailure(result);
  try {
    return parseRotationState(result.stdout);
  } catch (error) {
    return (error as Error).message;
  }
}

function describeScriptFailure({ code, stderr }: ExecResult): string {
  return stderr.trim().split("\n").at(-1) || `ssh exited with code ${code}`;
}

/**
 * Stops new requests to the servers on every load balancer, then waits for their open connections to close.
 *
 * @returns whether every load balancer was updated and all connections closed in time
 */
export async function drainServers(
  records: readonly DrainRecord[],
  { seconds, force }: DrainOptions,
  actions: ServerDrainActions,
): Promise<boolean> {
  const before = await queryBackendStatesByBalancer(actions);
  const servers = records.map(({ server }) => server);
  const names = servers.join(", ");
  const emptiedBackends = force ? [] : describeBackendsLeftWithoutServers(before, servers);
  if (emptiedBackends.length > 0) {
    actions.log(
      `${names}: not drained, because a backend would have no healthy server left:\n${emptiedBackends.join("\n")}`,
    );
    actions.log(FORCE_DRAIN_HINT);
    return false;
  }
  const failures = new Map<string, string>();
  for (const [index, record] of records.entries()) {
    if (await drainOnEachBalancer(record, force, { before, notNotified: failures }, actions)) continue;
    if (index > 0) actions.log(formatStillDrainedMessage(servers.slice(0, index)));
    return false;
  }
  for (const [name, cause] of failures) actions.log(`${name}: ${cause}`);
  const notified = actions.balancers.filter((name) => !failures.has(name));
  if (notified.length === 0) {
    actions.log(
      `${names}: the drain failed on every load balancer. Check the current state with: ${formatServerCommand("status")}`,
    );
    return false;
  }
  actions.log(
    `${names}: new requests stopped on ${notified.join(", ")}. Waiting up to ${seconds} s for running requests.`,
  );
  const hasDrained = await waitForConnectionsToClose(servers, seconds, actions);
  for (const line of warnAboutLastHealthyServers(before, servers)) actions.log(line);
  if (failures.size > 0)
    actions.log(
      `A load balancer that was not updated still sends requests to the drained servers whenever it is active. Fix the errors above, then rerun: ${formatServerCommand("drain", ...servers)}`,
    );
  actions.log(formatStillDrainedMessage(servers));
  return hasDrained && failures.size === 0;
}

function formatStillDrainedMessage(servers: readonly string[]): string {
  return `${servers.join(", ")}: drained, even across restarts, until you run: ${formatServerCommand("ready", ...servers)}`;
}

const FORCE_DRAIN_HINT = `Run \`${formatServerCommand("status")}\` to see why the other servers are not up, or add --force to drain anyway.`;

/** Returns one message per load balancer on which draining `servers` would leave a backend without a healthy server. */
function describeBackendsLeftWithoutServers(states: BackendStatesByBalancer, servers: readonly string[]): string[] {
  return listReachableBalancers(states).flatMap(([name, { backendServers }]) => {
    const up = backendServers.filter(isUp);
    const backends = new Set(up.filter(({ server }) => servers.includes(server)).map(({ backend }) => backend));
    for (const { backend, server } of up) if (!servers.includes(server)) backends.delete(backend);
    return backends.size === 0 ? [] : `${name}: no other server is up for ${[...backends].join(" ")}`;
  });
}

/**
 * Drains a server on one load balancer at a time, so that two operators cannot drain the last two servers at once.
 *
 * @param notNotified collects the load balancers that could not be updated, with the error of each
 * @returns false if a load balancer refused, in which case the drain is rolled back on the others
 */
async function drainOnEachBalancer(
  record: DrainRecord,
  force: boolean,
  { before, notNotified: failures }: { before: BackendStatesByBalancer; notNotified: Map<string, string> },
  actions: ServerDrainActions,
): Promise<boolean> {
  const { server } = record;
  const existing = findDrainRecord(before, server);
  const { since, who, machine } = existing?.machine === record.machine ? existing : record;
  const args = `drain ${server} ${since} ${who} ${machine}${force ? " force" : ""}`;
  const notified: string[] = [];
  for (const name of actions.balancers) {
    const result = await actions.runRotationScript(name, args);
    if (result.code === EXIT_LAST_HEALTHY_SERVER) {
      const toRevert = notified.filter((each) => !hasDrainRecord(before, each, server));
      const remaining = await runOnBalancers(toRevert, `ready ${server}`, actions);
      actions.log(
        `${server}: not drained, because a backend would have no healthy server left:\n${name}: ${describeScriptFailure(result)}`,
      );
      actions.log(FORCE_DRAIN_HINT);
      for (const [each, cause] of remaining)
        actions.log(
          `${each}: ${cause}. ${server} is still drained on this load balancer. To undo that, run: ${formatServerCommand("ready", server)}`,
        );
      return false;
    }
    if (result.code === 0) notified.push(name);
    else failures.set(name, describeScriptFailure(result));
  }
  return true;
}

function hasDrainRecord(states: BackendStatesByBalancer, balancer: string, server: string): boolean {
  const rotation = states.get(balancer);
  return typeof rotation === "object" && rotation.drained.some((each) => each.server === server);
}

/** Runs `rotation.sh` on the load balancers in parallel. Returns the name and error of each one that failed. */
async function runOnBalancers(
  balancers: readonly string[],
  args: string,
  { runRotationScript }: ServerDrainActions,
): Promise<[string, string][]> {
  const results = await Promise.all(
    balancers.map(async (name) => ({ name, result: await runRotationScript(name, args) })),
  );
  return results.flatMap(({ name, result }) => (result.code === 0 ? [] : [[name, describeScriptFailure(result)]]));
}

async function waitForConnectionsToClose(
  servers: readonly string[],
  seconds: number,
  actions: ServerDrainActions,
): Promise<boolean> {
  const remaining = await pollUntilNoBackendProblems(actions, seconds, (states) =>
    servers.flatMap((server) => describeOpenConnections(states, server)),
  );
  if (remaining.length === 0) actions.log(`${servers.join(", ")}: all connections are closed`);
  else
    actions.log(
      `${remaining.join("\n")}\nStopping the server now would drop these connections. Rerun this command to keep waiting.`,
    );
  return remaining.length === 0;
}

function describeOpenConnections(states: BackendStatesByBalancer, server: string): string[] {
  const open = listReachableBalancers(states).map(([name, rotation]) => ({
    name,
    count: countOpenConnections(rotation, server),
  }));
  const counts = open.filter(({ count }) => count > 0).map(({ name, count }) => `${count} through ${name}`);
  return counts.length === 0 ? [] : [`${server}: open connections: ${counts.join(", ")}`];
}

/** Warns about each server that is now the only healthy one in its backend, because restarting it causes an outage. */
function warnAboutLastHealthyServers(states: BackendStatesByBalancer, servers: readonly string[]): string[] {
  const others = listReachableBalancers(states).flatMap(([, { backendServers }]) => {
    const backends = new Set(
      backendServers.filter(({ server }) => servers.includes(server)).map(({ backend }) => backend),
    );
    return [...backends].flatMap((backend) => {
      const up = backendServers.filter(
        (each) => each.backend === backend && !servers.includes(each.server) && isUp(each),
      );
      return up.length === 1 ? up[0]!.server : [];
    });
  });
  return [...new Set(others)].map(
    (name) =>
      `${name} is now the only healthy server of its backend. Until another one is back, \`pulumi up\` and \`ha-cluster deploy\` stop instead of restarting it.`,
  );
}

/**
 * Puts the servers back into rotation on every load balancer, and waits until they pass the health checks.
 *
 * @returns whether every load balancer was updated and reports the servers as healthy
 */
export async function returnToRotation(
  servers: readonly string[],
  seconds: number,
  actions: ServerDrainActions,
): Promise<boolean> {
  const failures = new Map<string, string>();
  for (const server of servers)
    for (const [name, cause] of await runOnBalancers(actions.balancers, `ready ${server}`, actions))
      failures.set(name, cause);
  for (const [name, cause] of failures)
    actions.log(
      `${name}: ${cause}. Drained servers stay drained on this load balancer. Fix the error, then rerun: ${formatServerCommand("ready", ...servers)}`,
    );
  if (failures.size === actions.balancers.length) return false;
  const remaining = await pollUntilNoBackendProblems(actions, seconds, (states) =>
    servers.flatMap((server) => describeFailedChecks(states, server)),
  );
  if (remaining.length === 0) actions.log(`${servers.join(", ")}: up on every reachable load balancer`);
  else actions.log(`${remaining.join("\n")}\nA server receives requests as soon as it passes its health checks.`);
  return remaining.length === 0 && failures.size === 0;
}

/** Polls until no problem remains, the timeout expires or the operator interrupts. Returns the remaining problems. */
async function pollUntilNoBackendProblems(
  actions: ServerDrainActions,
  seconds: number,
  findRemaining: (states: BackendStatesByBalancer) => string[],
): Promise<string[]> {
  let remaining: string[] = [];
  await until(
    "the servers to finish draining or to pass their health checks",
    async () => (remaining = findRemaining(await queryBackendStatesByBalancer(actions))),
    () => remaining.length === 0 || actions.signal.aborted,
    { seconds, intervalMs: 500 },
  ).catch(() => undefined);
  return remaining;
}

/** Merges the reachable load balancers' lists of drained servers, with one entry per server. */
function collectDrainRecords(states: BackendStatesByBalancer): DrainRecord[] {
  return [
    ...new Map(
      listReachableBalancers(states).flatMap(([, { drained }]) => drained.map((each) => [each.server, each])),
    ).values(),
  ];
}

/**
 * Updates the lists of drained servers after a server was recreated. A new load balancer receives the other load
 * balancers' list. Any other new server is put back into rotation.
 */
export async function syncDrainedServersAfterReplace(
  { name, role }: { name: string; role: string },
  actions: ServerDrainActions,
): Promise<void> {
  const all = collectDrainRecords(await queryBackendStatesByBalancer(actions));
  if (role === "load-balancer")
    for (const { server, since, who, machine } of all) {
      const [failures] = await runOnBalancers([name], `drain ${server} ${since} ${who} ${machine} force`, actions);
      actions.log(
        `${name}: ${failures?.[1] ?? `drained ${server}, as on the other load balancers (${describeDrainRecord({ since, who })})`}`,
      );
    }
  const staleRecord = all.find(({ server }) => server === name);
  if (staleRecord === undefined) return;
  actions.log(`${name} was ${describeDrainRecord(staleRecord)}. Putting its replacement into rotation.`);
  for (const [each, cause] of await runOnBalancers(actions.balancers, `ready ${name}`, actions))
    actions.log(`${each}: ${cause}`);
}

/** The time limit for one `rotation.sh` call. Must exceed the script's wait for a deployment in progress. */
const DRAIN_SCRIPT_TIMEOUT_SECONDS = 150;

/** Creates the actions that run `rotation.sh` on the stack's load balancers over SSH. */
export function createServerDrainActions(
  fleet: SshClient,
  { machines }: Pick<DeployedCluster, "machines">,
  log: ServerDrainActions["log"],
): ServerDrainActions {
  return {
    balancers: machines.filter(({ role }) => role === "load-balancer").map(({ name }) => name),
    runRotationScript: (balancer, args) =>
      fleet.run(balancer, `${SERVER_SCRIPTS_DIR}/rotation.sh ${args}`, { seconds: DRAIN_SCRIPT_TIMEOUT_SECONDS }),
    log,
    signal: interruptSignal,
  };
}
