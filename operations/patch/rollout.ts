import { shellConstant } from "../../core/base/shell";
import type { Result } from "../../clients/exec";
import { until } from "../../clients/poll";
import type { Role } from "../../core/plan/servers";
import { hasWork, type Reboot } from "./facts";
import { next } from "./order";
import type { Planned } from "./formatPlan";

export interface Health {
  /** The load balancer that holds the VIPs. */
  active?: string;
  /** One message per problem. Empty if the cluster is healthy. */
  problems: string[];
}

/** The operations that a patch run performs on servers. */
export interface Hands {
  health: () => Promise<Health>;
  /** Runs `patch.sh ROLE run`. Exit code 255 or 128 means that the connection was lost and the result is unknown. */
  run: (server: Planned, rebootPolicy: Reboot) => Promise<Result>;
  /**
   * Returns the server's boot ID and the exit code of the patch run in this boot, which is {@link NOT_BEGUN} if the run
   * never started. Returns undefined while the server is unreachable.
   */
  state: (server: Planned) => Promise<{ boot: string; ended?: number } | undefined>;
  /** Returns the reason why the server is not serving, or undefined if it is. */
  serves: (server: Planned) => Promise<string | undefined>;
  say: (text: string) => void;
}

export interface Outcome {
  done: string[];
  /** The servers that needed no patching. */
  alone: string[];
  /** The servers that were not patched because the run stopped early. */
  left: string[];
  /** Set if the run stopped early: the reason and, if a server caused it, that server and whether it is serving. */
  stopped?: { server?: string; why: string; serves?: boolean };
}

/** Timeouts of a patch run, in seconds. */
export interface Limits {
  /** For patch.sh to finish after the connection was lost. */
  lost: number;
  /** For a server to be reachable again after a reboot. */
  reboot: number;
  /** For a patched server to serve again. A database may need a full state transfer first. */
  serve: Record<Role, number>;
  /** For the whole cluster to be healthy again after a server was patched. */
  well: number;
}

export const LIMITS: Limits = {
  lost: 1800,
  reboot: 600,
  serve: { "load-balancer": 120, database: 1800, witness: 120, store: 600, "app-server": 120 },
  well: 180,
};

/** 255 is an error of ssh itself, not of the remote command. 128 means that the local ssh process was killed. */
const LOST = [255, 128];

/** The placeholder in the exit code file until `patch.sh` starts. */
export const NOT_BEGUN = 255;

/**
 * Patches the servers that need it, one at a time and only while the cluster is healthy. Stops at the first failure.
 *
 * @param health the result of a health check made just before the call
 * @param signal stops the run after the current server
 */
export async function rollout(
  planned: readonly Planned[],
  rebootPolicy: Reboot,
  health: Health,
  actions: Hands,
  signal: AbortSignal,
  timeouts = LIMITS,
): Promise<Outcome> {
  let remaining = planned.filter(({ facts }) => hasWork(facts, rebootPolicy));
  const skipped = planned.filter((each) => !remaining.includes(each)).map(({ name }) => name);
  const done: string[] = [];
  const stopped = (why: string, server?: string, serves?: boolean): Outcome => ({
    ...{ done, alone: skipped, left: remaining.map(({ name }) => name) },
    stopped: { why, ...(server === undefined ? {} : { server }), ...(serves === undefined ? {} : { serves }) },
  });
  let { active } = health;
  if (health.problems.length > 0) return stopped(health.problems.join("\n"));
  for (;;) {
    const server = next(remaining, active);
    if (server === undefined) return { done, alone: skipped, left: [] };
    if (signal.aborted) return stopped("interrupted by the operator");
    actions.say(`${server.name}: patching`);
    remaining = remaining.filter((each) => each !== server);
    try {
      await one(server, rebootPolicy, actions, timeouts);
    } catch (error) {
      const why = await actions.serves(server);
      const messages = [(error as Error).message, ...(why === undefined ? [] : [`the server is not serving: ${why}`])];
      return stopped(messages.join("\n"), server.name, why === undefined);
    }
    const well = await wellAgain(actions, timeouts);
    if (well.problems.length > 0) {
      const messages = [
        `the cluster is still unhealthy ${timeouts.well} s after this server was patched:`,
        ...well.problems,
      ];
      return stopped(messages.join("\n"), server.name, true);
    }
    active = well.active;
    done.push(server.name);
    actions.say(`${server.name}: patched, and the cluster is healthy`);
  }
}

/** Begins the line that a server prints just before it reboots. */
const REBOOT_TOKEN = shellConstant("core/scripts/push/patch.sh", "REBOOT_TOKEN");

async function one(server: Planned, rebootPolicy: Reboot, actions: Hands, timeouts: Limits): Promise<void> {
  const result = await actions.run(server, rebootPolicy);
  let isRebooting = result.stdout.split("\n").some((line) => line.startsWith(REBOOT_TOKEN));
  let { code } = result;
  if (LOST.includes(code) && !isRebooting) {
    actions.say(`${server.name}: the connection was lost; waiting for patch.sh to finish`);
    const state = await until(
      `${server.name} to report the result of patch.sh`,
      () => actions.state(server),
      (current) => current !== undefined && (current.boot !== server.facts.boot || current.ended !== undefined),
      { seconds: timeouts.lost, every: 1000 },
    );
    isRebooting = state!.boot !== server.facts.boot;
    code = state!.ended ?? 0;
    if (code === NOT_BEGUN && !isRebooting)
      throw new Error(`the connection was lost before the updates began: ${result.stderr.trim()}`);
  }
  if (isRebooting) {
    actions.say(`${server.name}: rebooting`);
    await until(
      `${server.name} to be back from its reboot`,
      () => actions.state(server),
      (state) => state !== undefined && state.boot !== server.facts.boot,
      { seconds: timeouts.reboot, every: 1000 },
    );
  } else if (code !== 0) {
    throw new Error(result.stderr.trim() || `patch.sh exited with code ${code}`);
  }
  await until(
    `${server.name} to serve`,
    () => actions.serves(server),
    (why) => why === undefined,
    { seconds: timeouts.serve[server.role], every: 500 },
  );
}

/**
 * Polls until the cluster is healthy, because health checks and peers take a few seconds to notice a server's return.
 */
async function wellAgain(actions: Hands, { well }: Limits): Promise<Health> {
  const deadline = Date.now() + well * 1000;
  for (;;) {
    const health = await actions.health();
    if (health.problems.length === 0 || Date.now() >= deadline) return health;
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}
