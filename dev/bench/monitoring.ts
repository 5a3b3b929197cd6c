import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ensureDeployed } from "../../test/cloud/harness/ensureDeployed.ts";
import { CLIENT, cluster, lab, stackFile } from "../../test/cloud/harness/support.ts";
import { temporaryFolder } from "../../test/support/folder.ts";
import { formatMarkdownTable } from "./report.ts";

const USAGE = `npm run bench:monitoring -- [--seconds N] [--running]
Measures the memory and CPU time of monitoring on the lab's idle nine-server cluster. The lab must be up.
  --seconds N  the length of the measurement (default: 600, which includes one run of the slow checks)
  --running    measure the test cluster as it is, instead of deploying it with alerts`;

/** Prints the uptime, then the CPU microseconds of monitoring and of all other services, then monitoring's RSS in KiB. */
const READ_USAGE = `cd /sys/fs/cgroup/unified 2>/dev/null || cd /sys/fs/cgroup
cut -d ' ' -f 1 /proc/uptime
sed -n 's/^usage_usec //p' monitoring.slice/cpu.stat system.slice/cpu.stat
for pid in $(cat monitoring.slice/prometheus*/cgroup.procs); do cat /proc/$pid/status; done | awk '/^VmHWM/ { sum += $2 } END { print sum }'`;

async function readUsage(server: string) {
  const values = (await lab.sshOrThrow(server, READ_USAGE)).trim().split("\n").map(Number);
  if (values.length !== 4) throw new Error(`Cannot read the control groups of ${server}. Does it run monitoring?`);
  const [uptime, monitoring, others, kibibytes] = values as [number, number, number, number];
  return { uptime, monitoring, others, kibibytes };
}

async function measureServer(server: string, seconds: number): Promise<string[]> {
  const start = await readUsage(server);
  await sleep(seconds * 1000);
  const end = await readUsage(server);
  const toPercent = (key: "monitoring" | "others"): number =>
    (end[key] - start[key]) / (end.uptime - start.uptime) / 1e4;
  const figures = [toPercent("monitoring"), toPercent("monitoring") / toPercent("others")];
  return [server, ((end.kibibytes * 1024) / 1e6).toFixed(0), ...figures.map((each) => each.toFixed(2))];
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { seconds: { type: "string", default: "600" }, running: { type: "boolean" } },
  });
  const seconds = Number(values.seconds);
  if (!(seconds > 0)) throw new Error(USAGE);
  if (!values.running) {
    const folder = temporaryFolder();
    const email = { to: ["ops@acme.example"], from: "cluster@acme.example", host: CLIENT.ipv4 };
    await ensureDeployed(stackFile().set("monitoring", { alerts: { email } }), folder.path).finally(() =>
      folder.remove(),
    );
  }
  const servers = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];
  const rows = await Promise.all(servers.map((server) => measureServer(server, seconds)));
  console.log(formatMarkdownTable(["server", "peak RSS, MB", "% of a core", "ratio to all other services"], rows));
}

main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
});
