import type { Result } from "../exec";
import { type Fleet, type ScriptOptions, SSH_FAILED } from "./fleet";

/** A server that was reached. */
export interface Reached {
  /** Of the first command. */
  first: Result;
  /** Another one, by the same way. A connection that is lost is noticed by itself. */
  run: (command: string, streams?: Pick<ScriptOptions, "input" | "echo">) => Promise<Result>;
}

const SECONDS = { first: 120, later: 24 * 3600 };

/**
 * Runs a command on a server, by way of another load balancer where its own is away.
 *
 * @returns with ssh's own exit code where there is no way
 */
export async function byAnyWay(
  fleet: Pick<Fleet, "run">,
  machines: readonly { name: string; role: string }[],
  name: string,
  command: string,
): Promise<Reached> {
  const ways = machines.filter(({ role }) => role === "load-balancer").map(({ name: by }) => ({ by }));
  for (let way = {}; ;) {
    const first = await fleet.run(name, command, { seconds: SECONDS.first, ...way });
    const next = ways.shift();
    if (first.code !== SSH_FAILED || !next)
      return { first, run: (later, streams) => fleet.run(name, later, { seconds: SECONDS.later, ...way, ...streams }) };
    way = next;
  }
}
