import { hasAsyncWebSockets, hasKnownKeepAlive, isEventDriven } from "../entryPoint.ts";
import { KEEP_ALIVE_SECONDS } from "../runtime.ts";
import { getAppRuntime } from "../runtimes.ts";
import { listSharedUrlPrefixes, listStaticFolders, servesStaticFiles } from "../staticFiles.ts";
import {
  FILES_ONLY,
  MAX_HEADER_COUNT,
  NO_RESPONSE_HEADER,
  PROXIED_APP_ENDPOINT,
  PROXIED_HTTPS_ADDRESS,
  PROXY_ERROR_HEADER,
  PROXY_ERROR_REASONS,
  PROXY_RUNTIME_FOLDER,
  type ProxySettings,
  type ProxyTimeouts,
  SKIP_QUEUE_HEADER,
} from "./proxySettings.ts";

/** The largest request body that HAProxy holds in memory. nginx spools larger ones. */
const MAX_BUFFERED_BODY_BYTES = 16_384;
/** The buffer space for the headers that the load balancers add, and for HAProxy's own data. */
const BUFFER_RESERVE_BYTES = 8192;
const DEFAULT_MAX_HEADER_BYTES = 16_384;

/** The extensions that usually belong to pages. A web server needs no such guess, because it sends pages back. */
const PAGE_EXTENSIONS = "php|jsp|jsf|do|action|x?html?|json|xml";

const CLOSE_AFTER_RESPONSE = "http-response set-header Connection close unless { status 101 }";

type Line = string | false | undefined;

const renderSection = (title: string, ...lines: Line[]): string =>
  `${[title, ...lines.filter(Boolean)].join("\n    ")}\n`;
const formatSocket = (name: string): string => `unix@${PROXY_RUNTIME_FOLDER}/${name}.sock`;

/** Renders the configuration of an application server's HAProxy. start-proxy.sh sets its variables. */
export function renderProxyHaproxy(node: ProxySettings, timeouts: ProxyTimeouts): string {
  const headerBytes = Math.max(DEFAULT_MAX_HEADER_BYTES, node.maxHeaderSize ?? 0);
  const nginxSockets = ["uploads", servesStaticFiles(node) && "static", Boolean(node.shared?.length) && "shared"];
  return [
    renderSection(
      "global",
      "# With one thread, every idle connection can be reused, so the application has no more than maxconn of them.",
      "nbthread 1",
      `stats socket ${PROXY_RUNTIME_FOLDER}/admin.sock level admin`,
      "hard-stop-after 1s",
      `tune.bufsize ${headerBytes + MAX_BUFFERED_BODY_BYTES + BUFFER_RESERVE_BYTES}`,
      `tune.http.maxhdr ${MAX_HEADER_COUNT}`,
      "# The kernel would buffer megabytes for each slow download.",
      "tune.rcvbuf.server 131072",
    ),
    renderDefaults(node),
    renderFrontend(node),
    ...renderAppBackends(node, timeouts),
    renderSingleUseBackend(),
    ...nginxSockets.flatMap((name) =>
      name
        ? [
            renderSection(
              `backend ${name}`,
              name === "uploads" && CLOSE_AFTER_RESPONSE,
              `server nginx ${formatSocket(name)}`,
            ),
          ]
        : [],
    ),
  ].join("\n");
}

/**
 * Renders the `defaults` section. A thread keeps working on a request whose client has left, so that request must keep
 * its slot. With `abortonclose`, impatient clients would take the workers that are reserved for health checks.
 */
function renderDefaults(node: ProxySettings): string {
  return renderSection(
    "defaults",
    "mode http",
    isEventDriven(node) && "option abortonclose",
    "option clitcpka",
    "# Otherwise the kernel holds back each part of a streamed response for 200 ms.",
    "option http-no-delay",
    "http-reuse always",
    "default-server pool-purge-delay 250ms",
    "# The load balancers enforce the timeouts, and close idle connections first.",
    "timeout connect 10s",
    "timeout client 1d",
    "timeout server 1d",
    "timeout tunnel 24d",
    `timeout http-keep-alive ${KEEP_ALIVE_SECONDS}s`,
    ...Object.entries(PROXY_ERROR_REASONS).map(
      ([status, reason]) =>
        `http-error status ${status} content-type text/plain string "${status} ${reason}\\n" hdr Cache-Control no-cache hdr ${PROXY_ERROR_HEADER} 1`,
    ),
  );
}

function renderFrontend(node: ProxySettings): string {
  const { hasWebServer, sendsFilesWithoutThread } = getAppRuntime(node);
  return renderSection(
    "frontend in",
    'bind "${LISTEN_ADDRESS}:${LISTEN_PORT}" id 1',
    `bind ${formatSocket("return")} id 2`,
    "acl new so_id 1",
    `acl file path -i -m reg '[.](?!(${hasWebServer ? "php" : PAGE_EXTENSIONS})$)[a-z0-9]{1,8}$'`,
    `acl limited req.hdr(${SKIP_QUEUE_HEADER}) -m found`,
    `acl upload req.hdr_val(content-length) gt ${MAX_BUFFERED_BODY_BYTES}`,
    "acl upload req.hdr(transfer-encoding) -m found",
    `http-request wait-for-body time 1h if { req.hdr_val(content-length) 1:${MAX_BUFFERED_BODY_BYTES} }`,
    ...(hasWebServer
      ? [
          `http-request set-dst ipv4(${PROXIED_APP_ENDPOINT.internal})`,
          `http-request set-dst ipv4(${PROXIED_HTTPS_ADDRESS}) if { req.hdr(x-forwarded-proto) -m str https }`,
        ]
      : []),
    ...renderResponseRules(node),
    'use_backend uploads if upload new !limited !{ req.hdr_val(content-length) gt "${SPOOL_FILE_LIMIT}" }',
    ...renderFolderRules(node),
    "# Health checks and clients of TCP services",
    "use_backend direct unless { req.hdr(x-forwarded-for) -m found }",
    "use_backend once if new !{ method GET HEAD OPTIONS }",
    "use_backend unqueued if limited",
    hasAsyncWebSockets(node) && "use_backend unqueued if { req.hdr(upgrade) -i websocket }",
    (isEventDriven(node) || node.jar !== undefined) &&
      "use_backend unqueued if { req.hdr(accept) -i text/event-stream }",
    (isEventDriven(node) || sendsFilesWithoutThread) && "use_backend unqueued if file METH_GET",
    hasWebServer && `use_backend files if file METH_GET !upload !{ req.hdr(${FILES_ONLY.header}) -m found }`,
    "default_backend workers",
  );
}

/**
 * Renders the rules that replace a response with a 502. A header that names a file is left only if no web server has
 * sent that file. The `debug` converter logs it, without the cost of a log line for every request.
 */
function renderResponseRules(node: ProxySettings): Line[] {
  const fail = "http-response return status 502 default-errorfiles if";
  const hints = {
    "X-Sendfile": "it works only with PHP and status 200",
    "X-Accel-Redirect": "it works only for a GET request in a group that maps / in static",
  };
  const hasNoResponse = (value: number): string => `{ res.hdr(${NO_RESPONSE_HEADER}) -m str ${value} }`;
  return [
    ...Object.entries(hints).flatMap(([header, hint]) => {
      const isLeft = `{ res.hdr_cnt(${header}) gt 0 } new`;
      const log = `debug("'Cannot send the file in ${header}; ${hint}'",stderr)`;
      return [
        `${fail} ${isLeft} !{ status 304 } !{ method HEAD } { res.fhdr(${header}),${log} -m found }`,
        `http-response del-header ${header} if ${isLeft}`,
      ];
    }),
    ...(getAppRuntime(node).hasWebServer
      ? [`${fail} ${hasNoResponse(1)} !${hasNoResponse(0)}`, `http-response del-header ${NO_RESPONSE_HEADER}`]
      : []),
  ];
}

/**
 * Renders the backend for requests that must not run twice. If a reused connection closes without a response, HAProxy
 * closes the client's too, which tells the client to repeat the request. HAProxy 3.0 sends a 502 only if the server's
 * connection is new, and 2.6 only if the client's is. So these requests pass through HAProxy again on a new connection.
 * Closing the load balancer's connection makes its next one new as well; see `renderServerQueueRules`.
 */
function renderSingleUseBackend(): string {
  return renderSection(
    "backend once",
    "option http-server-close",
    CLOSE_AFTER_RESPONSE,
    `server self ${formatSocket("return")}`,
  );
}

/** Renders the rules that pass requests for static and shared files to nginx. */
function renderFolderRules(node: ProxySettings): Line[] {
  const { known, likely } = listSharedUrlPrefixes(node);
  const renderRule = (backend: string, condition: string): string =>
    `use_backend ${backend} if ${condition} new METH_GET !{ path -m end / }`;
  const isBelow = (prefix: string): string => `{ path,url_dec -m beg ${prefix} }`;
  return [
    ...known.map((prefix) => renderRule("shared", isBelow(prefix))),
    ...likely.map((prefix) => renderRule("shared", `${isBelow(prefix)} file`)),
    // nginx normalizes such a path, after which it can lead into any of the folders.
    servesStaticFiles(node) &&
      renderRule(known.length > 0 ? "shared" : "static", "{ path,url_dec -m sub // /./ /../ }"),
    ...listStaticFolders(node).map(({ prefix }) =>
      // Pages pass through nginx too, for X-Accel-Redirect. On HEAD, it would mistake 103 Early Hints for the response.
      prefix === "/"
        ? "use_backend static if new { method GET } !{ path / } || new METH_GET file"
        : renderRule("static", isBelow(prefix)),
    ),
  ];
}

function renderAppBackends(node: ProxySettings, { queue, server: serverTimeout }: ProxyTimeouts): string[] {
  const { hasWebServer, runsImages } = getAppRuntime(node);
  const { internal, port } = PROXIED_APP_ENDPOINT;
  // Applications may grant privileges to clients on the loopback address. Those with `static` expect their proxy there.
  const source = servesStaticFiles(node) ? "" : ' source "${LISTEN_ADDRESS}"';
  // 0.0.0.0 stands for the address that `set-dst` selected.
  const server = `server app ${hasWebServer ? "0.0.0.0" : internal}:${runsImages ? '"${APP_PORT}"' : port}${source}`;
  const close = !hasKnownKeepAlive(node) && "option http-server-close";
  // An event loop has no workers to run out of, and any request may turn out to be a stream or a long poll.
  const hasQueue = !(isEventDriven(node) && node.capacity.isAutoSized);
  const backends = [
    renderSection(
      "backend workers",
      close,
      `timeout queue ${queue}s`,
      `timeout server ${serverTimeout}s`,
      hasQueue && 'http-request deny deny_status 503 if { queue ge "${QUEUE_LIMIT}" }',
      hasWebServer && `http-request del-header ${FILES_ONLY.header}`,
      hasQueue ? `${server} maxconn "\${REQUEST_LIMIT}"` : server,
    ),
    renderSection("backend unqueued", close, server),
    renderSection(
      "backend direct",
      "# An idle connection could occupy a worker, or delay a restart.",
      "option http-server-close",
      CLOSE_AFTER_RESPONSE,
      server,
    ),
  ];
  if (!hasWebServer) return backends;
  const files = renderSection(
    "backend files",
    `# The web server answers ${FILES_ONLY.status} if the path leads to a script. The retry then joins the queue.`,
    `http-request set-header ${FILES_ONLY.header} ${FILES_ONLY.status}`,
    "balance first",
    `retry-on conn-failure ${FILES_ONLY.status}`,
    "retries 1",
    "option redispatch 1",
    server,
    `server queue ${formatSocket("return")}`,
  );
  return [...backends, files];
}
