import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { cluster, lab, runCliOrFail } from "../../../test/cloud/harness/support.ts";
import { visitDuring } from "./measure.ts";
import type { SickSite } from "./site.ts";

const SERVERS = [...cluster.loadBalancers, ...cluster.databases, ...cluster.appServers];

/** Prints the uptime, and then the CPU microseconds of our own services and of keepalived's track scripts. */
const READ_CHECKS_CPU = `cd /sys/fs/cgroup/unified 2>/dev/null || cd /sys/fs/cgroup
cut -d ' ' -f 1 /proc/uptime
own=$(for pid in $(pgrep -x keepalived); do cat /proc/$pid/stat; done | awk '{ sum += $14 + $15 } END { print sum + 0 }')
find system.slice -mindepth 1 -maxdepth 1 -regextype egrep -regex '.*/(system-)?(ha.{1,4}cluster|galera|app-agent|keepalived).*' -printf '%p/cpu.stat\\0' |
  xargs -0r awk -v own=$own '$1 == "usage_usec" { sum += $2 } END { printf "%.0f", sum - own * 10000 }'`;

/** Returns the percentage of a core that the checks use on each idle server. */
export async function measureIdleChecks(seconds: number): Promise<Map<string, number>> {
  const read = async (server: string) => (await lab.sshOrThrow(server, READ_CHECKS_CPU)).split("\n").map(Number);
  const before = await Promise.all(SERVERS.map(read));
  await sleep(seconds * 1000);
  const after = await Promise.all(SERVERS.map(read));
  const change = (index: number, column: number): number => after[index]![column]! - before[index]![column]!;
  return new Map(SERVERS.map((server, index) => [server, change(index, 1) / change(index, 0) / 1e4]));
}

function writeLargeDump(path: string): string {
  const rows = (batch: number): string =>
    Array.from({ length: 2000 }, (_, row) => `(${batch * 2000 + row}, '${crypto.randomUUID().repeat(4)}')`).join();
  const inserts = Array.from({ length: 500 }, (_, batch) => `INSERT INTO orders VALUES ${rows(batch)};\n`);
  writeFileSync(path, `CREATE TABLE orders (id INT PRIMARY KEY, note VARCHAR(200));\n${inserts.join("")}`);
  return path;
}

async function listFailovers(site: SickSite): Promise<string[]> {
  const script = `journalctl -q -o cat -u keepalived -u ha-cluster-outliers -u galera-monitor -u ha-cluster-failover -u patroni |
    grep -E 'Entering MASTER|is ejected|leaves flow control|Killed MariaDB|promoted self' || :`;
  const logs = await Promise.all(SERVERS.map((server) => lab.sshOrThrow(server, script)));
  const events = SERVERS.flatMap(
    (server, index) => logs[index]!.match(/.+/g)?.map((line) => `${server}: ${line}`) ?? [],
  );
  return [...events, `the writer is ${await site.findWriter()}`];
}

/** Keeps every core busy, while it loads a million rows and takes backups. Returns the failovers and ejections. */
export async function listFailoversUnderLoad(site: SickSite, seconds: number, folder: string): Promise<string[]> {
  const dump = writeLargeDump(join(folder, "orders.sql"));
  const before = await listFailovers(site);
  const busyLoops = "for n in $(seq $(nproc)); do systemd-run -q -u busy-$n sh -c 'while :; do :; done'; done";
  const busyServers = [await site.findActiveBalancer(), await site.findWriter(), cluster.appServers[0]!];
  await Promise.all(busyServers.map((server) => lab.sshOrThrow(server, busyLoops)));
  try {
    const figures = await visitDuring(["plain", "read"], async () => {
      const end = Date.now() + seconds * 1000;
      await runCliOrFail("import", site.stack, dump, "--replace", "--skip-end-check", "--yes");
      await lab.runInClientNamespace("curl", cluster.url("ipv4", "/setup.php"));
      await runCliOrFail("backup", site.stack, "now");
      await sleep(Math.max(0, end - Date.now()));
      return undefined;
    });
    for (const [page, { failed, slowest }] of figures)
      console.error(`under load, ${page}: ${failed} failed, the slowest took ${slowest.toFixed(1)} s`);
  } finally {
    await Promise.all(busyServers.map((server) => lab.sshOrThrow(server, "systemctl stop 'busy-*'")));
  }
  const events = await listFailovers(site);
  for (const event of before) if (events.includes(event)) events.splice(events.indexOf(event), 1);
  return events;
}
