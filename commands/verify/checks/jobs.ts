import type { Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";
import { getAppGroupName } from "../../../core/state/ServerFiles.ts";

/** Reports each scheduled job whose last run failed, whichever server of the group ran it. */
export function checkLastJobRuns(servers: readonly InspectedServer[]): Finding[] {
  const runs = servers
    .flatMap(({ machine, facts }) => (facts.jobs?.runs ?? []).map((run) => ({ ...run, machine })))
    .sort((a, b) => a.dueAt - b.dueAt);
  const lastRuns = new Map(runs.map((run) => [`${getAppGroupName(run.machine)} ${run.job}`, run]));
  return [...lastRuns.values()]
    .filter(({ result }) => result !== "0")
    .map(({ machine, job, dueAt, result }) => {
      const time = new Date(dueAt * 1000).toISOString().slice(0, 16);
      return {
        check: "jobs",
        where: machine.name,
        what: `job ${job}`,
        severity: "warning",
        expected: "the last run succeeded",
        found: `the run at ${time} UTC ${result === "interrupted" ? "was interrupted" : `exited with code ${result}`}`,
        hint: `ha-cluster logs --server ${machine.id} --since ${time}`,
      };
    });
}

/** Reports blocked connections that job elections need. Call it only if no server is down. */
export function checkJobConnections({ machine, facts }: InspectedServer): Finding[] {
  if (!facts.jobs?.unreachable.length) return [];
  return [
    {
      check: "jobs",
      where: machine.name,
      what: "job election",
      severity: "warning",
      expected: "reaches the other servers of its group and the load balancers",
      found: `no response from ${facts.jobs.unreachable.toSorted().join(", ")}, so jobs and singleton workers may not run`,
      hint: `allow TCP connections from ${machine.name} to these ports. See docs/jobs.md`,
    },
  ];
}
