import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { toPublicAddress } from "../../core/plan/addresses.ts";
import { findAcmeDomains } from "../../core/tiers/balancer/plan/acme.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { firstCertificateHost, healthyStatusPattern } from "../../core/tiers/balancer/plan/health.ts";
import { type Bind, type Frontend, type HaproxyPlan, findRoutingRule } from "../../core/tiers/balancer/plan/haproxy.ts";
import { matchesRequest } from "../../core/tiers/balancer/plan/routing.ts";
import type { TrafficTarget } from "./traffic/traffic.ts";
import type { DrillVip } from "./record.ts";

/**
 * Lists every HTTP and HTTPS address of a cluster, with the path of its service's health check. A self-signed
 * certificate is trusted directly. Any other certificate must chain to a CA that Node.js trusts.
 *
 * @param folder the directory to which self-signed certificates are written
 */
export function listDrillTargets(plan: Plan, folder: string): TrafficTarget[] {
  const haproxy = plan.loadBalancers[0]!.haproxy;
  return haproxy.frontends.flatMap((frontend) =>
    frontend.scheme === undefined
      ? []
      : frontend.binds.map((bind) => buildDrillTarget(plan, haproxy, frontend, bind, folder)),
  );
}

function buildDrillTarget(
  plan: Plan,
  haproxy: HaproxyPlan,
  frontend: Frontend,
  bind: Bind,
  folder: string,
): TrafficTarget {
  const { address, port } = bind;
  const host = address.includes(":") ? `[${address}]` : toPublicAddress(plan, address);
  const defaultPort = frontend.scheme === "http" ? 80 : 443;
  // A request without a host name may match no service, in which case the load balancer itself responds with 404.
  const rule = findRoutingRule(frontend, bind, "", "/");
  const action = rule?.action;
  const backend = action && "backend" in action ? action.backend : undefined;
  const { check, options = {} } = haproxy.backends.find(({ name }) => name === backend) ?? {};
  // The drill has no password and may be redirected or refused. Such a response still shows that the VIP is served.
  const ownRules = options.hasBasicAuth ?? options.allow ?? options.rateLimit ?? options.redirects;
  const isGuarded = frontend.guards?.some(
    ({ match, services }) =>
      check?.kind === "http" && services.includes(rule!.service) && matchesRequest(match, check.host, check.path),
  );
  const acceptsRefusal = check && (check.kind !== "http" || (ownRules ?? rule?.defaultRedirect ?? isGuarded));
  const status = action === undefined ? 404 : "redirectToHttps" in action ? 301 : undefined;
  // Applications such as Django reject an address as the Host header, so send the health check's host name, unless
  // that name selects another service.
  const hostHeader = check?.kind === "http" ? check.host : undefined;
  const sendsHost = hostHeader !== undefined && findRoutingRule(frontend, bind, hostHeader, "/")?.action === action;
  return {
    url: `${frontend.scheme!}://${host}${port === defaultPort ? "" : `:${port}`}${check?.kind === "http" ? check.path : "/"}`,
    ...(sendsHost && { host: hostHeader }),
    ...(status !== undefined && { status }),
    ...(check?.kind === "http" && { statusPattern: healthyStatusPattern(check) }),
    ...(acceptsRefusal && { statusPattern: "^[234]" }),
    ...(bind.certificate === undefined ? {} : buildTlsOptions(plan, bind.certificate, folder)),
  };
}

function buildTlsOptions(plan: Plan, path: string, folder: string): Pick<TrafficTarget, "caFile" | "servername"> {
  const name = path.replace(/^.*\//, "").replace(/\.pem$/, "");
  const acmeDomains = findAcmeDomains(plan, name);
  if (acmeDomains) return { servername: acmeDomains[0]! };
  const pem = plan.certificates.find((each) => each.name === name)!.certificate;
  const certificate = new X509Certificate(pem);
  const servername = firstCertificateHost(pem);
  const caFile = join(folder, `${name}.pem`);
  const isSelfSigned = certificate.checkIssued(certificate);
  if (isSelfSigned) writeFileSync(caFile, pem);
  return { ...(servername === undefined ? {} : { servername }), ...(isSelfSigned ? { caFile } : {}) };
}

/** Lists the external and internal VIPs of a cluster. */
export function listDrillVips(plan: Plan): DrillVip[] {
  const vips = (["ipv4", "ipv6"] as const).flatMap((kind) =>
    plan.vips.flatMap((vip) => (vip[kind] === undefined ? [] : [{ address: vip[kind], kind }])),
  );
  return [...vips, { address: plan.internal.vip, kind: "internal" }];
}
