import { formatEndpoint } from "../../config/ip.ts";
import type { Problem } from "../../config/problems.ts";
import type { Service, Spec } from "../../config/spec.ts";
import {
  certificatePath,
  METRICS_PORT,
  findRoutingRule,
  type Bind,
  type Frontend,
  type HaproxyPlan,
  type RoutingRule,
} from "../../tiers/balancer/plan/haproxy.ts";
import type { Plan, PlannedLoadBalancer } from "../plan.ts";
import { buildMatchingRequest, type RequestMatch, listRequestMatches } from "../../tiers/balancer/plan/routing.ts";
import { internalPlanError, checkEachLoadBalancer, findDuplicates } from "./report.ts";
import { databaseBackendOf, READERS_BACKEND } from "../../tiers/database/engines.ts";
import { getStoreBackendName, getStoreDefinition } from "../../tiers/store/stores.ts";

/** A port that haproxy must listen on, and where its requests must go. */
interface ExpectedListener {
  stackKeyPath: string;
  port: number;
  /** The IPv4 and IPv6 addresses of all VIPs that haproxy must bind on this port. */
  addresses: string[];
  mode: Frontend["mode"];
  scheme?: Frontend["scheme"];
  certificate?: string;
  action: RoutingRule["action"];
  /** The requests on this port that belong to the service. */
  requestMatches: RequestMatch[];
}

const CHECKED_SOURCE_FILE = "core/tiers/balancer/plan/planHaproxy.ts";

/**
 * Checks that each service is bound on every address of its VIPs and routed to its backend, and that nothing else is
 * bound.
 */
export function* checkListeners(spec: Spec, planned: Plan): Iterable<Problem> {
  const addresses = new Map(spec.vips.map((vip) => [vip.name, [vip.ipv4, vip.ipv6].filter((ip) => ip !== undefined)]));
  const required: ExpectedListener[] = [
    ...spec.services.flatMap((service) =>
      expectedListeners(
        service,
        service.vips.flatMap((name) => addresses.get(name) ?? []),
      ),
    ),
    ...(planned.database
      ? [expectedInternalVipListener(spec, "database.port", spec.database.port, databaseBackendOf(spec.database))]
      : []),
    ...(spec.database.readPort === undefined
      ? []
      : [expectedInternalVipListener(spec, "database.readPort", spec.database.readPort, READERS_BACKEND)]),
    ...spec.stores.map(({ name }) => ({
      ...expectedInternalVipListener(spec, `stores.${name}`, getStoreDefinition(name).port, getStoreBackendName(name)),
      mode: getStoreDefinition(name).loginFilter?.mode ?? "tcp",
    })),
  ];
  yield* checkEachLoadBalancer(planned, function* (node) {
    yield* checkBinds(node.haproxy, required);
    yield* checkMetricsListener(spec, node);
  });
}

function expectedInternalVipListener(
  { internal }: Spec,
  path: string,
  port: number,
  backend: string,
): ExpectedListener {
  return {
    stackKeyPath: path,
    port,
    addresses: [internal.vip],
    mode: "tcp",
    action: { backend },
    requestMatches: [{}],
  };
}

function expectedListeners(service: Service, addresses: string[]): ExpectedListener[] {
  const path = `services.${service.name}`;
  const toServers = { backend: service.name };
  if (service.kind === "tcp") {
    return [
      {
        stackKeyPath: `${path}.tcp`,
        port: service.port,
        addresses,
        mode: "tcp",
        action: toServers,
        requestMatches: listRequestMatches({ hosts: service.sni ?? [], paths: [] }),
      },
    ];
  }
  const { http, https, redirect } = service;
  const matches = listRequestMatches(service);
  const listeners: ExpectedListener[] = [];
  if (http !== undefined) {
    const action = redirect && https ? { redirectToHttps: https.port } : toServers;
    listeners.push({
      stackKeyPath: `${path}.http`,
      port: http,
      addresses,
      mode: "http",
      scheme: "http",
      action,
      requestMatches: matches,
    });
  }
  if (https) {
    const certificate = certificatePath(https.certificate);
    const tlsSettings = {
      mode: "http",
      scheme: "https",
      certificate,
      action: toServers,
      requestMatches: matches,
    } as const;
    listeners.push({ stackKeyPath: `${path}.https`, port: https.port, addresses, ...tlsSettings });
  }
  return listeners;
}

function* checkBinds({ frontends }: HaproxyPlan, required: ExpectedListener[]): Iterable<Problem> {
  const bound = frontends.flatMap((frontend) => frontend.binds.map((bind) => ({ frontend, bind })));
  const binds = new Map(bound.map((each) => [formatEndpoint(each.bind), each]));
  const unclaimed = new Map(binds);
  for (const listener of required) {
    for (const address of listener.addresses) {
      const key = formatEndpoint({ address, port: listener.port });
      const found = binds.get(key);
      unclaimed.delete(key);
      if (found) yield* checkBind(found.frontend, found.bind, listener);
      else
        yield internalPlanError(
          listener.stackKeyPath,
          `haproxy has no bind for ${key}, so it refuses connections there`,
          CHECKED_SOURCE_FILE,
        );
    }
  }
  for (const [key, { frontend }] of unclaimed) {
    yield internalPlanError("(haproxy)", `${frontend.name} binds ${key}, which no service uses`, CHECKED_SOURCE_FILE);
  }
  // haproxy accepts a duplicate bind, and the kernel then distributes connections between the two sockets.
  for (const key of findDuplicates(bound.map(({ bind }) => formatEndpoint(bind)))) {
    yield internalPlanError("(haproxy)", `${key} is bound twice`, CHECKED_SOURCE_FILE);
  }
}

/**
 * Checks the mode, certificate and routing of one haproxy bind. The messages omit the address, so that the same mistake
 * on several VIPs is reported once.
 */
function* checkBind(frontend: Frontend, bind: Bind, listener: ExpectedListener): Iterable<Problem> {
  const { stackKeyPath: path, mode, scheme, certificate } = listener;
  if (frontend.mode !== mode || frontend.scheme !== scheme) {
    const [actual, expected] = [frontend, listener].map((each) => each.scheme ?? each.mode);
    yield internalPlanError(
      path,
      `is bound in the frontend ${frontend.name}, which uses ${actual} rather than ${expected}`,
      CHECKED_SOURCE_FILE,
    );
  }
  if (bind.certificate !== certificate && !bind.otherCertificates?.includes(certificate!)) {
    const cause = `is bound with the certificate ${bind.certificate ?? "(none)"} rather than ${certificate ?? "none"}`;
    yield internalPlanError(path, cause, CHECKED_SOURCE_FILE);
  }
  for (const { host, path: requestPath } of listener.requestMatches.map(buildMatchingRequest)) {
    const rule = findRoutingRule(frontend, bind, host, requestPath);
    const [actualTarget, expectedTarget] = [rule?.action, listener.action].map(describeRoutingAction);
    if (actualTarget !== expectedTarget)
      yield internalPlanError(
        path,
        `is routed to ${actualTarget} rather than to ${expectedTarget}`,
        CHECKED_SOURCE_FILE,
      );
  }
}

function describeRoutingAction(action: RoutingRule["action"] | undefined): string {
  if (!action) return "nothing";
  return "backend" in action ? `the backend ${action.backend}` : `a redirect to port ${action.redirectToHttps}`;
}

/**
 * Checks where haproxy's Prometheus exporter listens. The exporter has no authentication, so only the networks in
 * `monitoring.from` may reach it on external addresses.
 */
function* checkMetricsListener(
  { monitoring }: Spec,
  { haproxy, internal, external }: PlannedLoadBalancer,
): Iterable<Problem> {
  const { address, port, external: externalBinds, from } = haproxy.metrics;
  if (port !== METRICS_PORT) {
    yield internalPlanError(
      "(haproxy)",
      `the metrics are bound on port ${port}, but the firewall opens port ${METRICS_PORT}`,
      CHECKED_SOURCE_FILE,
    );
  }
  if (address !== internal) {
    const cause = `the metrics are bound on ${address}, not on the internal address ${internal}`;
    yield internalPlanError("(haproxy)", cause, CHECKED_SOURCE_FILE);
  }
  const required = Object.values(external).filter((own) =>
    monitoring.from.some((network) => network.includes(":") === own.includes(":")),
  );
  if (externalBinds.join(" ") !== required.join(" ")) {
    const cause = `the metrics are bound externally on ${externalBinds.join(", ") || "nothing"} rather than on ${required.join(", ") || "nothing"}`;
    yield internalPlanError("monitoring.from", cause, CHECKED_SOURCE_FILE);
  }
  if (from.join(" ") !== monitoring.from.join(" ")) {
    const cause = `haproxy serves its metrics to ${from.join(", ") || "nobody"} rather than to ${monitoring.from.join(", ") || "nobody"}`;
    yield internalPlanError("monitoring.from", cause, CHECKED_SOURCE_FILE);
  }
}
