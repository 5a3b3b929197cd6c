import { type ConfigFile, file } from "../../../base/file.ts";
import { formatTransparentBind } from "../formatTransparentBind.ts";
import { renderFrontendLogging, renderLoggedClientRule } from "./accessLog.ts";
import { renderAcmeChallengeRule } from "./acme.ts";
import type {
  Backend,
  Bind,
  ConnectionLimits,
  StoreProtocolCheck,
  Frontend,
  HaproxyPlan,
  UploadLimits,
} from "../plan/haproxy.ts";
import type { ClientHeaders } from "../plan/headers.ts";
import { type HttpCheck, healthyStatusPattern } from "../plan/health.ts";
import type { HaproxyFeatures } from "../plan/osReleases.ts";
import { HaproxyAclBuilder } from "./acls.ts";
import { renderLocalPeerLine, renderPeersSection, renderStickyWriterRules } from "./stickyWriter.ts";
import { renderLoginFilter } from "./loginFilter.ts";
import { renderWaitForServerRules, renderLuaLoad } from "./requestQueue.ts";
import type { TcpHealthCheck } from "../../../config/spec.ts";
import {
  renderAccessRules,
  renderBalancing,
  renderClientTable,
  renderHttpOptions,
  renderResolversSections,
  renderServerOptions,
  renderServerQueueRules,
} from "./backendOptions.ts";
import { quoteWord, renderExtraLines, renderLines, withExtraLines } from "./haproxySyntax.ts";
import { renderOutlierRules, renderResponseRing } from "./outliers.ts";
import { renderPathNormalization } from "./pathNormalization.ts";
import { renderRoutingRules, renderSniRules } from "./routingRules.ts";
import { renderSessionCookieRules, renderSessionRoutes } from "./stickiness.ts";
import { MAX_HEADER_COUNT } from "../../app/proxy/proxySettings.ts";
import { formatNodeMetricsPath, MONITORING_PORTS, NODE_METRICS_BACKEND } from "../../monitoring/monitoring.ts";

/** Renders haproxy.cfg for the haproxy version of the server. */
export function renderHaproxy(haproxy: HaproxyPlan): string {
  const { extraLines = {} } = haproxy;
  return [
    withExtraLines(renderGlobalSection(haproxy) + renderGlobalTuning(haproxy), extraLines.global),
    withExtraLines(renderDefaultsSection(haproxy), extraLines.defaults),
    ...renderResolversSections(haproxy),
    ...renderResponseRing(haproxy),
    ...(haproxy.peers ? [renderPeersSection(haproxy.peers)] : []),
    ...haproxy.frontends.map((front) => withExtraLines(renderFrontend(front, haproxy), front.extraLines)),
    ...haproxy.backends.map((back) => withExtraLines(renderBackend(back, haproxy), back.options?.extraLines?.backend)),
    renderMetricsFrontend(haproxy),
    ...(extraLines.sections ? [renderExtraLines(extraLines.sections)] : []),
  ].join("\n");
}

/** The crt-list files that haproxy.cfg refers to. */
export function renderCertificateLists({ frontends }: HaproxyPlan): ConfigFile[] {
  return frontends
    .flatMap(({ binds }) => binds)
    .flatMap(({ certificateList, otherCertificates = [] }) =>
      certificateList === undefined
        ? []
        : [file(certificateList, otherCertificates.map((path) => `${path}\n`).join(""))],
    );
}

function renderGlobalSection(haproxy: HaproxyPlan): string {
  const { release, timers, peers } = haproxy;
  const expose = release.supportsExposeFdListeners ? " expose-fd listeners" : "";
  const fdLimit = `    # HAProxy derives maxconn from the open file limit, capped at this value. A fixed maxconn would prevent
    # HAProxy from starting on a server with a lower limit.
    fd-hard-limit 50000
`;
  const hardStop = `    # The time that the old process gets to finish its connections after a reload.
    hard-stop-after ${formatHaproxyDuration(timers.hardStopAfter)}
`;
  const tls = release.modernTls ? "ssl-min-ver TLSv1.2" : "no-sslv3 no-tlsv10 no-tlsv11";
  return `global
    log /dev/log local0
${release.chroot ? "    chroot /var/lib/haproxy\n" : ""}    user haproxy
    group haproxy
    stats socket /run/haproxy/admin.sock user root group root mode 600 level admin${expose}
    stats timeout 30s
    # Servers that are down stay down after a reload, until they pass a health check; see haproxy-state.sh.
    server-state-file /var/lib/ha-cluster/haproxy-servers
${release.fdHardLimit ? fdLimit : "    maxconn 20000\n"}${release.hardStopAfter ? hardStop : ""}    ssl-default-bind-options ${tls} no-tls-tickets
    ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20
${renderCurves(release)}${renderLuaLoad(haproxy)}${peers ? renderLocalPeerLine(peers) : ""}`;
}

/** haproxy itself checks for post-quantum key exchange, because the plan does not know a cloud image's release. */
function renderCurves({ supportsDefaultBindCurves, canTestOpensslVersion }: HaproxyFeatures): string {
  if (!supportsDefaultBindCurves) return "";
  const classic = [
    "# Every client supports one of these curves (RFC 8446 section 9.1). A P-384 handshake costs three times as much.",
    "ssl-default-bind-curves X25519:P-256",
  ];
  if (!canTestOpensslVersion) return renderLines(...classic);
  const postQuantum = "ssl-default-bind-curves X25519MLKEM768/X25519:P-256";
  return renderLines(".if openssl_version_atleast(3.5.0)", postQuantum, ".else", ...classic, ".endif");
}

/**
 * The bytes that an HTTP/2 client may upload per round trip. With a round-trip time of 40 ms, this allows 100 Mbit/s,
 * and haproxy's default allows 13 Mbit/s.
 */
const HTTP2_WINDOW_BYTES = 524_288;

/**
 * With the short default purge delay, threads that share their idle connections waste CPU time contending for them.
 * Sharing stays on for servers with a `maxconn`, because it keeps their idle connections within that limit.
 */
function needsPrivateIdlePools({ serverQueue, reuse, options, servers }: Backend): boolean {
  const hasDefaultReuse = serverQueue !== undefined && reuse !== undefined && options?.httpReuse === undefined;
  return hasDefaultReuse && servers.every(({ maxConnections }) => maxConnections === undefined);
}

function renderGlobalTuning({ release, frontends, backends, buffer, normalizesPaths }: HaproxyPlan): string {
  const servesHttp2 = release.modernTls && frontends.some(({ scheme }) => scheme === "https");
  return renderLines(
    servesHttp2 && `tune.h2.initial-window-size ${HTTP2_WINDOW_BYTES}`,
    backends.some(needsPrivateIdlePools) && "tune.idle-pool.shared off",
    frontends.some(({ mode }) => mode === "http") && `tune.http.maxhdr ${MAX_HEADER_COUNT}`,
    buffer && `tune.bufsize ${buffer.size}`,
    buffer && `tune.maxrewrite ${buffer.reserve}`,
    normalizesPaths && release.supportsNormalizeUri && "expose-experimental-directives # for normalize-uri",
  );
}

/**
 * Renders haproxy's `defaults` section. `abortonclose` is here because haproxy 2.6 ignores it unless the frontend
 * inherits it too. TCP backends turn it off again.
 */
function renderDefaultsSection({ timers, abortOnClose }: HaproxyPlan): string {
  return `defaults
    log global
    load-server-state-from-file global
    option dontlognull
    option redispatch
${abortOnClose ? "    option abortonclose\n" : ""}    retries ${timers.retries}
    timeout connect ${formatHaproxyDuration(timers.connect)}
    timeout client ${formatHaproxyDuration(timers.client)}
    timeout server ${formatHaproxyDuration(timers.server)}
    timeout queue ${formatHaproxyDuration(timers.queue)}
    timeout tunnel ${formatHaproxyDuration(timers.tunnel)}
    timeout client-fin ${formatHaproxyDuration(timers.fin)}
    timeout server-fin ${formatHaproxyDuration(timers.fin)}
    timeout http-request ${formatHaproxyDuration(timers.httpRequest)}
    timeout http-keep-alive ${formatHaproxyDuration(timers.httpKeepAlive)}
    timeout check ${formatHaproxyDuration(timers.check)}
    default-server inter ${formatHaproxyDuration(timers.inter)} fall ${timers.fall} rise ${timers.rise}
`;
}

/** Formats a duration for haproxy.cfg: 500ms, 60s, 10m, 1h. */
function formatHaproxyDuration(seconds: number): string {
  if (!Number.isInteger(seconds)) return `${Math.round(seconds * 1000)}ms`;
  if (seconds % 3600 === 0) return `${seconds / 3600}h`;
  return seconds > 60 && seconds % 60 === 0 ? `${seconds / 60}m` : `${seconds}s`;
}

/**
 * Renders a `frontend` section.
 *
 * `idle-close-on-response`: after a reload, an idle connection is closed with its next response, not while the client
 * may be sending a request.
 */
function renderFrontend(front: Frontend, haproxy: HaproxyPlan): string {
  const { release } = haproxy;
  const expectProxy = renderLines(
    ...(front.acceptProxyFrom ?? []).map(
      (network) => `tcp-request connection expect-proxy layer4 if { src ${network} }`,
    ),
  );
  const routing =
    front.mode === "tcp" && front.rules.some(({ match }) => match)
      ? renderSniRules(front.rules)
      : renderRoutingRules(front, haproxy);
  const normalization = front.mode === "http" && haproxy.normalizesPaths ? renderPathNormalization(haproxy) : "";
  const idleClose = renderLines(
    front.mode === "http" && release.supportsIdleCloseOnResponse && "option idle-close-on-response",
  );
  return `frontend ${front.name}
    mode ${front.mode}
${front.binds.map((each) => renderBind(each, release)).join("")}${expectProxy}${front.limits ? renderConnectionLimits(front.limits, release) : ""}${renderTimeout("client", front.clientTimeout)}${renderClientKeepalive(front)}${renderFrontendLogging(front, haproxy)}${idleClose}${renderAcmeChallengeRule(front)}${renderLoginFilter(front)}${normalization}${routing}`;
}

function renderClientKeepalive({ clientKeepalive: keepalive }: Frontend): string {
  if (!keepalive) return "";
  return `    option clitcpka
    clitcpka-idle ${formatHaproxyDuration(keepalive.idle)}
    clitcpka-intvl ${formatHaproxyDuration(keepalive.interval)}
    clitcpka-cnt ${keepalive.probes}
`;
}

function renderBind(
  { address, port, certificate, otherCertificates = [], certificateList }: Bind,
  { modernTls }: HaproxyFeatures,
): string {
  const others =
    certificateList === undefined
      ? otherCertificates.map((path) => ` crt ${path}`).join("")
      : ` crt-list ${certificateList}`;
  const tls =
    certificate === undefined ? "" : ` ssl crt ${certificate}${others}${modernTls ? " alpn h2,http/1.1" : ""}`;
  return `${formatTransparentBind(address, port)}${tls}\n`;
}

/**
 * Renders a frontend's connection limits. Refused connections are counted in
 * `haproxy_frontend_denied_connections_total`, but not logged.
 */
function renderConnectionLimits(
  { total, perClient, unlimited }: ConnectionLimits,
  { supportsIpv6Mask }: HaproxyFeatures,
): string {
  const lines = [
    `maxconn ${total}`,
    "stick-table type ipv6 size 100k expire 1m store conn_cur",
    ...unlimited.map((network) => `tcp-request connection accept if { src ${network} }`),
    `tcp-request connection track-sc0 src${supportsIpv6Mask ? ",ipmask(32,64)" : ""}`,
    `tcp-request connection reject if { sc0_conn_cur gt ${perClient} }`,
  ];
  return lines.map((line) => `    ${line}\n`).join("");
}

/** The largest request body, in bytes, that fits into haproxy's 16 kB buffer together with the headers. */
const MAX_BUFFERED_BODY_BYTES = 8192;

/**
 * Renders request body buffering and the per-client upload limit. An HTTP/2 GET does not announce whether a body
 * follows, so haproxy waits for it too and then checks the length received. Refused requests are logged.
 */
function renderUploadLimits({ perClient, unlimited }: UploadLimits, acls: HaproxyAclBuilder): string {
  const buffering = `    acl small req.hdr_val(content-length) le ${MAX_BUFFERED_BODY_BYTES}
    acl small method GET HEAD DELETE OPTIONS
    http-request wait-for-body time 10s if small
`;
  if (perClient === undefined) return buffering;
  const others = unlimited.length === 0 ? "" : ` !${acls.anyOf("src", unlimited)}`;
  const track = "http-request track-sc1 src,ipmask(32,64) if";
  return `${buffering}    ${track} !small${others}
    ${track} { req.body_len gt ${MAX_BUFFERED_BODY_BYTES} }${others}
    http-request return status 429 if { sc1_conn_cur gt ${perClient} }
`;
}

function renderBackend(back: Backend, haproxy: HaproxyPlan): string {
  const { release, abortOnClose } = haproxy;
  const acls = new HaproxyAclBuilder();
  const rules = [
    back.headers ? renderClientHeaderRules(back.headers) : "",
    renderLoggedClientRule(back, haproxy),
    renderAccessRules(back, acls),
    renderHttpOptions(back, haproxy),
    renderServerQueueRules(back, haproxy),
    back.uploads ? renderUploadLimits(back.uploads, acls) : "",
    renderSessionCookieRules(back),
    renderOutlierRules(back),
  ].join("");
  const check = back.check.kind === "none" ? "" : ` check${renderServerCheckOptions(back)}`;
  // In plain TCP, a client may close its sending side and still expect a response.
  const halfClose = abortOnClose && back.mode === "tcp" ? "    no option abortonclose\n" : "";
  const servers = back.servers.map((server) => {
    const maxconn = server.maxConnections === undefined ? "" : ` maxconn ${server.maxConnections}`;
    return `    server ${server.name} ${server.address}:${server.port}${check}${renderServerOptions(back, server)}${maxconn}${server.backup ? " backup" : ""}\n`;
  });
  const retries = back.retries === undefined ? "" : `    retries ${back.retries}\n`;
  const observe =
    back.errorLimit === undefined
      ? ""
      : `    default-server observe layer4 error-limit ${back.errorLimit} on-error mark-down\n`;
  return `backend ${back.name}
    mode ${back.mode}
${back.waitsFor ? renderWaitForServerRules(back.waitsFor) : ""}${back.stickyWriter ? renderStickyWriterRules(back) : ""}${halfClose}${renderStuckSessionFilter(back, release)}${renderBalancing(back)}${renderBackendCheck(back, release)}${renderClientTable(back)}${acls.declarations}${rules}${renderTimeout("server", back.serverTimeout)}${renderTimeout("tunnel", back.tunnelTimeout)}${renderTimeout("queue", back.queueTimeout)}${retries}${observe}${renderSessionRoutes(back, haproxy)}${servers.join("")}`;
}

/**
 * If `shutdown-sessions` hits a TCP session that is still connecting, HAProxy 3.0 never closes the client's side, and no
 * timeout applies. The trace filter prevents that. With it, `timeout tunnel` no longer applies.
 */
function renderStuckSessionFilter({ mode, check }: Backend, { canTestOpensslVersion }: HaproxyFeatures): string {
  if (mode !== "tcp" || !["status", "dialogue"].includes(check.kind) || !canTestOpensslVersion) return "";
  return renderLines(
    "# Disconnects clients whose server goes down while HAProxy is still connecting to it.",
    ".if version_atleast(2.7)",
    "filter trace quiet",
    ".endif",
  );
}

function renderServerCheckOptions({ check, agent }: Backend): string {
  if (agent) return ` agent-check agent-port ${agent.port} agent-inter ${formatHaproxyDuration(agent.inter)}`;
  const closeSessions = "on-marked-down shutdown-sessions";
  if (check.kind === "dialogue") return ` inter ${formatHaproxyDuration(check.inter)} rise 1 ${closeSessions}`;
  if (check.kind !== "status") return "";
  const fall = check.fall === undefined ? "" : ` fall ${check.fall}`;
  return ` port ${check.port} inter ${formatHaproxyDuration(check.inter)} fastinter ${formatHaproxyDuration(check.fastInter)}${fall} ${closeSessions}`;
}

/** Renders the rules that keep clients from spoofing headers such as X-Forwarded-For; see {@link ClientHeaders}. */
function renderClientHeaderRules({ dropped, trustedProxies }: ClientHeaders): string {
  const hasTrustedProxies = trustedProxies.length > 0;
  const [unlessForwarded, unlessTrusted] = hasTrustedProxies
    ? [" !{ req.hdr(X-Forwarded-Proto) -m found }", " unless trusted-proxy"]
    : ["", ""];
  const lines = [
    ...trustedProxies.map((network) => `acl trusted-proxy src ${network}`),
    ...dropped.map(
      ({ name, expression, isKeptIfTrusted }) =>
        `http-request del-header ${name}${expression ? " -m reg" : ""}${isKeptIfTrusted ? unlessTrusted : ""}`,
    ),
    `http-request del-header X-Forwarded-For${unlessTrusted}`,
    ...(hasTrustedProxies ? [`http-request del-header X-Forwarded-Proto${unlessTrusted}`] : []),
    `http-request set-header X-Forwarded-Proto https if { ssl_fc }${unlessForwarded}`,
    `http-request set-header X-Forwarded-Proto http if !{ ssl_fc }${unlessForwarded}`,
    "http-request set-header X-Real-IP %[src]",
    ...(hasTrustedProxies
      ? [
          "http-request set-header X-Real-IP %[req.hdr_ip(X-Forwarded-For,-1)] if trusted-proxy { req.hdr_ip(X-Forwarded-For,-1) -m found }",
        ]
      : []),
    "option forwardfor",
  ];
  return lines.map((line) => `    ${line}\n`).join("");
}

function renderTimeout(side: "check" | "client" | "queue" | "server" | "tunnel", seconds: number | undefined): string {
  return seconds === undefined ? "" : `    timeout ${side} ${formatHaproxyDuration(seconds)}\n`;
}

function renderBackendCheck({ check }: Backend, { supportsHttpCheckSend }: HaproxyFeatures): string {
  switch (check.kind) {
    case "http":
      return `${
        supportsHttpCheckSend
          ? `    option httpchk
    http-check send meth GET uri ${check.path} ver HTTP/1.1 hdr Host ${check.host}
`
          : `    option httpchk GET ${check.path} HTTP/1.1\\r\\nHost:\\ ${check.host}
`
      }${renderExpectedStatus(check)}${renderCheckTimers(check)}`;
    case "status":
      return (
        renderLines(
          `option httpchk ${check.request}`,
          check.rejectedBody && `http-check expect ! rstring ${quoteWord(check.rejectedBody)}`,
          "http-check expect status 200",
        ) + renderTimeout("check", check.timeout)
      );
    case "dialogue":
      return `${renderTimeout("check", check.timeout)}    option tcp-check\n${check.steps.map(renderTcpCheckStep).join("")}`;
    case "tcp":
      return (
        renderLines(
          (check.send ?? check.expect) && "option tcp-check",
          check.send && `tcp-check send ${quoteWord(check.send)}`,
          check.expect && `tcp-check expect string ${quoteWord(check.expect)}`,
        ) + renderCheckTimers(check)
      );
    case "none":
      return "";
    default:
      return check satisfies never;
  }
}

function renderCheckTimers({ timeout, interval, fall, rise }: TcpHealthCheck): string {
  if (interval === undefined) return "";
  return `${renderTimeout("check", timeout)}    default-server inter ${formatHaproxyDuration(interval)} fall ${fall} rise ${rise}\n`;
}

/**
 * Renders the HTTP status that a health check expects. Uses a regular expression (`rstatus`) for several statuses,
 * because haproxy accepts a list only from 2.2.
 */
function renderExpectedStatus(check: HttpCheck): string {
  if (check.accepts !== undefined) return `    http-check expect rstatus ${healthyStatusPattern(check)}\n`;
  return check.status === undefined ? "" : `    http-check expect status ${check.status}\n`;
}

/**
 * Renders one send/expect step of a `tcp-check`. Without `min-recv`, haproxy waits until `timeout check` for more data
 * after a response that does not match.
 */
function renderTcpCheckStep({ send, expect, binary }: StoreProtocolCheck["steps"][number]): string {
  const [sent, as] = binary ? [`send-binary ${send}`, "binary"] : [`send "${send}\\r\\n"`, "rstring"];
  return [sent, ...expect.map((each) => `expect min-recv 1 ${as} ${each}`)]
    .map((line) => `    tcp-check ${line}\n`)
    .join("");
}

/**
 * Renders the Prometheus metrics frontend. haproxy itself checks the source of external requests too, because
 * ha-cluster does not manage the firewall of existing hosts.
 */
function renderMetricsFrontend({ release, metrics: { address, port, external, from, servers } }: HaproxyPlan): string {
  const acls = new HaproxyAclBuilder();
  const allowed = acls.anyOf("src", from);
  const externalBinds =
    external.length === 0
      ? servers
        ? acls.declarations
        : ""
      : `${external.map((each) => renderBind({ address: each, port }, release)).join("")}${acls.declarations}    tcp-request connection reject if { dst ${external.join(" ")} } !${allowed}
`;
  const unmatchedAction = release.supportsHttpRequestReturn ? "return status 404" : "deny";
  const rules = release.prometheus
    ? `    http-request use-service prometheus-exporter if { path /metrics }
    http-request ${unmatchedAction}${servers ? ` unless ${allowed}\n${renderNodeMetricsBackend(servers)}` : ""}
`
    : `    stats enable
    stats uri /
`;
  return `frontend metrics
    mode http
    bind ${address}:${port}
${externalBinds}${rules}`;
}

/** Ends the metrics frontend with a route to the node exporters. 0.0.0.0 stands for the address that `set-dst` selects. */
function renderNodeMetricsBackend(servers: NonNullable<HaproxyPlan["metrics"]["servers"]>): string {
  const routes = servers.map(
    ({ hostname, internal }) =>
      `    http-request set-var(txn.server) ipv4(${internal}) if { path ${formatNodeMetricsPath(hostname)} }\n`,
  );
  return `    default_backend ${NODE_METRICS_BACKEND}

backend ${NODE_METRICS_BACKEND}
    mode http
    option httpclose
    retries 0
${routes.join("")}    http-request return status 404 unless { var(txn.server) -m found }
    http-request set-dst var(txn.server)
    http-request set-path /metrics
    server exporter 0.0.0.0:${MONITORING_PORTS.node} maxconn 100`;
}
