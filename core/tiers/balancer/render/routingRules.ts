import type { AccessGuard } from "../plan/accessGuards.ts";
import { type Backend, type Frontend, getRuleBackend, type HaproxyPlan, type RoutingRule } from "../plan/haproxy.ts";
import type { RequestMatch } from "../plan/routing.ts";
import { HaproxyAclBuilder } from "./acls.ts";
import { HOST_HEADER_EXPRESSION, renderLines } from "./haproxySyntax.ts";
import { listHttpsRequirements, listPasswordRequirements, renderHttpsRedirects } from "./httpsRedirect.ts";
import { formatAliasVariable, renderAliasAccessRules, renderAliasAcl } from "./pathAliases.ts";
import { renderPathCondition } from "./pathNormalization.ts";

/**
 * Renders a frontend's routing rules. The `http-request` rules come first. haproxy applies them before it selects a
 * backend, and warns about any other order.
 */
export function renderRoutingRules({ rules, guards = [], scheme }: Frontend, haproxy: HaproxyPlan): string {
  const acls = new HaproxyAclBuilder();
  const findBackend = (name: string): Backend => haproxy.backends.find((each) => each.name === name)!;
  const routesByHostOrPath = rules.some(({ match }) => match);
  const routes = routesByHostOrPath
    ? [...new Map(rules.map((rule) => [rule.service, rule])).values()].map((rule) => ({
        rule,
        conditions: [`{ var(txn.service) -m str ${rule.service} }`],
      }))
    : rules.map((rule) => ({ rule, conditions: renderDestinationConditions(rule, acls) }));
  const protectors = [
    ...new Set([
      ...rules.filter(({ protectsAliases }) => protectsAliases).map(({ service }) => service),
      ...guards.map(({ protector }) => protector),
    ]),
  ].map((name) => ({ back: findBackend(name), scope: `{ var(${formatAliasVariable(name)}) -m found }` }));
  const httpsRequirements = scheme === "http" && [
    ...protectors.flatMap(({ back, scope }) => listPasswordRequirements(back, [scope])),
    ...routes.flatMap(({ rule, conditions }) =>
      listHttpsRequirements(rule, findBackend(rule.service), conditions, acls),
    ),
  ];
  const lines = [
    routesByHostOrPath ? renderHostAndPathRules(rules, haproxy, acls) : "",
    ...guards.map((guard, index) => renderGuard(guard, `guarded-${index + 1}`, haproxy, acls)),
    httpsRequirements ? renderHttpsRedirects(httpsRequirements, acls) : "",
    ...protectors.map(({ back, scope }) => renderAliasAccessRules(back, scope, acls)),
    ...routes.map(({ rule, conditions }) => renderBackendSelection(rule, conditions)),
  ];
  return acls.declarations + lines.join("");
}

/** Renders the rules that route a TLS connection by the server name in its first message, without decrypting it. */
export function renderSniRules(rules: RoutingRule[]): string {
  const acls = new HaproxyAclBuilder();
  const routes = rules.map((rule) =>
    renderBackendSelection(rule, [
      ...renderDestinationConditions(rule, acls),
      ...renderHostConditions("req.ssl_sni", rule.match ?? {}, acls),
    ]),
  );
  const waitForHello = renderLines(
    "tcp-request inspect-delay 5s",
    "tcp-request content accept if { req.ssl_hello_type 1 }",
  );
  return acls.declarations + waitForHello + routes.join("");
}

/** Renders the rules that assign a request to the first service whose host and path match. */
function renderHostAndPathRules(all: RoutingRule[], haproxy: HaproxyPlan, acls: HaproxyAclBuilder): string {
  const isUnassigned = "!{ var(txn.service) -m found }";
  const lines = all.map((rule, index) => {
    const { service, match: { path, ...hosts } = {}, protectsAliases, claim } = rule;
    const site = [...renderDestinationConditions(rule, acls), ...renderMatchConditions(hosts, haproxy, acls)];
    const conditions = [
      ...(index === 0 ? [] : [isUnassigned]),
      ...site,
      ...(path === undefined ? [] : [renderPathCondition(path, haproxy.normalizesPaths)]),
    ];
    const assignment = renderLines(`http-request set-var(txn.service) str(${service}) if ${conditions.join(" ")}`);
    if (!protectsAliases || !path) return assignment;
    const alias = `alias-${index + 1}`;
    const isAlias = [isUnassigned, ...site, alias].join(" ");
    const marks = renderLines(
      `http-request set-var(${formatAliasVariable(service)}) bool(1) if ${isAlias}`,
      claim && `http-request set-var(txn.claim) str(${claim}) if ${isAlias}`,
    );
    return assignment + renderAliasAcl(alias, path) + marks;
  });
  const unmatchedAction = haproxy.release.supportsHttpRequestReturn ? "return status 404" : "deny";
  return `${lines.join("")}    http-request ${unmatchedAction} if ${isUnassigned}\n`;
}

/** Marks the guarded requests as aliases of the protector's path, which subjects them to its access rules. */
function renderGuard(guard: AccessGuard, aclName: string, haproxy: HaproxyPlan, acls: HaproxyAclBuilder): string {
  const { protector, match, services, except, protectsAliases, yieldsTo } = guard;
  const conditions = [
    acls.anyOf("var(txn.service) -m str", services),
    ...(yieldsTo ? [`!{ var(txn.claim) -m str ${yieldsTo} }`] : []),
    ...(protectsAliases ? [aclName] : renderMatchConditions(match, haproxy, acls)),
    ...except.flatMap((each) => renderMatchConditions(each, haproxy, acls)).map((condition) => `!${condition}`),
  ];
  return (
    (protectsAliases ? renderAliasAcl(aclName, match.path!) : "") +
    renderLines(`http-request set-var(${formatAliasVariable(protector)}) bool(1) if ${conditions.join(" ")}`)
  );
}

function renderDestinationConditions({ destinations }: RoutingRule, acls: HaproxyAclBuilder): string[] {
  return destinations ? [acls.anyOf("dst", destinations.addresses), `{ dst_port ${destinations.port} }`] : [];
}

function renderMatchConditions(
  match: RequestMatch,
  { normalizesPaths }: HaproxyPlan,
  acls: HaproxyAclBuilder,
): string[] {
  return [
    ...renderHostConditions(HOST_HEADER_EXPRESSION, match, acls),
    ...(match.path === undefined ? [] : [renderPathCondition(match.path, normalizesPaths)]),
  ];
}

function renderHostConditions(host: string, { names, domainSuffix }: RequestMatch, acls: HaproxyAclBuilder): string[] {
  return [
    ...(names ? [acls.anyOf(`${host} -i`, names)] : []),
    ...(domainSuffix === undefined ? [] : [`{ ${host} -i -m end ${domainSuffix} }`]),
  ];
}

function renderBackendSelection(rule: RoutingRule, conditions: string[]): string {
  const backend = getRuleBackend(rule);
  return renderLines(
    conditions.length > 0 ? `use_backend ${backend} if ${conditions.join(" ")}` : `default_backend ${backend}`,
  );
}
