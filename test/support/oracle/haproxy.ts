import assert from "node:assert/strict";
import type { Spec } from "../../../core/config/spec.ts";
import { planUnmanagedBackends } from "../../../core/hosts/plan/existing.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import {
  certificatePath,
  findRoutingRule,
  type Frontend,
  type HaproxyPlan,
  METRICS_PORT,
  type RoutingRule,
} from "../../../core/tiers/balancer/plan/haproxy.ts";
import { buildMatchingRequest, listRequestMatches } from "../../../core/tiers/balancer/plan/routing.ts";
import { databaseBackendOf, getDatabaseEngine, READERS_BACKEND } from "../../../core/tiers/database/engines.ts";
import { getStoreBackendName, getStoreDefinition } from "../../../core/tiers/store/stores.ts";
import { assertSameItems } from "./assertSameItems.ts";

/** An address and port on which HAProxy must listen, and what it must do with the requests for `hosts` and `paths`. */
interface ExpectedListener {
  address: string;
  port: number;
  protocol: Frontend["mode"] | "https";
  action: RoutingRule["action"];
  certificate?: string;
  hosts?: string[];
  paths?: string[];
}

/** Asserts that HAProxy listens for each service and nothing else, and passes its requests to the right servers. */
export function assertHaproxy(spec: Spec, plan: Plan): void {
  const { from } = spec.monitoring;
  for (const { haproxy, internal, external } of plan.loadBalancers) {
    assertListeners(haproxy, [...listServiceListeners(spec), ...listInternalListeners(spec, plan)]);
    assertBackends(spec, plan, haproxy);
    // The metrics have no authentication.
    const { metrics } = haproxy;
    const exposed = Object.values(external).filter((own) =>
      from.some((each) => each.includes(":") === own.includes(":")),
    );
    assert.deepEqual(metrics, { ...metrics, address: internal, port: METRICS_PORT, external: exposed, from });
  }
  for (const { https } of spec.services.filter((each) => each.kind === "http")) {
    const [planned, configured] = [plan, spec].map(({ certificates }) =>
      certificates.find(({ name }) => name === https?.certificate),
    );
    assert.equal(planned?.certificate, configured?.certificate, "a certificate is not deployed");
  }
}

function listServiceListeners({ services, vips }: Spec): ExpectedListener[] {
  return services.flatMap((service) =>
    vips
      .filter(({ name }) => service.vips.includes(name))
      .flatMap(({ ipv4, ipv6 }) => [ipv4 ?? [], ipv6 ?? []].flat())
      .flatMap((address): ExpectedListener[] => {
        const action = { backend: service.name };
        if (service.kind === "tcp")
          return [{ address, port: service.port, protocol: "tcp", action, hosts: service.sni }];
        const { http, https, redirect, hosts, paths } = service;
        const plain = { address, hosts, paths, action: redirect ? { redirectToHttps: https!.port } : action };
        return [
          ...(http ? [{ ...plain, port: http, protocol: "http" as const }] : []),
          ...(https ? [{ ...plain, ...https, protocol: "https" as const, action }] : []),
        ];
      }),
  );
}

function listInternalListeners({ internal, database, stores }: Spec, plan: Plan): ExpectedListener[] {
  const listen = (port: number, backend: string, protocol: Frontend["mode"] = "tcp"): ExpectedListener => ({
    address: internal.vip,
    port,
    protocol,
    action: { backend },
  });
  return [
    ...(plan.database ? [listen(database.port, databaseBackendOf(database))] : []),
    ...(database.readPort ? [listen(database.readPort, READERS_BACKEND)] : []),
    ...stores.map(({ name }) => {
      const { port, loginFilter } = getStoreDefinition(name);
      return listen(port, getStoreBackendName(name), loginFilter?.mode);
    }),
  ];
}

function assertListeners({ frontends }: HaproxyPlan, expected: ExpectedListener[]): void {
  const endpoint = ({ address, port }: { address: string; port: number }): string => `${address} port ${port}`;
  const bound = frontends.flatMap((frontend) => frontend.binds.map((bind) => ({ frontend, bind })));
  // HAProxy accepts a duplicate bind, and the kernel then spreads the connections over both sockets.
  assertSameItems(
    bound.map(({ bind }) => endpoint(bind)),
    new Set(expected.map(endpoint)),
    "HAProxy's binds",
  );
  for (const { protocol, certificate, action, hosts = [], paths = [], ...listener } of expected) {
    const where = endpoint(listener);
    const { frontend, bind } = bound.find((each) => endpoint(each.bind) === where)!;
    assert.equal(frontend.scheme ?? frontend.mode, protocol, `${where} has the wrong protocol`);
    const certificates = [bind.certificate, ...(bind.otherCertificates ?? [])];
    assert.ok(certificates.includes(certificate && certificatePath(certificate)), `${where} has the wrong certificate`);
    for (const { host, path } of listRequestMatches({ hosts, paths }).map(buildMatchingRequest))
      assert.deepEqual(
        findRoutingRule(frontend, bind, host, path)?.action,
        action,
        `${where} misroutes ${host}${path}`,
      );
  }
}

function assertBackends(spec: Spec, plan: Plan, { backends }: HaproxyPlan): void {
  const unchecked = new Set(backends);
  const take = (name: string, servers: { hostname: string; internal: string; port?: number }[], port?: number) => {
    const backend = backends.find((each) => each.name === name);
    assert.ok(backend, `the backend ${name} is missing`);
    unchecked.delete(backend);
    assertSameItems(
      backend.servers.map((each) => `${each.name} at ${each.address}:${each.port}`),
      servers.map((each) => `${each.hostname} at ${each.internal}:${port ?? each.port!}`),
      `the servers of ${name}`,
    );
    return backend;
  };
  const apps = [...planUnmanagedBackends(spec), ...plan.appServers];
  for (const service of spec.services) {
    const { mode, check, servers } = take(
      service.name,
      apps.filter(({ group }) => group === service.servers),
    );
    assert.equal(mode, service.kind);
    if (!service.options?.backupServers) assert.ok(!servers.some(({ backup }) => backup), "a server idles as a backup");
    if (service.kind === "http" && !service.tcpCheck)
      assert.partialDeepStrictEqual(check, { kind: "http", path: service.healthCheck.path ?? "/healthz" });
  }
  if (plan.database) {
    const { port } = getDatabaseEngine(plan.database).ports.clients;
    const writers = take(databaseBackendOf(plan.database), plan.databases, port);
    assert.partialDeepStrictEqual(writers, { mode: "tcp", check: { kind: "status", port: plan.database.statusPort } });
    // Writes on two nodes can conflict at commit, so all load balancers must prefer the same node.
    const preferred = writers.servers.filter(({ backup }) => !backup).map(({ name }) => name);
    assertSameItems(preferred, [plan.database.nodes[0]!.hostname], "the preferred writer");
    if (spec.database.readPort) take(READERS_BACKEND, plan.databases, port);
  }
  for (const { name } of spec.stores) {
    const servers = plan.stores.filter(({ store }) => store === name);
    take(getStoreBackendName(name), servers, getStoreDefinition(name).port);
  }
  assert.deepEqual([...unchecked], [], "a backend belongs to no service");
}

export function assertDatabaseCluster(spec: Spec, { database, databases }: Plan): void {
  if (!database) return;
  assert.partialDeepStrictEqual(database, { address: spec.internal.vip, port: spec.database.port });
  assertSameItems(
    database.nodes.map(({ id, address }) => `${id} ${address}`),
    databases.map(({ id, internal }) => `${id} ${internal}`),
    "the database's members",
  );
  assert.equal(databases.filter((node) => node.isBootstrapNode).length, 1, "exactly one node must bootstrap");
}
