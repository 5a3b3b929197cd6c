import { loadavg } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { BalancerTrio } from "../../test/machines/harness/balancerTrio.ts";
import { generateCertificate } from "../../test/machines/harness/load-balancers.ts";
import type { Machine } from "../../test/machines/harness/machine.ts";
import { runSyncOrThrow } from "../../test/machines/harness/shell.ts";
import { Site } from "../../test/machines/harness/site.ts";
import { formatMarkdownTable } from "./report.ts";

const USAGE = `npm run bench:checks -- [--seconds N] [--saturated]
Measures the CPU time of the failover checks on three idle load balancers in containers. Needs root.
Exits with 1 if they use more than 1.5% of a core.
  --seconds N  the length of the measurement (default: 60, or 600 with --saturated)
  --saturated  instead, keep every core busy, replace the certificate and stop all backends; exits with 1 if the VIPs move`;

const MAX_PERCENT = 1.5;

/** Prints the uptime, then the CPU microseconds of the resident checks, of keepalived's track scripts and of keepalived itself. */
const READ_USAGE = `cd /sys/fs/cgroup/unified 2>/dev/null || cd /sys/fs/cgroup
used() { sed -n 's/^usage_usec //p' system.slice/$1.service/cpu.stat; }
own=$(for pid in $(pgrep -x keepalived); do cat /proc/$pid/stat; done | awk '{ sum += $14 + $15 } END { printf "%.0f", sum * 10000 }')
cut -d ' ' -f 1 /proc/uptime
echo $(($(used ha-cluster-checker) + $(used ha-cluster-outliers)))
echo $(($(used keepalived) - own))
echo $own`;

/** Returns the three shares of a core, in percent. */
async function measure(machine: Machine, seconds: number): Promise<number[]> {
  const read = async (): Promise<number[]> => (await machine.output(READ_USAGE)).split("\n").map(Number);
  const [startedAt, ...before] = await read();
  await sleep(seconds * 1000);
  const [endedAt, ...after] = await read();
  return after.map((used, index) => (used - before[index]!) / (endedAt! - startedAt!) / 1e4);
}

async function reportCpuTime(trio: BalancerTrio, seconds: number): Promise<boolean> {
  const active = await trio.untilSettled();
  const shares = await Promise.all(trio.balancers.map((each) => measure(each, seconds)));
  const totals = shares.map(([checker, scripts]) => checker! + scripts!);
  const rows = trio.balancers.map((each, index) => [
    each === active ? "active" : "standby",
    ...[...shares[index]!, totals[index]!].map((percent) => percent.toFixed(2)),
  ]);
  console.log(
    formatMarkdownTable(
      ["load balancer", "resident checks, %", "track scripts, %", "keepalived itself, %", "all checks, %"],
      rows,
    ),
  );
  return totals.every((total) => total <= MAX_PERCENT);
}

/** The busy loops run on the load balancers themselves, where they compete with the checks. */
async function reportMovesUnderLoad(site: Site, trio: BalancerTrio, seconds: number): Promise<boolean> {
  const setBackendLink = (state: string): string =>
    runSyncOrThrow("ip", "-n", `${site.name}-app`, "link", "set", "eth0", state);
  const active = await trio.untilSettled();
  const before = (await trio.listTakeovers()).length;
  for (const each of trio.balancers)
    await each.output("for _ in $(seq $(nproc)); do systemd-run -q sh -c 'while :; do :; done'; done");
  const pause = (): Promise<void> => sleep(seconds * 250);
  await pause();
  const certificate = await generateCertificate(active, "www");
  for (const each of trio.balancers)
    await each.output(`echo '${certificate}' >/etc/haproxy/certs/www.pem && systemctl reload haproxy`);
  await pause();
  setBackendLink("down");
  await pause();
  setBackendLink("up");
  await pause();
  await trio.untilServing();
  const moves = (await trio.listTakeovers()).length - before;
  console.log(`The VIPs moved ${moves} times in ${seconds} s, at a load of ${loadavg()[1]!.toFixed(0)}.`);
  return moves === 0;
}

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { seconds: { type: "string" }, saturated: { type: "boolean" } } });
  const seconds = Number(values.seconds ?? (values.saturated ? 600 : 60));
  if (!(seconds > 0)) throw new Error(USAGE);
  const site = Site.open();
  const trio = await BalancerTrio.boot(site);
  try {
    const hasPassed = await (values.saturated
      ? reportMovesUnderLoad(site, trio, seconds)
      : reportCpuTime(trio, seconds));
    if (!hasPassed) process.exitCode = 1;
  } finally {
    trio.stop();
    site.close();
  }
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
