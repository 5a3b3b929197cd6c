import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { BalancerTrio } from "../test/machines/harness/balancerTrio";
import type { Machine } from "../test/machines/harness/machine";
import { Site } from "../test/machines/harness/site";
import { formatMarkdownTable } from "./report";

const USAGE = `npm run bench:checks -- [--seconds N]
Measures the CPU time of the failover checks on three idle load balancers in containers. Needs root.
Exits with 1 if they use more than 1% of a core.
  --seconds N  the length of the measurement (default: 60)`;

const MAX_PERCENT = 1;

/** Prints the uptime, then the CPU microseconds of the checker, of keepalived's track scripts and of keepalived itself. */
const READ_USAGE = `cd /sys/fs/cgroup/unified 2>/dev/null || cd /sys/fs/cgroup
used() { sed -n 's/^usage_usec //p' system.slice/$1.service/cpu.stat; }
own=$(for pid in $(pgrep -x keepalived); do cat /proc/$pid/stat; done | awk '{ sum += $14 + $15 } END { printf "%.0f", sum * 10000 }')
cut -d ' ' -f 1 /proc/uptime
used ha-cluster-checker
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

async function main(): Promise<void> {
  const { values } = parseArgs({ options: { seconds: { type: "string", default: "60" } } });
  const seconds = Number(values.seconds);
  if (!(seconds > 0)) throw new Error(USAGE);
  const site = Site.open();
  const trio = await BalancerTrio.boot(site);
  try {
    const active = await trio.untilSettled();
    const shares = await Promise.all(trio.balancers.map((each) => measure(each, seconds)));
    const totals = shares.map(([checker, scripts]) => checker! + scripts!);
    const rows = trio.balancers.map((each, index) => [
      each === active ? "active" : "standby",
      ...[...shares[index]!, totals[index]!].map((percent) => percent.toFixed(2)),
    ]);
    console.log(
      formatMarkdownTable(
        ["load balancer", "checker, %", "track scripts, %", "keepalived itself, %", "all checks, %"],
        rows,
      ),
    );
    if (!totals.every((total) => total <= MAX_PERCENT)) process.exitCode = 1;
  } finally {
    trio.stop();
    site.close();
  }
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
