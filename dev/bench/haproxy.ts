import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { execOrThrow } from "../../clients/process/exec.ts";
import { until } from "../../clients/process/poll.ts";
import { ACCESS_LOG_PORT } from "../../core/tiers/balancer/plan/accessLog.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderLoadBalancerFiles } from "../../core/tiers/balancer/render/balancerFiles.ts";
import { installFiles } from "../../test/daemons/installFiles.ts";
import { VIP } from "../../test/daemons/harness/haproxySandbox.ts";
import { findImage } from "../../test/machines/harness/image.ts";
import { ipv4Only, specOf } from "../../test/support/specs.ts";
import { describeBenchmarkEnvironment } from "./facts.ts";
import { HAND_WRITTEN_LOGGING } from "./handWrittenLogging.ts";
import { computeMinMedianMax, formatMarkdownTable, formatMedianAndRange } from "./report.ts";

/*
 * Compares HAProxy's CPU time per request with the generated haproxy.cfg and with a minimal hand-written one
 * that logs the same fields.
 * Usage, as root with wrk installed: npm run bench:haproxy -- [--runs N] [--seconds N]
 */

const CASES = [
  { name: "HTTP, keep-alive", scheme: "http", connection: "keep-alive" },
  { name: "HTTP, new connections", scheme: "http", connection: "close" },
  { name: "TLS, keep-alive", scheme: "https", connection: "keep-alive" },
  { name: "TLS, new connections", scheme: "https", connection: "close" },
];

/** Typical request headers. The cost of a header rule grows with their number. */
const REQUEST_HEADERS = [
  "User-Agent: Mozilla/5.0 (X11; Linux x86_64)",
  "Referer: https://www.example.com/products",
  "Accept: text/html,*/*;q=0.8",
  "Accept-Language: en",
  "Accept-Encoding: gzip",
  "Cookie: session=0123456789abcdef",
];

const PLAN = createPlan(specOf(ipv4Only()));
const SERVERS = PLAN.appServers.map(({ internal, port }) => `${internal}:${port}`);

const DEFAULTS_SECTION = `defaults
    mode http
    timeout connect 3s
    timeout client 60s
    timeout server 60s
`;

const HAND_WRITTEN_CONFIG = `global
    chroot /var/lib/haproxy
    ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets
    ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20
    ssl-default-bind-curves X25519:P-256
${DEFAULTS_SECTION}frontend web-in
    bind ${VIP}:80
    bind ${VIP}:443 ssl crt /etc/haproxy/certs/www.pem alpn h2,http/1.1
${HAND_WRITTEN_LOGGING}    option forwardfor
    default_backend web
backend web
    balance roundrobin
    http-reuse always
    option httpchk GET /healthz
${SERVERS.map((server, index) => `    server app${index} ${server} check\n`).join("")}`;

/** A second HAProxy, whose CPU time is not counted, acts as the application servers and discards the log. */
const APPLICATION_CONFIG = `${DEFAULTS_SECTION}frontend application
    bind ${SERVERS.join(",")}
    http-request return status 200 content-type text/plain string ok
log-forward syslog
    dgram-bind 127.0.0.1:${ACCESS_LOG_PORT}
`;

/** Returns the CPU time of all threads of a process, in microseconds. */
function readCpuTime(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8")) / 1000)
    .reduce((sum, each) => sum + each);
}

/** Starts HAProxy in a new network namespace, with the given configuration or else the generated one. */
function startHaproxy(config?: string) {
  const node = PLAN.loadBalancers[0]!;
  const tree = installFiles(renderLoadBalancerFiles(PLAN, node), findImage("debian-12"));
  mkdirSync(tree.hostPath("/run/haproxy"), { recursive: true });
  if (config !== undefined) tree.write("/etc/haproxy/haproxy.cfg", config);
  tree.write("/application.cfg", APPLICATION_CONFIG);
  const haproxy = tree.start(
    "haproxy -db -f /etc/haproxy/haproxy.cfg",
    ...[VIP, `${node.internal}/24`].map((address) => `ip addr add ${address} dev lo`),
    // Without TIME-WAIT sockets, a run does not slow down the next one.
    "sysctl -qw net.ipv4.tcp_max_tw_buckets=0",
    `chroot ${tree.hostPath("")} haproxy -D -p /application.pid -f /application.cfg`,
  );
  return {
    async measureCpuPerRequest({ scheme, connection }: (typeof CASES)[number], seconds: number): Promise<number> {
      await until(
        "haproxy to listen",
        () => Promise.resolve(haproxy.runInNetwork("ss -Hltn")),
        (listeners) => listeners.includes(`${VIP}:443`),
      );
      const headers = [...REQUEST_HEADERS, `Connection: ${connection}`].map((each) => `-H '${each}'`).join(" ");
      const before = readCpuTime(haproxy.pid);
      const output = haproxy.runInNetwork(`wrk -t1 -c24 -d${seconds} ${headers} ${scheme}://${VIP}/`);
      const requests = Number(/(\d+) requests in/.exec(output)?.[1]);
      if (!requests || output.includes("Non-2xx")) throw new Error(`Requests failed:\n${output}${haproxy.output}`);
      return (readCpuTime(haproxy.pid) - before) / requests;
    },
    async stop(): Promise<void> {
      await haproxy.stop();
      process.kill(Number(tree.read("/application.pid")));
      tree.remove();
    },
  };
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { runs: { type: "string", default: "7" }, seconds: { type: "string", default: "2" } },
  });
  await execOrThrow("sh", ["-c", "command -v wrk || { echo 'Run: apt-get install wrk' >&2; exit 1; }"]);
  console.log(formatMarkdownTable(["", "value"], Object.entries(await describeBenchmarkEnvironment())), "\n");
  const [generated, handWritten] = [startHaproxy(), startHaproxy(HAND_WRITTEN_CONFIG)];
  const format = (figures: number[], decimals: number) => formatMedianAndRange(computeMinMedianMax(figures), decimals);
  try {
    const rows = [];
    for (const each of CASES) {
      const generatedTimes: number[] = [];
      const handWrittenTimes: number[] = [];
      for (let run = 0; run < Number(values.runs); run++) {
        generatedTimes.push(await generated.measureCpuPerRequest(each, Number(values.seconds)));
        handWrittenTimes.push(await handWritten.measureCpuPerRequest(each, Number(values.seconds)));
      }
      const ratios = generatedTimes.map((time, run) => time / handWrittenTimes[run]!);
      rows.push([each.name, format(generatedTimes, 1), format(handWrittenTimes, 1), format(ratios, 2)]);
    }
    console.log(formatMarkdownTable(["CPU per request, µs", "generated", "hand-written", "ratio"], rows));
  } finally {
    await Promise.all([generated.stop(), handWritten.stop()]);
  }
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
