import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import {
  ACCESS_LOG_COLUMNS,
  ACCESS_LOG_FOLDER,
  ACCESS_LOG_PORT,
  ACCESS_LOG_SERVICE,
  ACCESS_LOG_SOCKET,
  type AccessLogColumn,
} from "../plan/accessLog.ts";
import type { Backend, Frontend, HaproxyPlan } from "../plan/haproxy.ts";
import { renderLines } from "./haproxySyntax.ts";

/*
 * haproxy sends each line as a UDP datagram, which never blocks, and still works in a worker that is finishing its
 * requests after a reload. A Unix datagram socket would queue only a few hundred lines.
 */

type LogFormat = Partial<Record<AccessLogColumn, string>>;

/**
 * The parts of a request that are saved until it is logged, with their maximum lengths. They are variables, because
 * captures would renumber those in `extraLines`.
 */
const SAVED_REQUEST_PARTS = {
  host: "req.fhdr(host),bytes(0,255)",
  path: "pathq,bytes(0,2048)",
  referrer: "req.fhdr(referer),bytes(0,1024)",
  userAgent: "req.fhdr(user-agent),bytes(0,512)",
};

/** Fits those parts even if every byte is escaped as \u00XX. */
const MAX_LINE_BYTES = 24_576;

const CONNECTION_FORMAT: LogFormat = {
  time: "%[date(0,ms)]",
  client: "%ci",
  bytes: "%B",
  durationMs: "%Tt",
  service: "%b",
  server: "%s",
  termination: "%ts",
};

const REQUEST_FORMAT: LogFormat = {
  ...CONNECTION_FORMAT,
  status: "%ST",
  method: "%HM",
  durationMs: "%Ta",
  id: "%ID",
  ...Object.fromEntries(Object.keys(SAVED_REQUEST_PARTS).map((name) => [name, `%[var(txn.log_${name}),json]`])),
};

function renderLogFormat(format: LogFormat): string {
  return `"${ACCESS_LOG_COLUMNS.map((column) => format[column] ?? "-").join("\\t")}"`;
}

/** Renders where and how a frontend logs. Its `http-request` rules must precede all others. */
export function renderFrontendLogging({ mode, isPublic }: Frontend, haproxy: HaproxyPlan): string {
  const { accessLogDays, extraLines: { global = [], defaults = [] } = {} } = haproxy;
  const standardFormat = `option ${mode}log`;
  if (!isPublic || accessLogDays === undefined) return renderLines(standardFormat);
  // `no log` keeps client addresses out of the journal, but also removes the operator's own log servers.
  const ownTargets = [...global, ...defaults]
    .map((line) => line.trim())
    .filter((line) => /^log\s+(?!global)\S/.test(line));
  if (accessLogDays === 0) return renderLines("no log", ...ownTargets, ownTargets.length > 0 && standardFormat);
  const format = mode === "http" ? REQUEST_FORMAT : CONNECTION_FORMAT;
  const hasProxies = mode === "http" && haproxy.backends.some(({ headers }) => headers?.trustedProxies.length);
  const requestRules = [
    "unique-id-format %[uuid]",
    "http-request set-header X-Request-ID %[unique-id]",
    ...Object.entries(SAVED_REQUEST_PARTS).map(([name, sample]) => `http-request set-var(txn.log_${name}) ${sample}`),
    hasProxies && "http-request set-var(txn.log_client) src",
  ];
  return renderLines(
    "no log",
    `log 127.0.0.1:${ACCESS_LOG_PORT} len ${MAX_LINE_BYTES} format raw local0`,
    ...ownTargets,
    `log-format ${renderLogFormat({ ...format, ...(hasProxies && { client: "%[var(txn.log_client)]" }) })}`,
    `error-log-format ${renderLogFormat({ ...CONNECTION_FORMAT, ...(mode === "http" && { status: "%ST" }), error: "%[fc_err_str]" })}`,
    ...(mode === "http" ? requestRules : []),
  );
}

/** Renders the rule that logs the client instead of a trusted proxy. It must follow the rules that set X-Real-IP. */
export function renderLoggedClientRule({ headers }: Backend, { accessLogDays = 0 }: HaproxyPlan): string {
  if (accessLogDays === 0 || !headers?.trustedProxies.length) return "";
  return renderLines("http-request set-var(txn.log_client) req.hdr_ip(X-Real-IP)");
}

/** The kernel doubles the buffer, which then holds over ten seconds of lines at 2,000 requests a second. */
const SOCKET_UNIT = `[Unit]
Description=Socket for HAProxy's access log

[Socket]
ListenDatagram=127.0.0.1:${ACCESS_LOG_PORT}
ReceiveBuffer=24M

[Install]
WantedBy=sockets.target
`;

/** Renders the units that store the access log. The service also runs without traffic, to delete old files. */
export function renderAccessLogUnits({ accessLogDays = 0 }: HaproxyPlan): ConfigFile[] {
  if (accessLogDays === 0) return [];
  const service = `[Unit]
Description=Stores HAProxy's access log
Requires=${ACCESS_LOG_SOCKET}
After=${ACCESS_LOG_SOCKET}
Before=haproxy.service
StartLimitIntervalSec=0

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/write-access-log.pl ${ACCESS_LOG_FOLDER} ${accessLogDays}
StandardInput=socket
StandardOutput=journal
Restart=always
RestartSec=1
User=haproxy
LogsDirectory=${ACCESS_LOG_FOLDER.replace("/var/log/", "")}
LogsDirectoryMode=0700
${renderSystemdSandbox({ ProtectSystem: "strict", RestrictAddressFamilies: "AF_UNIX" })}
[Install]
WantedBy=multi-user.target
`;
  return [
    file(`/etc/systemd/system/${ACCESS_LOG_SOCKET}`, SOCKET_UNIT),
    file(`/etc/systemd/system/${ACCESS_LOG_SERVICE}`, service),
  ];
}
