import { PROTOCOL_TOKENS } from "../../core/push/scriptConstants.ts";
import type { ExecResult } from "../../clients/process/exec.ts";
import { pollFor, until } from "../../clients/process/poll.ts";
import type { Role } from "../../core/plan/servers.ts";
import { needsPatching, type RebootPolicy } from "./facts.ts";
import { nextServerToPatch } from "./order.ts";
import type { PlannedPatch } from "./formatPlan.ts";

export interface ClusterHealthDuringPatch {
  /** The load balancer that holds the VIPs. */
  active?: string;
  /** The storage server that runs NFS. */
  storagePrimary?: string;
  /** One message per problem. Empty if the cluster is healthy. */
  problems: string[];
}

/** The operations that a patch run performs on servers. */
export interface PatchActions {
  queryClusterHealth: () => Promise<ClusterHealthDuringPatch>;
  /** Runs `patch.sh ROLE run`. Exit code 255 or 128 means that the connection was lost and the result is unknown. */
  run: (server: PlannedPatch, rebootPolicy: RebootPolicy) => Promise<ExecResult>;
  /**
   * Returns the server's boot ID and the exit code of patch.sh in this boot, which is {@link EXIT_NOT_STARTED} if the
   * script never started. Returns undefined while the server is unreachable.
   */
  readBootIdAndExitCode: (server: PlannedPatch) => Promise<{ boot: string; ended?: number } | undefined>;
  /** Returns the reason why the server is not serving, or undefined if it is. */
  findHealthProblem: (server: PlannedPatch) => Promise<string | undefined>;
  log: (text: string) => void;
}

export interface PatchOutcome {
  done: string[];
  /** The servers that needed no patching. */
  upToDate: string[];
  /** The servers that were not patched because the run stopped early. */
  remaining: string[];
  /** Why patching stopped early, if it did. Includes the server that failed, if any, and whether it still serves. */
  stopped?: { server?: string; why: string; isServing?: boolean };
}

/** Timeouts of a patch run, in seconds. */
export interface PatchTimeouts {
  /** Seconds to wait for patch.sh to finish after the SSH connection was lost. */
  afterConnectionLoss: number;
  /** Seconds to wait for a server to be reachable again after a reboot. */
  reboot: number;
  /** Seconds to wait for a patched server to be healthy, by role. A database may need a full state transfer first. */
  serverHealthyByRole: Record<Role, number>;
  /** Seconds to wait for the whole cluster to be healthy again after a server was patched. */
  clusterHealthy: number;
}

export const DEFAULT_PATCH_TIMEOUTS: PatchTimeouts = {
  afterConnectionLoss: 1800,
  reboot: 600,
  serverHealthyByRole: {
    "load-balancer": 120,
    database: 1800,
    witness: 120,
    store: 600,
    storage: 1800,
    "app-server": 120,
    host: 300,
  },
  clusterHealthy: 180,
};

/** 255 is an error of ssh itself, not of the remote command. 128 means that the local ssh process was killed. */
const CONNECTION_LOST_EXIT_CODES = [255, 128];

/** The placeholder exit code that is saved on a server before `patch.sh` starts, to detect that it never ran. */
export const EXIT_NOT_STARTED = 255;

/**
 * Patches the servers that need it, one at a time and only while the cluster is healthy. Stops at the first failure.
 *
 * @param health the result of a health check made just before the call
 * @param signal stops the run after the current server
 */
export async function runPatchRollout(
  planned: readonly PlannedPatch[],
  rebootPolicy: RebootPolicy,
  health: ClusterHealthDuringPatch,
  actions: PatchActions,
  signal: AbortSignal,
  timeouts = DEFAULT_PATCH_TIMEOUTS,
): Promise<PatchOutcome> {
  let remaining = planned.filter(({ facts }) => needsPatching(facts, rebootPolicy));
  const skipped = planned.filter((each) => !remaining.includes(each)).map(({ name }) => name);
  const done: string[] = [];
  const stopped = (why: string, server?: string, isServing?: boolean): PatchOutcome => ({
    ...{ done, upToDate: skipped, remaining: remaining.map(({ name }) => name) },
    stopped: { why, ...(server === undefined ? {} : { server }), ...(isServing === undefined ? {} : { isServing }) },
  });
  let { active, storagePrimary } = health;
  if (health.problems.length > 0) return stopped(health.problems.join("\n"));
  for (;;) {
    const server = nextServerToPatch(remaining, active, storagePrimary);
    if (server === undefined) return { done, upToDate: skipped, remaining: [] };
    if (signal.aborted) return stopped("interrupted by the operator");
    actions.log(`${server.name}: patching`);
    remaining = remaining.filter((each) => each !== server);
    try {
      await patchServer(server, rebootPolicy, actions, timeouts);
    } catch (error) {
      const why = await actions.findHealthProblem(server);
      const messages = [(error as Error).message, ...(why === undefined ? [] : [`the server is not serving: ${why}`])];
      return stopped(messages.join("\n"), server.name, why === undefined);
    }
    const health = await waitForHealthyCluster(actions, timeouts);
    if (health.problems.length > 0) {
      const messages = [
        `the cluster is still unhealthy ${timeouts.clusterHealthy} s after this server was patched:`,
        ...health.problems,
      ];
      return stopped(messages.join("\n"), server.name, true);
    }
    ({ active, storagePrimary } = health);
    done.push(server.name);
    actions.log(`${server.name}: patched, and the cluster is healthy`);
  }
}

async function patchServer(
  server: PlannedPatch,
  rebootPolicy: RebootPolicy,
  actions: PatchActions,
  timeouts: PatchTimeouts,
): Promise<void> {
  const result = await actions.run(server, rebootPolicy);
  let isRebooting = result.stdout.split("\n").some((line) => line.startsWith(PROTOCOL_TOKENS.REBOOT_TOKEN));
  let { code } = result;
  if (CONNECTION_LOST_EXIT_CODES.includes(code) && !isRebooting) {
    actions.log(`${server.name}: the connection was lost; waiting for patch.sh to finish`);
    const state = await until(
      `${server.name} to report the result of patch.sh`,
      () => actions.readBootIdAndExitCode(server),
      (current) => current !== undefined && (current.boot !== server.facts.boot || current.ended !== undefined),
      { seconds: timeouts.afterConnectionLoss, intervalMs: 1000 },
    );
    isRebooting = state!.boot !== server.facts.boot;
    code = state!.ended ?? 0;
    if (code === EXIT_NOT_STARTED && !isRebooting)
      throw new Error(`the connection was lost before the updates began: ${result.stderr.trim()}`);
  }
  if (isRebooting) {
    actions.log(`${server.name}: rebooting`);
    await until(
      `${server.name} to be back from its reboot`,
      () => actions.readBootIdAndExitCode(server),
      (state) => state !== undefined && state.boot !== server.facts.boot,
      { seconds: timeouts.reboot, intervalMs: 1000 },
    );
  } else if (code !== 0) {
    throw new Error(result.stderr.trim() || `patch.sh exited with code ${code}`);
  }
  await until(
    `${server.name} to serve`,
    () => actions.findHealthProblem(server),
    (why) => why === undefined,
    { seconds: timeouts.serverHealthyByRole[server.role], intervalMs: 500 },
  );
}

/**
 * Polls until the cluster is healthy, because health checks and peers take a few seconds to notice a server's return.
 */
export function waitForHealthyCluster(
  actions: PatchActions,
  { clusterHealthy } = DEFAULT_PATCH_TIMEOUTS,
): Promise<ClusterHealthDuringPatch> {
  const isHealthy = ({ problems }: ClusterHealthDuringPatch) => problems.length === 0;
  return pollFor(actions.queryClusterHealth, isHealthy, clusterHealthy, 500);
}
