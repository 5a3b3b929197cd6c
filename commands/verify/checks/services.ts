import { formatServerCommand } from "../../server/messages.ts";
import type { DatabaseEngine } from "../../../core/tiers/database/engine.ts";
import { detectDeployedDatabaseEngine } from "../../../core/tiers/database/engines.ts";
import { type Finding, createRedeployFinding } from "../finding.ts";
import type { DeployedMachine } from "../../../clients/pulumi/deployed.ts";
import { formatEjectionHint, isEjected } from "../../../clients/ssh/balancers/rotationState.ts";
import { OUTLIERS_FILE } from "../../../core/tiers/balancer/render/outliers.ts";
import type { MachineFacts } from "../gather/facts.ts";
import { checkUnreplicatedTables } from "./tables.ts";
import type { InspectedServer } from "./vrrp.ts";
import { isWriterBackend } from "../../../core/tiers/store/stores.ts";
import { filesOf } from "../../../core/state/ServerFiles.ts";

/**
 * Checks that HAProxy on this load balancer reports every backend server as UP.
 *
 * @param broken servers to skip because another finding explains why they are down
 */
export function checkBackends(machine: DeployedMachine, facts: MachineFacts, broken: ReadonlySet<string>): Finding[] {
  const drained = new Set(facts.drained.map(({ server }) => server));
  const watched = filesOf(machine)
    .readList(OUTLIERS_FILE)
    .map((line) => line.split(" ")[0]);
  return facts.backends
    .filter(({ server, status }) => server !== "BACKEND" && !/^(UP\b|no check)/.test(status) && !broken.has(server))
    .filter(({ backend, server }) => !drained.has(server) && !isWriterBackend(backend))
    .map(({ backend, server, status }) => ({
      check: "backends",
      where: machine.name,
      what: `${backend}/${server}`,
      severity: "drift",
      expected: "UP",
      found: status,
      hint:
        isEjected({ status }) && watched.includes(backend)
          ? `${server} is ejected: ${formatEjectionHint(machine.name)}`
          : /^(DRAIN(?! 0%)|MAINT)/.test(status)
            ? `the server was taken out of rotation manually in haproxy; to undo that, run ${formatServerCommand("ready", server)}`
            : `fix any findings for ${server} first, then check systemctl --failed on it`,
    }));
}

/**
 * Checks the health of a data store server or quorum witness. On a load balancer, checks that exactly one server is UP
 * in each HAProxy backend that routes to an elected primary.
 */
export function checkStoreAndWitnessHealth(
  { name: where, role }: DeployedMachine,
  { storeProblems, storeWarnings, backends }: MachineFacts,
): Finding[] {
  const base = { check: role === "witness" ? "databases" : role === "host" ? "daemons" : "stores", where } as const;
  const writers = listElectedWriters(backends).flatMap(({ what, up }): Finding[] => {
    if (up.length === 1) return [];
    const found = up.join(" and ") || "none";
    const hint = "fix any findings for the servers of this backend first, then check that they can reach each other";
    return [{ ...base, check: "backends", what, severity: "drift", expected: "one server UP", found, hint }];
  });
  return [
    ...storeProblems.map((found) =>
      createRedeployFinding("config", {
        ...base,
        what: `${role === "host" ? role : "store"} health`,
        expected: "healthy",
        found,
      }),
    ),
    ...storeWarnings.map((line): Finding => {
      const [found = "", hint = ""] = line.split(" => ");
      return { ...base, what: "store warning", severity: "warning", expected: "keeps serving", found, hint };
    }),
    ...writers,
  ];
}

/** Lists the servers that HAProxy sees as the writer, for each backend whose servers elect one. */
function listElectedWriters(backends: MachineFacts["backends"]): { what: string; up: string[] }[] {
  const up = backends.filter(({ server, status }) => server !== "BACKEND" && /^UP\b/.test(status));
  return [...new Set(backends.map(({ backend }) => backend))]
    .filter(isWriterBackend)
    .map((what) => ({ what, up: up.filter(({ backend }) => backend === what).map(({ server }) => server) }));
}

/** Checks that all load balancers route writes to the same primary. In a network partition, they may differ. */
export function checkBalancersAgreeOnWriter(balancers: readonly InspectedServer[]): Finding[] {
  const writers = balancers.flatMap(({ machine, facts }) =>
    listElectedWriters(facts.backends).flatMap(({ what, up }) =>
      up.length === 1 ? { by: machine.name, what, writer: up[0]! } : [],
    ),
  );
  return writers.flatMap(({ by, what, writer }): Finding[] => {
    const first = writers.find((each) => each.what === what)!;
    if (first.writer === writer) return [];
    const expected = `${first.writer} UP, as on ${first.by}`;
    const hint =
      "verify again, because a failover may have been in progress. If this persists, two servers accept writes: check that they can reach each other";
    return [{ check: "backends", where: by, what, severity: "drift", expected, found: writer, hint }];
  });
}

/** Fails while a database or witness waits for `ha-cluster patch` to apply a safe default that needs a restart. */
export function checkRequiredRestarts({ name: where }: DeployedMachine, { requiredRestarts }: MachineFacts): Finding[] {
  if (!requiredRestarts) return [];
  const found = `must restart to ${requiredRestarts.join(", and to ")}`;
  const hint = "ha-cluster patch, which restarts the databases one at a time";
  return [
    { check: "restart", where, what: "database", severity: "drift", expected: "no required restart", found, hint },
  ];
}

/** The suffix of the message that reports an unresponsive database on a reachable server. */
export const NOT_RESPONDING_SUFFIX = "does not answer";

/**
 * Checks that every database is synced and that all of them form one cluster.
 *
 * @param absent the number of nodes that are not synced and have a finding of their own
 */
export function checkDatabases(inspectedServers: readonly InspectedServer[], absent: number): Finding[] {
  const nodes = inspectedServers.flatMap(({ machine, facts }) => {
    const deployed = detectDeployedDatabaseEngine(machine.files);
    return deployed ? checkDatabaseNode(machine, deployed.engine, facts.database, absent) : [];
  });
  return [...nodes, ...checkUnreplicatedTables(inspectedServers)];
}

function checkDatabaseNode(
  machine: DeployedMachine,
  { title, parseStatus: read, ports }: DatabaseEngine,
  status: ReadonlyMap<string, string>,
  absent: number,
): Finding[] {
  const where = machine.name;
  const base = { check: "databases", where } as const;
  const state = read(status);
  const problems = state?.problems ?? [
    { what: title, expected: "responding", found: `${title} ${NOT_RESPONDING_SUFFIX}` },
  ];
  if (!state || problems.length > 0)
    return problems.map((each) => createRedeployFinding("config", { ...base, ...each }));
  const expectedSize = (filesOf(machine).findSetting("NODES") ?? "").split(" ").length;
  const findings = state.drift.map((each) => createRedeployFinding("config", { ...base, ...each }));
  if (state.warning) findings.push({ ...base, severity: "warning", ...state.warning });
  if (state.pendingRestart !== undefined)
    findings.push({
      ...base,
      severity: "warning",
      what: title,
      expected: "no pending restart",
      found: `a restart is pending: ${state.pendingRestart}`,
      hint: "ha-cluster patch, which restarts the databases one at a time",
    });
  if (
    state.dataNodeCount === expectedSize ||
    (state.dataNodeCount < expectedSize && state.dataNodeCount >= expectedSize - absent)
  )
    return findings;
  const clusterPorts = [...new Set(ports.nodes.map(({ port }) => port))].sort((a, b) => a - b);
  // Offer no automatic repair for the wrong cluster size: the database node that reports it is itself healthy.
  return [
    ...findings,
    {
      ...base,
      what: "nodes in the cluster",
      severity: "drift",
      expected: String(expectedSize),
      found: String(state.dataNodeCount),
      hint: `repair the databases that are missing from the cluster, and check that the nodes can reach each other (ports ${clusterPorts.join(", ")})`,
    },
  ];
}
