import { leastFor, requestsOf } from "../../tiers/app/capacity";
import { RUNTIMES } from "../../tiers/app/runtimes";
import type { Problem } from "../problems";
import { names, type Draft } from "../schema/draft";
import { pathText } from "../schema/messages";

/** Processes and threads of a group, as far as somebody wrote them: what has run for long by default goes on. */
export function* checkCapacity(name: string, { appServers, services }: Draft): Generator<Problem> {
  const group = appServers?.[name];
  const runtime = RUNTIMES[group?.runtime ?? ""];
  const written = (["processes", "threads"] as const).filter((key) => group?.[key] !== undefined);
  if (!group || !runtime || written.length === 0) return;
  const { capacity, fixed } = runtime;
  if (fixed && written.includes(fixed)) {
    const other = fixed === "threads" ? "processes" : "threads";
    yield {
      path: pathText(["appServers", name, fixed]),
      cause: `means nothing to ${group.runtime!}, which answers each request in ${other === "threads" ? "a thread of one process" : "a process of its own"}`,
      mend: `remove it, and write \`${other}\`: how many requests a server answers at a time`,
    };
    return;
  }
  const { processes = capacity.processes, threads = capacity.threads } = group;
  const requests = requestsOf({ processes, threads });
  const only = names(appServers).length === 1;
  const leading = Object.values(services ?? {}).filter((each) => (each?.servers ?? (only && name)) === name);
  const least = leastFor(Math.max(1, leading.length));
  if (requests >= least) return;
  yield {
    path: pathText(["appServers", name, written[0]!]),
    cause: `is too few: a server would answer ${requests} at a time (${processes} × ${threads}), and health checks of load balancers would wait behind requests`,
    mend: `write processes and threads that multiplied are ${least} at least: two for health checks, and two for each service that leads there`,
  };
}
