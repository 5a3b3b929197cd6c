import { renderSystemdSandbox } from "../../../base/confinement.ts";
import { type ConfigFile, file, SERVER_SCRIPTS_DIR } from "../../../base/file.ts";
import type { Backend, HaproxyPlan } from "../plan/haproxy.ts";
import { renderLines } from "./haproxySyntax.ts";

/* Renders what outliers.pl needs to eject an application server that does clearly worse than its peers. */

export const OUTLIERS_SERVICE = "ha-cluster-outliers.service";

/** Has a line for each backend whose servers may be ejected, which starts with its name. */
export const OUTLIERS_FILE = "/etc/ha-cluster/outliers";

const RING = "responses";

/** For each backend, at most. */
const SAMPLES_PER_SECOND = 100;

/** The fields that outliers.pl reads. It probes no path that may have been cut off. */
const REQUEST_FIELDS = [
  "req.hdr_ip(X-Real-IP),ipmask(32,48)",
  "method",
  "req.hdr(X-Forwarded-Proto)",
  "req.hdr(Host),bytes(0,255)",
  "pathq,bytes(0,300)",
];

/** Renders the ring buffer for samples of the responses. It must precede the backends that write to it. */
export function renderResponseRing({ backends }: HaproxyPlan): string[] {
  return backends.some(({ outliers }) => outliers) ? [`ring ${RING}\n${renderLines("format raw", "size 131072")}`] : [];
}

/**
 * Renders the rules that repeat a safe request on another server if its connection breaks, and that sample the
 * responses. They must follow the rules that set X-Real-IP.
 */
export function renderOutlierRules({ outliers }: Backend): string {
  if (!outliers) return "";
  const request = REQUEST_FIELDS.map((field) => `%[${field}]`).join(" ");
  return renderLines(
    "retry-on conn-failure empty-response",
    "http-request disable-l7-retry unless { method GET HEAD OPTIONS }",
    "http-request set-var(txn.rate) be_sess_rate",
    `http-request set-var-fmt(txn.sample) "${request}" if { rand(10000),mul(txn.rate) lt ${10_000 * SAMPLES_PER_SECOND} }`,
    'http-after-response set-var-fmt(txn.sample) "%rt %b %s %ST %Tr %[var(txn.sample)]" if { var(txn.sample) -m found }',
    `http-after-response unset-var(txn.sample) if { var(txn.sample),debug(sample,${RING}) -m found }`,
  );
}

export function renderOutlierFiles({ backends }: HaproxyPlan): ConfigFile[] {
  const lines = backends.flatMap(({ name, outliers, agent }) =>
    outliers ? [`${name} ${outliers.group} ${outliers.homePage ?? "-"} ${agent?.port ?? "-"}\n`] : [],
  );
  if (lines.length === 0) return [];
  return [file(OUTLIERS_FILE, lines.join("")), file(`/etc/systemd/system/${OUTLIERS_SERVICE}`, UNIT)];
}

/** Nothing else would return an ejected server, so that happens whenever the service ends or hangs. `ss --kill` needs CAP_NET_ADMIN. */
const UNIT = `[Unit]
Description=Ejects application servers that do worse than their peers
After=haproxy.service
StartLimitIntervalSec=0

[Service]
ExecStart=${SERVER_SCRIPTS_DIR}/outliers.pl
ExecStopPost=-${SERVER_SCRIPTS_DIR}/outliers.pl release
Restart=always
RestartSec=1
WatchdogSec=45
WatchdogSignal=SIGKILL
CapabilityBoundingSet=CAP_NET_ADMIN
${renderSystemdSandbox()}
[Install]
WantedBy=multi-user.target
`;
