import { parseArgs } from "node:util";
import { execOrThrow } from "../../clients/process/exec.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { APPLICATIONS } from "../../test/machines/serving/harness/applications.ts";
import { renderCluster } from "../../test/machines/serving/harness/renderCluster.ts";
import {
  buildServingStack,
  ServingCluster,
  SITE_URL,
  WORKERS,
} from "../../test/machines/serving/harness/servingCluster.ts";
import { describeBenchmarkEnvironment } from "./facts.ts";
import { HAND_WRITTEN_LOGGING } from "./handWrittenLogging.ts";
import { computeMinMedianMax, formatMarkdownTable, formatMedianAndRange } from "./report.ts";

/*
 * Compares the throughput of the generated haproxy.cfg with a hand-written one without limits, in front of the same
 * application servers.
 * Usage, as root with wrk installed: npm run bench:serving -- [--runs N] [--seconds N] [RUNTIME…]
 */

const SERVER_COUNT = 3;
const CLIENTS = 100;
const PAGE_MS = 200;
const PATHS = { [`${PAGE_MS} ms page`]: `/?${PAGE_MS}`, "trivial page": "/", "10 kB file": "/files/site.css" };

function renderHandWrittenConfig({ appServers }: Plan): string {
  const servers = appServers.filter(({ group }) => group === "app");
  return `global
    chroot /var/lib/haproxy
    stats socket /run/haproxy/admin.sock level admin
defaults
    mode http
    timeout connect 3s
    timeout client 60s
    timeout server 60s
frontend web-in
    bind :80
${HAND_WRITTEN_LOGGING}    option forwardfor
    http-request set-header X-Forwarded-Proto http
    default_backend web
backend web
    balance roundrobin
    http-reuse always
    option httpchk GET /healthz
${servers.map(({ id, internal, port }) => `    server ${id} ${internal}:${port} check\n`).join("")}`;
}

async function measureRate(cluster: ServingCluster, config: string, path: string, seconds: number): Promise<number> {
  await cluster.balancer.output(`cat >/etc/haproxy/haproxy.cfg <<'END'\n${config}END
systemctl reset-failed haproxy && systemctl restart haproxy`);
  await cluster.waitUntilServing();
  const options = ["-t1", `-c${CLIENTS}`, `-d${seconds}`, "--timeout=30", SITE_URL + path];
  const output = await execOrThrow(...cluster.client.wrapCommand("wrk", ...options));
  const rate = Number(/Requests\/sec: +(\S+)/.exec(output)?.[1]);
  if (!rate || /Non-2xx|Socket errors/.test(output)) throw new Error(`Requests failed:\n${output}`);
  return rate;
}

async function measureRuntime(runtime: string, runs: number, seconds: number): Promise<string[][]> {
  const keys = { appServers: { app: { runtime, ...APPLICATIONS[runtime]!.keys } }, services: { web: { http: 80 } } };
  const current = renderCluster({ stack: buildServingStack(runtime, keys), serverCount: SERVER_COUNT });
  const configs = [current.haproxyConfig, renderHandWrittenConfig(current.plan)];
  const format = (figures: number[], decimals: number) => formatMedianAndRange(computeMinMedianMax(figures), decimals);
  const cluster = await ServingCluster.deploy(current);
  try {
    // keepalived would give up the VIP whenever HAProxy restarts. The journal's rate limit would favor later runs.
    await cluster.balancer.output(`systemctl stop keepalived; ip address replace ${new URL(SITE_URL).host}/32 dev eth0
echo RateLimitBurst=0 >>/etc/systemd/journald.conf; systemctl restart systemd-journald`);
    const rows = [];
    for (const [name, path] of Object.entries(PATHS)) {
      const rates: number[][] = configs.map(() => []);
      for (let run = 0; run < runs; run++)
        for (const [index, config] of configs.entries())
          rates[index]!.push(await measureRate(cluster, config, path, seconds));
      const [ours = [], ...rivals] = rates;
      const ratios = rivals.map((theirs) =>
        format(
          ours.map((rate, run) => rate / theirs[run]!),
          2,
        ),
      );
      rows.push([`${runtime}, ${name}`, format(ours, 0), ...ratios]);
    }
    return rows;
  } finally {
    cluster.site.close();
  }
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    options: { runs: { type: "string", default: "3" }, seconds: { type: "string", default: "3" } },
    allowPositionals: true,
  });
  const unknown = positionals.find((runtime) => !(runtime in APPLICATIONS));
  if (unknown !== undefined)
    throw new Error(`Unknown runtime ${unknown}. Use ${Object.keys(APPLICATIONS).join(", ")}.`);
  await execOrThrow("sh", ["-c", "command -v wrk || { echo 'Run: apt-get install wrk' >&2; exit 1; }"]);
  console.log(formatMarkdownTable(["", "value"], Object.entries(await describeBenchmarkEnvironment())), "\n");
  const rows = [];
  for (const runtime of positionals.length > 0 ? positionals : ["php", "python"])
    rows.push(...(await measureRuntime(runtime, Number(values.runs), Number(values.seconds))));
  console.log(formatMarkdownTable(["", "requests/s", "ratio to hand-written"], rows));
  console.log(
    `\nThe workers could serve the ${PAGE_MS} ms page ${(SERVER_COUNT * WORKERS * 1000) / PAGE_MS} times a second.`,
  );
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
