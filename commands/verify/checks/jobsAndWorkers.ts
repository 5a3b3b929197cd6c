import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { filesOf, getAppGroupName } from "../../../core/state/ServerFiles.ts";
import { createRedeployFinding, type Finding } from "../finding.ts";
import type { InspectedServer } from "./vrrp.ts";

export interface WorkerStatus {
  group: string;
  name: string;
  singleton: boolean;
  /** The reachable servers that have started the worker, even if it keeps crashing. */
  servers: string[];
}

export function isSingletonWorker(machine: Pick<DeployedMachine, "files">, name: string): boolean {
  return filesOf(machine).has(`/etc/systemd/system/app-election-${name}.service`);
}

export function listWorkerStatuses(inspections: readonly InspectedServer[]): WorkerStatus[] {
  const workers = new Map<string, WorkerStatus>();
  for (const { machine, facts } of inspections)
    for (const [name, state] of facts.workers ?? []) {
      const group = getAppGroupName(machine);
      const worker = workers.get(`${group} ${name}`) ?? { group, name, singleton: true, servers: [] };
      worker.singleton &&= isSingletonWorker(machine, name);
      if (state === "running" || state === "crashing") worker.servers.push(machine.name);
      workers.set(`${group} ${name}`, worker);
    }
  return [...workers.values()];
}

/** Reports a server's workers that are in a crash loop, and its singleton workers that are elected but stopped. */
export function checkWorkers({ machine, facts }: InspectedServer): Finding[] {
  return [...(facts.workers ?? [])].flatMap(([name, state]): Finding[] => {
    const finding = { check: "workers", where: machine.name, what: `worker ${name}`, expected: "running" } as const;
    if (state === "stopped" && isSingletonWorker(machine, name))
      return [createRedeployFinding("config", { ...finding, found: "elected here, but stopped" })];
    if (state !== "crashing") return [];
    const hint = `ha-cluster logs --server ${machine.id} --since 10m`;
    return [{ ...finding, severity: "drift", found: "in a crash loop: its last three runs failed", hint }];
  });
}

/** Reports singleton workers that run on no server or on several. Call it only if no server is down. */
export function checkSingletonWorkers(inspections: readonly InspectedServer[]): Finding[] {
  return listWorkerStatuses(inspections)
    .filter(({ singleton, servers }) => singleton && servers.length !== 1)
    .map(({ group, name, servers }) => ({
      check: "workers",
      where: group,
      what: `worker ${name}`,
      severity: "drift",
      expected: "runs on one server",
      found: `runs on ${servers.join(", ") || "no server"}`,
      hint: `an election can take a minute. If this persists, run: ha-cluster logs --group ${group} --since 10m`,
    }));
}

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
      hint: `allow TCP connections from ${machine.name} to these ports. See docs/existing-hosts.md`,
    },
  ];
}
