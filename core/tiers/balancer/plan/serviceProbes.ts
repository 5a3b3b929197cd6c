import { type Bind, findRoutingRule, type Frontend, type HaproxyPlan, type RoutingRule } from "./haproxy.ts";
import { certificateCoversHost } from "./httpsRedirect.ts";
import type { Plan } from "../../../plan/plan.ts";
import { buildMatchingRequest } from "./routing.ts";

/** A port on a VIP that monitoring connects to, with a request for each HTTP service behind it. */
export interface ServiceProbe extends Pick<Bind, "address" | "port"> {
  requests: ProbeRequest[];
}

export interface ProbeRequest {
  service: string;
  scheme: "http" | "https";
  /** The Host header and the TLS server name. Without it, the request names the address. */
  host?: string;
  path: string;
}

export function planServiceProbes({ vips }: Pick<Plan, "vips">, haproxy: HaproxyPlan): ServiceProbe[] {
  const addresses = vips.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6]);
  return haproxy.frontends.flatMap((frontend) =>
    frontend.binds
      .filter(({ address }) => addresses.includes(address))
      .map((bind) => {
        const requests = frontend.rules.flatMap((rule) => planRequest(haproxy, frontend, bind, rule) ?? []);
        return {
          address: bind.address,
          port: bind.port,
          requests: requests.filter(
            ({ service }, index) => requests.findIndex((other) => other.service === service) === index,
          ),
        };
      }),
  );
}

/** Prefers the host name of the service's health check, which the application is known to accept. */
function planRequest(
  { backends }: HaproxyPlan,
  frontend: Frontend,
  bind: Bind,
  rule: RoutingRule,
): ProbeRequest | undefined {
  const { service, action, match = {} } = rule;
  const backend = backends.find(({ name }) => "backend" in action && name === action.backend);
  if (!frontend.scheme || !backend || backend.options?.maintenance) return undefined;
  const { host: matchingHost, path } = buildMatchingRequest(match);
  const host = [...(backend.check.kind === "http" ? [backend.check.host] : []), matchingHost].find(
    (name) => findRoutingRule(frontend, bind, name, path) === rule,
  );
  if (host === undefined || certificateCoversHost(rule.defaultRedirect?.names ?? [], host)) return undefined;
  return { service, scheme: frontend.scheme, ...(host && { host }), path };
}
