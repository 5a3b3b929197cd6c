import { formatEndpoint, formatIp, parseIp } from "../../../core/config/ip.ts";
import {
  type Backend,
  type Bind,
  type Frontend,
  type HaproxyPlan,
  type RoutingRule,
  findRoutingRule,
} from "../../../core/tiers/balancer/plan/haproxy.ts";
import { renderHaproxy } from "../../../core/tiers/balancer/render/haproxy.ts";
import type { HostConfig, DroppedConfigRule } from "./hostConfig.ts";
import {
  effectiveDirectives,
  type HaproxyDirective,
  type HaproxySection,
  parseHaproxy,
  PROXY_SECTION_KINDS,
  findDirectiveValue,
} from "../../../core/tiers/balancer/parseHaproxy.ts";
import { splitConfigLines } from "../../../core/base/configLine.ts";
import { renderServerOptions } from "../../../core/tiers/balancer/render/backendOptions.ts";

/**
 * HAProxy directives that are safe to drop, because the generated configuration has its own process, logging and tuning
 * settings.
 */
const SUPERSEDED_DIRECTIVE_PATTERNS = [
  /^(daemon|master-worker|chroot|user|group|uid|gid|pidfile|node|description|quiet|ca-base|crt-base)( |$)/,
  /^(maxconn|ulimit-n|nbproc|nbthread|cpu-map|spread-checks|hard-stop-after|tune\.ssl\.default-dh-param) /,
  /^(log global$|log \/dev\/log |stats timeout |stats socket (\/var)?\/run\/haproxy\/admin\.sock( |$))/,
  /^ssl-default-bind-options( (no-sslv3|no-tlsv1[01]|no-tls-tickets|ssl-min-ver TLSv1\.2))+$/,
  /^ssl-default-bind-(ciphers|ciphersuites) (:?[\w+-]*(GCM|CHACHA20)[\w-]*)+$/,
  /^(mode (http|tcp)$|retries |(con|cli|srv)timeout )/,
  /^timeout (connect|queue|check|http-request|http-keep-alive|client-fin|server-fin) /,
  /^option (httplog|tcplog|dontlognull|redispatch|httpclose|http-server-close|http-keep-alive|http-use-htx)$/,
  // The generated configuration sets the X-Forwarded-* and X-Real-IP headers for every HTTP service.
  /^option forwardfor$/,
  /^http-request (set|add)-header (X-Real-IP|X-Forwarded-For) %(\[src\]|ci)$/i,
  /^http-request (set|add)-header X-Forwarded-Proto (https if \{ ssl_fc \}|http (if ! ?|unless )\{ ssl_fc \})$/i,
];

const FORWARDED_PROTO_PATTERN =
  /^(?:http-request (?:set|add)-header X-Forwarded-Proto|reqadd X-Forwarded-Proto:\\) (https?)$/i;
const HTTPS_REDIRECT_PATTERN = /^(http-request )?redirect scheme https( code 30[12])?( (if ! ?|unless )\{ ssl_fc \})?$/;
const PRESERVED_BIND_OPTIONS =
  / (transparent|v4v6|v6only|ssl|crt \S*[^\s/]|alpn \S+|name \S+|no-sslv3|no-tlsv1[01]|no-tls-tickets|ssl-min-ver TLSv1\.2)(?= |$)/g;
const HEALTH_CHECK_OPTIONS_PATTERN = / (check|(inter|fastinter|downinter|rise|fall) \S+)(?= |$)/g;
/** Directives that only backends inherit from `defaults`. */
const BACKEND_ONLY_DIRECTIVES =
  /^(balance|default-server|option (httpchk|tcp-check)|http-check|timeout (server|tunnel))( |$)/;

const MILLISECONDS_PER_UNIT: Record<string, number> = { us: 0.001, ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 };

/** A host name that no service uses, for testing where HAProxy routes requests that match no rule. */
const UNMATCHED_HOST_NAME = "other.invalid";

interface PlannedListener {
  frontend: Frontend;
  bind: Bind;
}

interface HaproxyConfigComparison {
  existing: HaproxySection[];
  generated: HaproxySection[];
  planned: HaproxyPlan;
  vips: readonly string[];
  stockFiles: readonly string[];
}

/**
 * The directives of a host's HAProxy configuration that the planned one does not keep. Unknown directives count as
 * lost.
 *
 * @param vips the external VIPs, on which a wildcard `bind` has to be served
 */
export function findLostHaproxyRules(
  config: HostConfig,
  planned: HaproxyPlan,
  vips: readonly string[],
): DroppedConfigRule[] {
  const existing = parseHaproxy(config.haproxy);
  // A configuration without a frontend, backend or listen section, such as the package's default, has nothing to lose.
  if (!existing.some(({ kind }) => PROXY_SECTION_KINDS.includes(kind))) return [];
  const generated = parseHaproxy(splitConfigLines("", renderHaproxy(planned)));
  const comparison = { existing, generated, planned, vips, stockFiles: config.unmodifiedPackageFiles };
  return existing.flatMap((section) => {
    const lost = section.directives.filter(
      (each) => each.words[0] !== "acl" && !isDirectivePreserved(each, section, comparison),
    );
    // An ACL has no effect of its own. It is listed with the rules that use it.
    const usedNames = lost.flatMap(({ words }) => words.slice(1).map((word) => word.replace(/^!/, "")));
    const isUsedAcl = ({ words }: HaproxyDirective): boolean => words[0] === "acl" && usedNames.includes(words[1]!);
    return section.directives
      .filter((each) => lost.includes(each) || isUsedAcl(each))
      .map((directive) => {
        const { file, line, text, words } = directive;
        const reason = words[0] === "bind" ? explainDroppedBind(directive, section, comparison) : undefined;
        return { file, line, text, section: `${section.kind} ${section.name}`.trim(), ...(reason && { reason }) };
      });
  });
}

function isDirectivePreserved(
  directive: HaproxyDirective,
  section: HaproxySection,
  comparison: HaproxyConfigComparison,
): boolean {
  const { text, words } = directive;
  const { existing, generated, stockFiles } = comparison;
  if (section.kind === "global" || section.kind === "defaults" || PROXY_SECTION_KINDS.includes(section.kind)) {
    if (SUPERSEDED_DIRECTIVE_PATTERNS.some((pattern) => pattern.test(text))) return true;
    if (words[0] === "errorfile" && stockFiles.includes(words[2] ?? "")) return true;
  }
  if (section.kind === "global")
    return generated.some(({ kind, directives }) => kind === "global" && directives.some((each) => each.text === text));
  if (section.kind === "defaults")
    return existing
      .filter((each) => PROXY_SECTION_KINDS.includes(each.kind) && effectiveDirectives(each).includes(directive))
      .filter(({ kind }) => kind !== "frontend" || !BACKEND_ONLY_DIRECTIVES.test(text))
      .every((proxy) => isProxyDirectivePreserved(directive, proxy, comparison));
  return PROXY_SECTION_KINDS.includes(section.kind) && isProxyDirectivePreserved(directive, section, comparison);
}

function isProxyDirectivePreserved(
  directive: HaproxyDirective,
  proxy: HaproxySection,
  comparison: HaproxyConfigComparison,
): boolean {
  const { text, words } = directive;
  const [keyword, argument = ""] = words;
  const listeners = findReplacementListeners(proxy, comparison);
  const backends = findReplacementBackends(proxy, comparison);
  const generated = (kind: string, name: string): HaproxyDirective[] =>
    effectiveDirectives(comparison.generated.find((each) => each.kind === kind && each.name === name)!);

  if (keyword === "bind") return explainDroppedBind(directive, proxy, comparison) === undefined;
  if (keyword === "default_backend" || keyword === "use_backend") return isRoutePreserved(words, proxy, comparison);
  if (keyword === "server") return isBackendServerPreserved(directive, proxy, backends);
  if (keyword === "default-server" && text.replace(HEALTH_CHECK_OPTIONS_PATTERN, "") === keyword) return true;
  if (keyword === "timeout" && ["client", "server", "tunnel"].includes(argument)) {
    // The planned timeout must be at least as long, or it would close connections that work today. In TCP mode,
    // `timeout tunnel` supersedes `timeout client` and `timeout server`.
    const [kind, targets] =
      argument === "client" ? ["frontend", listeners.map(({ frontend }) => frontend)] : ["backend", backends];
    return targets.every(({ name, mode }) => {
      const planned = findDirectiveValue(generated(kind, name), `timeout ${mode === "tcp" ? "tunnel" : argument}`);
      return parseDurationMs(words[2]) <= parseDurationMs(planned);
    });
  }
  if (HTTPS_REDIRECT_PATTERN.test(text)) {
    const plain = listeners.filter(({ frontend }) => frontend.scheme === "http");
    return isNonEmptyAndEvery(plain.flatMap(listRoutingActions), (action) => "redirectToHttps" in action);
  }
  const scheme = FORWARDED_PROTO_PATTERN.exec(text)?.[1];
  if (scheme !== undefined) return isNonEmptyAndEvery(listeners, ({ frontend }) => frontend.scheme === scheme);
  if (/^(option httpchk( \S+){0,2}( HTTP\/1\.[01])?|http-check send( (meth|uri|ver) \S+)+)$/.test(text)) {
    const path = healthCheckPath(proxy);
    return isNonEmptyAndEvery(backends, ({ check }) => check.kind === "http" && check.path === path);
  }
  const hasLine = (kind: string, name: string): boolean => generated(kind, name).some((each) => each.text === text);
  return (
    isNonEmptyAndEvery(backends, ({ name }) => hasLine("backend", name)) ||
    isNonEmptyAndEvery(listeners, ({ frontend }) => hasLine("frontend", frontend.name))
  );
}

function explainDroppedBind(
  directive: HaproxyDirective,
  proxy: HaproxySection,
  comparison: HaproxyConfigComparison,
): string | undefined {
  const [, , ...options] = directive.words;
  const mode = findDirectiveValue(effectiveDirectives(proxy), "mode") ?? "tcp";
  const endpoints = parseBindEndpoints(directive, comparison);
  if (endpoints.length === 0) return "no service listens there";
  const missing = endpoints.filter((each) => findPlannedListener(each, comparison) === undefined);
  if (missing.length > 0) return `no service listens on ${missing.map(formatEndpoint).join(", ")}`;
  for (const { frontend, bind } of endpoints.map((each) => findPlannedListener(each, comparison)!)) {
    if (frontend.mode !== mode) return `the service uses mode ${frontend.mode}`;
    const certificates = bind.certificate === undefined ? 0 : 1 + (bind.otherCertificates?.length ?? 0);
    if (options.includes("ssl") !== certificates > 0) return `the service uses ${certificates > 0 ? "TLS" : "no TLS"}`;
    if (options.filter((word) => word === "crt").length > certificates) return "the service has fewer certificates";
  }
  const otherOptions = ` ${options.join(" ")}`.replace(PRESERVED_BIND_OPTIONS, "").trim();
  return otherOptions === "" ? undefined : "the port is kept, but not all of these options";
}

/** The addresses and ports of a `bind`. Empty if one of them is a port range, a socket path or a host name. */
function parseBindEndpoints({ words }: HaproxyDirective, { vips }: HaproxyConfigComparison): Bind[] {
  const parts = (words[1] ?? "").split(",").map((part): Bind[] => {
    const [, family, address = "", port] = /^(?:(ipv[46])@)?\[?(.*?)\]?:(\d+)$/.exec(part) ?? [];
    if (port === undefined) return [];
    const isAnyIpv6 = address === "::" || (address === "" && family === "ipv6");
    const ip = parseIp(address);
    let addresses = ip ? [formatIp(ip)] : [];
    if (isAnyIpv6) addresses = vips.filter((vip) => vip.includes(":") || !words.includes("v6only"));
    else if (["", "*", "0.0.0.0"].includes(address)) addresses = vips.filter((vip) => !vip.includes(":"));
    return addresses.map((each) => ({ address: each, port: Number(port) }));
  });
  return parts.some((part) => part.length === 0) ? [] : parts.flat();
}

function findPlannedListener(
  { address, port }: Bind,
  { planned }: HaproxyConfigComparison,
): PlannedListener | undefined {
  return planned.frontends
    .flatMap((frontend) => frontend.binds.map((bind) => ({ frontend, bind })))
    .find(({ bind }) => bind.address === address && bind.port === port);
}

/** The planned listeners that replace the binds of a hand-written HAProxy `frontend` or `listen` section. */
function findReplacementListeners(proxy: HaproxySection, comparison: HaproxyConfigComparison): PlannedListener[] {
  return proxy.directives
    .filter(({ words }) => words[0] === "bind")
    .flatMap((bind) => parseBindEndpoints(bind, comparison))
    .flatMap((each) => findPlannedListener(each, comparison) ?? []);
}

/**
 * Finds the planned backends that take over the requests of a hand-written HAProxy section. Names differ, so backends
 * are matched by their servers.
 */
function findReplacementBackends(proxy: HaproxySection, comparison: HaproxyConfigComparison): Backend[] {
  const { backends } = comparison.planned;
  if (proxy.kind === "backend") return backends.filter((backend) => haveCommonBackendServer(proxy, backend));
  const routed = findReplacementListeners(proxy, comparison).flatMap(listRoutingActions);
  return backends.filter(({ name }) => routed.some((action) => "backend" in action && action.backend === name));
}

function listRoutingActions({ frontend, bind }: PlannedListener): RoutingRule["action"][] {
  return frontend.rules
    .filter(({ destinations: only }) => !only || (only.port === bind.port && only.addresses.includes(bind.address)))
    .map(({ action }) => action);
}

function haveCommonBackendServer(proxy: HaproxySection, backend: Backend): boolean {
  return proxy.directives.some(({ words }) => words[0] === "server" && backendHasServerAt(backend, words[2]));
}

function backendHasServerAt({ servers }: Backend, target: string | undefined): boolean {
  return servers.some(({ address, port }) => `${address}:${port}` === target);
}

function isBackendServerPreserved(
  { words }: HaproxyDirective,
  proxy: HaproxySection,
  backends: readonly Backend[],
): boolean {
  const weights = proxy.directives
    .filter((each) => each.words[0] === "server")
    .map(({ text }) => / weight (\d+)/.exec(text)?.[1]);
  let options = ` ${words.slice(3).join(" ")}`.replace(HEALTH_CHECK_OPTIONS_PATTERN, "");
  if (new Set(weights).size === 1) options = options.replace(/ weight \d+/, "");
  const required = options.match(/weight \d+|\S+/g) ?? [];
  return backends.some((backend) => {
    const server = backend.servers.find(({ address, port }) => `${address}:${port}` === words[2]);
    if (!server) return false;
    const planned = `${renderServerOptions(backend, { weight: 1, ...server })}${server.backup ? " backup" : ""} `;
    return required.every((option) => planned.includes(` ${option} `));
  });
}

/** Whether the requests that a `use_backend` or `default_backend` selects still reach the servers of its backend. */
function isRoutePreserved(
  [, name, ...condition]: string[],
  proxy: HaproxySection,
  comparison: HaproxyConfigComparison,
): boolean {
  const target = comparison.existing.find((each) => each.kind !== "frontend" && each.name === name);
  const requests = buildSampleRequestsForAcl(condition, proxy);
  if (!target || !requests) return false;
  const actions = findReplacementListeners(proxy, comparison).flatMap(({ frontend, bind }) =>
    requests.map(({ host, path }) => findRoutingRule(frontend, bind, host, path)?.action),
  );
  const replacements = comparison.planned.backends.filter((backend) => haveCommonBackendServer(target, backend));
  return isNonEmptyAndEvery(
    actions,
    (action) =>
      action !== undefined && ("redirectToHttps" in action || replacements.some(({ name }) => name === action.backend)),
  );
}

/**
 * Builds one example request for each host and path prefix in an HAProxy ACL condition. Undefined if the condition
 * tests anything else.
 */
function buildSampleRequestsForAcl(
  condition: string[],
  proxy: HaproxySection,
): { host: string; path: string }[] | undefined {
  let requests = [{ host: UNMATCHED_HOST_NAME, path: "/" }];
  if (condition.length === 0) return requests;
  if (condition[0] !== "if") return undefined;
  for (const [, inline, name] of condition
    .slice(1)
    .join(" ")
    .matchAll(/\{ (.*?) \}|(\S+)/g)) {
    const named = proxy.directives.filter(({ words }) => words[0] === "acl" && words[1] === name);
    const tests = inline === undefined ? named.map(({ words }) => words.slice(2).join(" ")) : [inline];
    const values = tests.map((test) => {
      const hosts = /^(?:req\.)?hdr\(host\)(?: -i)?((?: \w[\w.-]*)+)$/i.exec(test)?.[1];
      const paths = /^(?:path_beg|path -m beg)((?: \/\S*)+)$/.exec(test)?.[1];
      const each = (hosts ?? paths)?.trim().split(" ");
      return each?.map((value) => (hosts === undefined ? { path: value } : { host: value }));
    });
    if (!isNonEmptyAndEvery(values, (each) => each !== undefined)) return undefined;
    requests = requests.flatMap((request) => values.flat().map((value) => ({ ...request, ...value })));
  }
  return requests;
}

function healthCheckPath(proxy: HaproxySection): string {
  const checks = effectiveDirectives(proxy).filter(({ text }) => /^(option httpchk|http-check send)\b/.test(text));
  return checks.at(-1)?.words.find((word) => word.startsWith("/")) ?? "/";
}

/** Parses an HAProxy duration such as `30s` into milliseconds. Returns Infinity for 0, and NaN for invalid text. */
function parseDurationMs(time = ""): number {
  const [, number, unit = "ms"] = /^(\d+)(us|ms|s|m|h|d)?$/.exec(time) ?? [];
  return Number(number) === 0 ? Infinity : Number(number) * MILLISECONDS_PER_UNIT[unit]!;
}

/** Like `Array.every`, but false for an empty list. */
function isNonEmptyAndEvery<T>(items: readonly T[], predicate: (item: T) => boolean): boolean {
  return items.length > 0 && items.every(predicate);
}
