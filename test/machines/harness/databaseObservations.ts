import { until } from "../../../clients/process/poll.ts";
import type { DatabaseEngine } from "../../../core/tiers/database/engine.ts";
import { readSlowQueries } from "../../../commands/logs/printAppLogs.ts";
import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";
import type { TestDatabaseCluster } from "./rendered-databases.ts";

/** Changes the memory size that a database server's scripts read. */
export async function fakeMemory(server: Machine, gib: number): Promise<void> {
  await server.output(`echo 'MemTotal: ${gib * 1024 * 1024} kB' >/etc/meminfo
sed -i 's|/proc/meminfo|/etc/meminfo|' /opt/ha-cluster/database-sizes.sh`);
}

/** Returns what `ha-cluster logs --slow-queries` prints for one server. */
export async function readSlowQueryLog(server: Machine, engine: DatabaseEngine, since?: string): Promise<string> {
  let text = "";
  const entries = readSlowQueries("db", engine, since === undefined ? {} : { since }, async function* (command) {
    const { stdout } = assertDone(await server.run(command));
    yield* stdout.split("\n").filter(Boolean);
  });
  for await (const entry of entries) text += entry.text;
  return text;
}

export function waitForSlowQuery(server: Machine, engine: DatabaseEngine, word: string): Promise<string> {
  const read = () => readSlowQueryLog(server, engine);
  return until(`${word} to be logged`, read, (text) => text.includes(word), { seconds: 30 });
}

/** Runs the metrics collectors, and returns the database's metrics without their common prefix. */
export async function collectDatabaseMetrics(server: Machine): Promise<Record<string, number>> {
  const text = await server.output(`mkdir -p /etc/prometheus/ha-cluster && cd /etc/prometheus/ha-cluster
echo ROLE=database >settings && /opt/ha-cluster/write-metrics.sh health && /opt/ha-cluster/write-metrics.sh slow
rm settings && cat /run/ha-cluster-metrics/*.prom`);
  const metrics = text.matchAll(/^ha_cluster_database_(\w+)\{\} (.*)$/gm);
  return Object.fromEntries([...metrics].map(([, name, value]) => [name!, Number(value)]));
}

/** Counts how often `word` appears in a node's network traffic while `happens` runs. */
export async function countInTraffic(
  cluster: TestDatabaseCluster,
  at: number,
  word: string,
  happens: () => Promise<unknown>,
): Promise<number> {
  const server = cluster.servers[at]!;
  await server.output(
    "rm -f /wire; systemd-run -q --collect -u listens tcpdump -Z root -B 200000 --immediate-mode -Ui eth0 -w /wire",
  );
  await until("tcpdump to start capturing", () => server.output("find /wire -size +1 || :"), Boolean, { seconds: 30 });
  await happens();
  const count = async (text: string) => Number(await server.output(`grep -aoF ${text} /wire | wc -l`));
  await cluster.runAsClient(`curl -s http://${cluster.address(at)}:${cluster.plan.database!.statusPort}/the-last-word`);
  await until("the end marker to appear in the capture", () => count("the-last-word"), Boolean, { seconds: 30 });
  await server.output("systemctl stop listens");
  return count(word);
}
