import type { Problem } from "../../../../../core/config/problems.ts";
import type { Service, Spec } from "../../../../../core/config/spec.ts";
import type { DatabaseCluster } from "../../../../../core/tiers/database/cluster.ts";
import { databaseBackendOf, getDatabaseEngine, READERS_BACKEND } from "../../../../../core/tiers/database/engines.ts";
import { planUnmanagedBackends } from "../../../../../core/hosts/plan/existing.ts";
import type { Backend } from "../../../../../core/tiers/balancer/plan/haproxy.ts";
import type { Plan } from "../../../../../core/plan/plan.ts";
import type { BackendServer } from "../../../../../core/plan/servers.ts";
import {
  internalPlanError,
  groupBy,
  checkEachLoadBalancer,
  findDuplicates,
} from "../../../../../core/plan/lint/report.ts";
import { getStoreBackendName, getStoreDefinition } from "../../../../../core/tiers/store/stores.ts";

const FILE = "core/tiers/balancer/plan/planHaproxy.ts";

type Target = Pick<Backend["servers"][number], "address" | "port">;

/** Checks that each backend has exactly the planned servers, addresses and ports, and the right health check. */
export function* checkBackends(spec: Spec, planned: Plan): Iterable<Problem> {
  const cluster = planned.database;
  if (cluster) {
    yield* checkDatabase(spec, planned, cluster);
    yield* checkWriter(planned, cluster);
  }
  const apps = [...planUnmanagedBackends(spec), ...planned.appServers];
  const groups = groupBy(apps, (app) => app.group);
  const port = cluster && getDatabaseEngine(cluster).ports.clients.port;
  const databases = planned.databases.map((node) => ({ name: node.hostname, address: node.internal, port: port! }));
  yield* checkEachLoadBalancer(planned, function* ({ haproxy }) {
    const unmatched = new Map(haproxy.backends.map((backend) => [backend.name, backend]));
    const takeBackend = (name: string): Backend | undefined => {
      const backend = unmatched.get(name);
      unmatched.delete(name);
      return backend;
    };
    for (const service of spec.services) {
      yield* checkService(service, takeBackend(service.name), groups.get(service.servers) ?? []);
    }
    const database = cluster && takeBackend(databaseBackendOf(cluster));
    if (database) {
      yield* checkServers("database", database, databases);
      if (database.mode !== "tcp") yield internalPlanError("database", `its backend has mode ${database.mode}`, FILE);
      yield* checkStatus(database, cluster.statusPort);
    } else if (cluster) {
      yield internalPlanError("database", "haproxy has no backend for the database", FILE);
    }
    if (spec.database.readPort !== undefined)
      yield* checkServers("database.readPort", takeBackend(READERS_BACKEND) ?? { servers: [] }, databases);
    for (const { name } of spec.stores) {
      const nodes = planned.stores.filter(({ store }) => store === name);
      const wanted = nodes.map((node) => ({
        name: node.hostname,
        address: node.internal,
        port: getStoreDefinition(name).port,
      }));
      yield* checkServers(`stores.${name}`, takeBackend(getStoreBackendName(name)) ?? { servers: [] }, wanted);
    }
    for (const name of unmatched.keys()) {
      yield internalPlanError("(haproxy)", `the backend ${name} belongs to no service`, FILE);
    }
    for (const name of findDuplicates(haproxy.backends.map((backend) => backend.name))) {
      yield internalPlanError("(haproxy)", `there are two backends ${name}`, FILE);
    }
  });
}

function* checkService(service: Service, backend: Backend | undefined, apps: BackendServer[]): Iterable<Problem> {
  const path = `services.${service.name}`;
  if (!backend) {
    yield internalPlanError(path, "haproxy has no backend for it", FILE);
    return;
  }
  if (backend.mode !== service.kind) {
    yield internalPlanError(path, `its backend has mode ${backend.mode}, but the service uses ${service.kind}`, FILE);
  }
  const targets = apps.map((app) => ({ name: app.hostname, address: app.internal, port: app.port }));
  yield* checkServers(`${path}.servers`, backend, targets);
  for (const { name } of backend.servers.filter((server) => server.backup)) {
    yield internalPlanError(`${path}.servers`, `${name} is only a backup, so it idles while the others work`, FILE);
  }
  const actual = backend.check.kind === "http" ? backend.check.path : backend.check.kind;
  const expected = service.kind === "http" ? (service.healthCheck.path ?? "/healthz") : "tcp";
  if (actual !== expected) {
    yield internalPlanError(`${path}.healthCheck`, `its backend checks ${actual} rather than ${expected}`, FILE);
  }
}

function* checkServers(
  path: string,
  { servers }: Pick<Backend, "servers">,
  wanted: (Target & { name: string })[],
): Iterable<Problem> {
  const unmatched = new Map(wanted.map((target) => [target.name, target]));
  for (const { name, address, port } of servers) {
    const target = unmatched.get(name);
    unmatched.delete(name);
    if (!target) {
      yield internalPlanError(path, `haproxy has the server ${name}, which is unexpected or listed twice`, FILE);
    } else if (target.address !== address || target.port !== port) {
      const cause = `haproxy looks for ${name} at ${address}:${port}, but it is at ${target.address}:${target.port}`;
      yield internalPlanError(path, cause, FILE);
    }
  }
  if (unmatched.size > 0)
    yield internalPlanError(path, `haproxy lacks the servers ${[...unmatched.keys()].join(", ")}`, FILE);
}

function* checkStatus({ check }: Backend, statusPort: number): Iterable<Problem> {
  if (check.kind === "status" && check.port === statusPort) return;
  const actual = check.kind === "status" ? `on port ${check.port}` : `by ${check.kind}`;
  yield internalPlanError(
    "database",
    `haproxy checks it ${actual}, but the status service answers on port ${statusPort}`,
    FILE,
  );
}

/** All load balancers must choose the same writer, because writes on two nodes can conflict at commit. */
function* checkWriter({ loadBalancers }: Plan, cluster: DatabaseCluster): Iterable<Problem> {
  const writers = groupBy(loadBalancers, ({ haproxy }) => {
    const database = haproxy.backends.find((backend) => backend.name === databaseBackendOf(cluster));
    return database?.servers
      .filter((server) => !server.backup)
      .map((server) => server.name)
      .join(" and ");
  });
  writers.delete(undefined);
  const descriptions = [...writers].map(
    ([names, on]) => `${names || "nobody"} on ${on.map(({ id }) => id).join(", ")}`,
  );
  const hasSingleWriter =
    descriptions.length === 1 && ![...writers.keys()].some((names) => names === "" || names!.includes(" and "));
  if (writers.size === 0 || hasSingleWriter) return;
  yield internalPlanError(
    "database",
    `the load balancers do not agree on one writer: ${descriptions.join("; ")}`,
    FILE,
  );
}

/** Checks the database addresses that the nodes and the application are configured with, and the bootstrap node. */
function* checkDatabase(spec: Spec, { databases }: Plan, database: DatabaseCluster): Iterable<Problem> {
  const file = "core/tiers/database/cluster.ts";
  if (database.address !== spec.internal.vip || database.port !== spec.database.port) {
    const [actual, expected] = [database, { address: spec.internal.vip, port: spec.database.port }].map(
      ({ address, port }) => `${address}:${port}`,
    );
    yield internalPlanError("database", `applications look for it at ${actual}, but it is at ${expected}`, file);
  }
  const formatMembers = (nodes: { id: string; address: string }[]): string =>
    nodes
      .map(({ id, address }) => `${id} ${address}`)
      .sort()
      .join(", ");
  const [actual, expected] = [
    formatMembers(database.nodes),
    formatMembers(databases.map(({ id, internal }) => ({ id, address: internal }))),
  ];
  if (actual !== expected)
    yield internalPlanError("database", `the member list is ${actual}, but the nodes are ${expected}`, file);
  const bootstrapNodes = databases.filter((node) => node.isBootstrapNode).map((node) => node.id);
  if (bootstrapNodes.length === 1) return;
  const cause = `exactly one node must bootstrap the cluster, but the plan selects ${bootstrapNodes.join(", ") || "no node"}`;
  yield internalPlanError("database", cause, "core/plan/plan.ts");
}
