import { command } from "../../rotation/messages";
import type { Engine } from "../../../core/tiers/database/engine";
import { deployedEngine } from "../../../core/tiers/database/engines";
import { type Finding, pushable } from "../finding";
import type { DeployedMachine } from "../../../clients/pulumi/deployed";
import type { MachineFacts } from "../gather/facts";
import { checkUnreplicatedTables } from "./unreplicatedTables";
import type { Look } from "./vrrp";
import { hasOneUp } from "../../../core/tiers/store/stores";

/**
 * Every load balancer's haproxy finds every server behind it healthy.
 *
 * @param broken names of servers that can't be, for a reason that is told
 */
export function checkBackends(machine: DeployedMachine, facts: MachineFacts, broken: ReadonlySet<string>): Finding[] {
  const drained = new Set(facts.drained.map(({ server }) => server));
  return facts.backends
    .filter(({ server, status }) => server !== "BACKEND" && !/^UP\b/.test(status) && !broken.has(server))
    .filter(({ backend, server }) => !drained.has(server) && !hasOneUp(backend))
    .map(({ backend, server, status }) => ({
      check: "backends",
      where: machine.name,
      what: `${backend}/${server}`,
      severity: "drift",
      expected: "UP",
      found: status,
      mend: /^(DRAIN(?! 0%)|MAINT)/.test(status)
        ? `somebody told haproxy so: ${command("ready", server)}`
        : `look at ${server}: systemctl --failed; its own findings, if any, are mended first`,
    }));
}

/** Each server of a store, and a witness, does its part, and each load balancer finds one writer where a store has one. */
export function checkStores(
  { name: where, role }: DeployedMachine,
  { store, storeWarnings, backends }: MachineFacts,
): Finding[] {
  const about = { check: role === "witness" ? "databases" : "stores", where } as const;
  const writers = writersIn(backends).flatMap(({ what, up }): Finding[] => {
    if (up.length === 1) return [];
    const found = up.join(" and ") || "none";
    const mend = "its servers' own findings, if any, are mended first; do they reach each other?";
    return [{ ...about, check: "backends", what, severity: "drift", expected: "one server UP", found, mend }];
  });
  return [
    ...store.map((found) => pushable("config", { ...about, what: "its part", expected: "done", found })),
    ...storeWarnings.map((line): Finding => {
      const [found = "", mend = ""] = line.split(" => ");
      return { ...about, what: "its outlook", severity: "warning", expected: "to go on serving", found, mend };
    }),
    ...writers,
  ];
}

/** Of each backend whose servers elect their writer, those that have told haproxy that they are it. */
function writersIn(backends: MachineFacts["backends"]): { what: string; up: string[] }[] {
  const up = backends.filter(({ server, status }) => server !== "BACKEND" && /^UP\b/.test(status));
  return [...new Set(backends.map(({ backend }) => backend))]
    .filter(hasOneUp)
    .map((what) => ({ what, up: up.filter(({ backend }) => backend === what).map(({ server }) => server) }));
}

/** Load balancers that find one writer find the same: where datacenters are apart, each may see one that believes to be it. */
export function checkWriters(balancers: readonly Look[]): Finding[] {
  const seen = balancers.flatMap(({ machine, facts }) =>
    writersIn(facts.backends).flatMap(({ what, up }) =>
      up.length === 1 ? { by: machine.name, what, writer: up[0]! } : [],
    ),
  );
  return seen.flatMap(({ by, what, writer }): Finding[] => {
    const first = seen.find((each) => each.what === what)!;
    if (first.writer === writer) return [];
    const expected = `${first.writer} UP, as on ${first.by}`;
    const mend =
      "verify again, as a failover may have been under way. If it stays, two take writes: do they reach each other?";
    return [{ check: "backends", where: by, what, severity: "drift", expected, found: writer, mend }];
  });
}

/** Of a database on a machine that is there. */
export const SILENT = "does not answer";

/**
 * Each database is synced, and all of them are one cluster.
 *
 * @param absent how many others are not synced, for a reason that is told of each
 */
export function checkDatabases(looks: readonly Look[], absent: number): Finding[] {
  const nodes = looks.flatMap(({ machine, facts }) => {
    const deployed = deployedEngine(machine.files);
    return deployed ? checkNode(machine.name, deployed, facts.database, absent) : [];
  });
  return [...nodes, ...checkUnreplicatedTables(looks)];
}

function checkNode(
  where: string,
  { engine: { title, read, ports }, facts }: { engine: Engine; facts: { text: string } },
  said: ReadonlyMap<string, string>,
  absent: number,
): Finding[] {
  const about = { check: "databases", where } as const;
  const state = read(said);
  const lacks = state?.lacks ?? [{ what: title, expected: "answers", found: `${title} ${SILENT}` }];
  if (!state || lacks.length > 0) return lacks.map((each) => pushable("config", { ...about, ...each }));
  const all = (/^NODES="(.*)"$/m.exec(facts.text)?.[1] ?? "").split(" ").length;
  const own = state.astray.map((each) => pushable("config", { ...about, ...each }));
  if (state.outlook) own.push({ ...about, severity: "warning", ...state.outlook });
  if (state.size === all || (state.size < all && state.size >= all - absent)) return own;
  const between = [...new Set(ports.nodes.map(({ port }) => port))].sort((a, b) => a - b);
  // It does its part: a push of it would change nothing.
  return [
    ...own,
    {
      ...about,
      what: "nodes in the cluster",
      severity: "drift",
      expected: String(all),
      found: String(state.size),
      mend: `mend the databases that are missing from it; do they reach each other (ports ${between.join(", ")})?`,
    },
  ];
}
