import { join } from "node:path";
import { allToRun, visitor } from "../../node/files";
import { serversIn, SHOW_BACKENDS, showStickyWriter } from "../backends";
import type { Plan } from "../../plan/plan";
import type { Daemon } from "../../tiers/daemon";
import { databaseBackendOf, engineOf } from "../../tiers/database/engines";
import type { Failover } from "../../tiers/failover";
import { backendOf, storeOf } from "../../tiers/store/stores";
import type { Writer } from "../faults/fault";
import type { Fleet } from "../fleet";

/** The database or a store, as a drill writes to it and makes its writer fail. */
export interface DrilledTier {
  /** `database`, or a store's name. */
  name: string;
  /** Host names. */
  servers: string[];
  /** In haproxy. */
  backend: string;
  address: string;
  port: number;
  daemons: Daemon[];
  /** Path of its part of the probe. */
  script: string;
  promised: Failover;
}

/** Milliseconds between two writes, each of which starts a client. */
export const WRITES_EVERY = 200;

/** @throws where the stack has no such tier, or the loss of its writer would be an outage and no drill */
export function drilledTier(plan: Plan, name: string): DrilledTier {
  const all = [...ofDatabase(plan), ...ofStores(plan)];
  const found = all.find((each) => each.name === name);
  if (!found) {
    const others = all.map((each) => `--of ${each.name}`).join(" or ");
    throw new Error(
      `no writer of ${name} can be drilled in this stack: ${others === "" ? "choose another --fault" : `write ${others}`}`,
    );
  }
  if (found.servers.length < 3 && !plan.witness)
    throw new Error(
      `nothing was done: of two servers of ${name} one alone is no majority, so nobody would take over. Choose another --fault`,
    );
  if (found.promised.resetBy !== undefined)
    throw new Error(
      `nothing was done: with ${found.promised.resetBy} a fault of the writer may reset its machine, which no drill can take back. Choose another --fault`,
    );
  return found;
}

/** Whether this is a server of a store that does not promise to keep all that it has acknowledged. */
export function mayLoseWrites({ stores }: Plan, server: string): boolean {
  return stores.some(
    ({ hostname, store, settings }) => hostname === server && !storeOf(store).failover?.(settings).keepsAll,
  );
}

function ofDatabase({ database }: Plan): DrilledTier[] {
  if (!database) return [];
  const { daemons, failover } = engineOf(database);
  return [
    {
      name: "database",
      servers: database.nodes.map(({ hostname }) => hostname),
      backend: databaseBackendOf(database),
      address: database.address,
      port: database.port,
      daemons,
      script: visitor(database.engine, "writes.sh"),
      promised: failover(database.settings),
    },
  ];
}

function ofStores({ stores, internal }: Plan): DrilledTier[] {
  return [...new Map(stores.map(({ store, settings }) => [store, settings]))].flatMap(([name, settings]) => {
    const store = storeOf(name);
    if (!store.failover) return [];
    return {
      name,
      servers: stores.filter((each) => each.store === name).map(({ hostname }) => hostname),
      backend: backendOf(name),
      address: internal.vip,
      port: store.port,
      daemons: store.daemons,
      script: visitor(name, "writes.sh"),
      promised: store.failover(settings),
    };
  });
}

/**
 * Whom this load balancer sends the tier's clients to.
 *
 * @throws where that is nobody, or nobody else would get them
 */
export async function writerOf(fleet: Pick<Fleet, "must">, balancer: string, tier: DrilledTier): Promise<Writer> {
  const servers = serversIn(await fleet.must(balancer, SHOW_BACKENDS))
    .filter(({ backend }) => backend === tier.backend)
    .map(({ server, status }) => ({ machine: server, status }));
  const out = servers.find(({ status }) => /^(DRAIN|MAINT)/.test(status));
  if (out)
    throw new Error(`nothing was done: ${out.machine} is out of rotation; npm run server -- ready ${out.machine}`);
  const up = servers.filter(({ status }) => status.startsWith("UP")).map(({ machine }) => machine);
  const recorded = (await fleet.must(balancer, showStickyWriter(tier.backend))).trim();
  const machine = up.includes(recorded) ? recorded : up[0];
  if (machine === undefined)
    throw new Error(`nothing was done: ${balancer} knows no writer of ${tier.name}; npm run verify says why`);
  const services = tier.daemons.filter(({ unit, runs }) => runs === "always" && unit.endsWith(".service"));
  return { machine, units: services.map(({ unit }) => unit) };
}

/** The text that one of its servers runs, and its words after OUTPUT and SECONDS; see probes/writes.sh. */
export function writesProbe({ script, address, port }: DrilledTier): { text: string; args: (string | number)[] } {
  const text = allToRun([script, join(__dirname, "probes", "writes.sh")]).join("");
  return { text, args: [WRITES_EVERY / 1000, address, port] };
}
