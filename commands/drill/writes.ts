import { join } from "node:path";
import { readScripts, onDemandScriptPath } from "../../core/push/readNodeFiles.ts";
import {
  parseServerStatuses,
  SHOW_BACKENDS_COMMAND,
  buildShowDatabaseWriterCommand,
} from "../../clients/ssh/balancers/haproxyStats.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { Daemon } from "../../core/tiers/daemon.ts";
import { databaseBackendOf, getDatabaseEngine } from "../../core/tiers/database/engines.ts";
import type { FailoverGuarantee } from "../../core/tiers/failover.ts";
import { getStoreBackendName, getStoreDefinition } from "../../core/tiers/store/stores.ts";
import { DRBD_RESOURCE, STORAGE_PORTS } from "../../core/tiers/storage/storage.ts";
import type { WriterServer } from "./faults/fault.ts";
import type { Fleet } from "../../clients/ssh/fleet.ts";

/** The database, data store or storage that receives test writes while a drill disrupts its primary server. */
export interface DataServiceUnderTest {
  /** The name passed to `ha-cluster drill --of`: `database`, `storage`, or the name of a data store. */
  name: string;
  /** The host names of the servers that run the database or data store. */
  servers: string[];
  /** The name of the HAProxy backend that routes writes to the database or data store. The storage has none. */
  backend?: string;
  /** For the storage: the application server that sends the test writes. */
  client?: string;
  address: string;
  port: number;
  daemons: Daemon[];
  /** The path of the shell script that performs test writes for this database engine or data store. */
  script: string;
  guarantee: FailoverGuarantee;
}

const DEFAULT_WRITE_INTERVAL_MS = 200;

/** Returns the interval between test writes. Each write starts a new client process. */
export function getWriteIntervalMs(guarantee: FailoverGuarantee): number {
  return guarantee.writeIntervalMs ?? DEFAULT_WRITE_INTERVAL_MS;
}

/** Finds the database or data store to drill. Throws if the stack lacks it, or if disrupting its primary is unsafe. */
export function findDataServiceUnderTest(plan: Plan, name: string): DataServiceUnderTest {
  const all = [...listDrillableDatabases(plan), ...listDrillableStores(plan), ...listDrillableStorage(plan)];
  const found = all.find((each) => each.name === name);
  if (!found) {
    const alternatives = all.map((each) => `--of ${each.name}`).join(" or ");
    throw new Error(
      `This stack has no ${name} writer to drill. ${alternatives === "" ? "Choose another --fault." : `Use ${alternatives}.`}`,
    );
  }
  if (name === "storage" && found.client === undefined)
    throw new Error(
      "No fault was injected: no application server mounts the storage. Add a folder to appServers.<name>.shared, and run pulumi up.",
    );
  if (found.servers.length < 3 && !plan.witness)
    throw new Error(
      `No fault was injected: ${name} has only two servers, and one alone has no quorum to take over. Choose another --fault.`,
    );
  if (found.guarantee.watchdogSettingName !== undefined)
    throw new Error(
      `No fault was injected: with ${found.guarantee.watchdogSettingName}, a writer fault may reset the server, which a drill cannot revert. Choose another --fault.`,
    );
  return found;
}

/** Whether the server belongs to a store that may lose acknowledged writes in a failover. */
export function mayLoseWrites({ stores }: Plan, server: string): boolean {
  return stores.some(
    ({ hostname, store, settings }) =>
      hostname === server && !getStoreDefinition(store).failover?.(settings).keepsAcknowledgedWrites,
  );
}

function listDrillableDatabases({ database }: Plan): DataServiceUnderTest[] {
  if (!database) return [];
  const { daemons, getFailoverGuarantee: failover } = getDatabaseEngine(database);
  return [
    {
      name: "database",
      servers: database.nodes.map(({ hostname }) => hostname),
      backend: databaseBackendOf(database),
      address: database.address,
      port: database.port,
      daemons,
      script: onDemandScriptPath(database.engine, "writes.sh"),
      guarantee: failover(database.settings),
    },
  ];
}

function listDrillableStores({ stores, internal }: Plan): DataServiceUnderTest[] {
  return [...new Map(stores.map(({ store, settings }) => [store, settings]))].flatMap(([name, settings]) => {
    const store = getStoreDefinition(name);
    if (!store.failover) return [];
    return {
      name,
      servers: stores.filter((each) => each.store === name).map(({ hostname }) => hostname),
      backend: getStoreBackendName(name),
      address: internal.vip,
      port: store.port,
      daemons: store.daemons,
      script: onDemandScriptPath(name, "writes.sh"),
      guarantee: store.failover(settings),
    };
  });
}

function listDrillableStorage({ storage, appServers }: Plan): DataServiceUnderTest[] {
  if (!storage) return [];
  return [
    {
      name: "storage",
      servers: storage.servers.map(({ hostname }) => hostname),
      client: appServers.find(({ shared = [] }) => shared.length > 0)?.hostname,
      address: storage.vip,
      port: STORAGE_PORTS.nfs,
      daemons: [],
      script: join(import.meta.dirname, "../../core/tiers/storage/on-demand/writes.sh"),
      guarantee: { seconds: 90, keepsAcknowledgedWrites: true, writeIntervalMs: 1000 },
    },
  ];
}

async function findStoragePrimary(fleet: Pick<Fleet, "runOrThrow">, servers: readonly string[]): Promise<WriterServer> {
  const command = `drbdadm role ${DRBD_RESOURCE.name} 2>/dev/null || :`;
  const roles = await Promise.all(servers.map((name) => fleet.runOrThrow(name, command)));
  const machine = servers.find((_, index) => roles[index]!.trim() === "Primary/Secondary");
  if (machine === undefined)
    throw new Error(
      "No fault was injected: the storage has no primary with a connected secondary. For the cause, run: ha-cluster verify",
    );
  // A drill never stops or kills the sbd daemon, because sbd must reset the failed storage server.
  return { machine, units: ["corosync.service", "pacemaker.service"] };
}

/**
 * Finds the database or data store server to which a load balancer currently routes writes, or the storage primary.
 *
 * @throws if there is no such server, or if a server that might have to take over is out of rotation
 */
export async function findWriterServer(
  fleet: Pick<Fleet, "runOrThrow">,
  balancer: string,
  tier: DataServiceUnderTest,
): Promise<WriterServer> {
  if (tier.backend === undefined) return findStoragePrimary(fleet, tier.servers);
  const servers = parseServerStatuses(await fleet.runOrThrow(balancer, SHOW_BACKENDS_COMMAND))
    .filter(({ backend }) => backend === tier.backend)
    .map(({ server, status }) => ({ machine: server, status }));
  const outOfRotation = servers.find(({ status }) => /^(DRAIN|MAINT)/.test(status));
  if (outOfRotation)
    throw new Error(
      `No fault was injected: ${outOfRotation.machine} is out of rotation. To put it back, run: ha-cluster server ready ${outOfRotation.machine}`,
    );
  const up = servers.filter(({ status }) => status.startsWith("UP")).map(({ machine }) => machine);
  const recorded = (await fleet.runOrThrow(balancer, buildShowDatabaseWriterCommand(tier.backend))).trim();
  const machine = up.includes(recorded) ? recorded : up[0];
  if (machine === undefined)
    throw new Error(
      `No fault was injected: ${balancer} reports no writer for ${tier.name}. For the cause, run: ha-cluster verify`,
    );
  // A daemon that requires a file may not be installed.
  const services = tier.daemons.filter(
    ({ unit, runMode, requiresFile }) => runMode === "always" && unit.endsWith(".service") && !requiresFile,
  );
  return { machine, units: services.map(({ unit }) => unit) };
}

/** Returns the script that sends test writes during a drill, with its interval, address and port arguments. */
export function buildTestWriteScript({ script, address, port, guarantee }: DataServiceUnderTest): {
  text: string;
  args: (string | number)[];
} {
  const text = readScripts([script, join(import.meta.dirname, "probes", "writes.sh")]).join("");
  return { text, args: [getWriteIntervalMs(guarantee) / 1000, address, port] };
}
