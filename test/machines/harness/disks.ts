import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import type { Machine } from "./machine.ts";

/** The number of commits per measurement. One client sends them sequentially, so no two can share a flush. */
export const COMMITS = 200;

/**
 * Counts the fsync and fdatasync calls on each machine while `commit` runs.
 * @param user the owner of the processes to trace
 * @param log part of the path of the file that they must flush
 */
async function countFlushes(machines: Machine[], user: string, log: string, commit: () => Promise<unknown>) {
  const onAll = (script: string) => Promise.all(machines.map((each) => each.output(script)));
  await onAll(`pgrep -u ${user} >/run/traced
strace -qq -f -y -e trace=fsync,fdatasync -o /run/flushes -p "$(cat /run/traced)" >/dev/null 2>&1 & echo $! >/run/tracer`);
  const untraced = () => onAll("grep -ls 'TracerPid:.0' $(sed 's|.*|/proc/&/task/*/status|' /run/traced) || :");
  await until("strace to attach", untraced, (outputs) => outputs.join("") === "");
  await commit().finally(() => onAll("read -r pid </run/tracer; kill $pid; tail -s 0.1 --pid $pid -f /dev/null"));
  return (await onAll(`grep -c 'sync(.*${log}' /run/flushes || :`)).map(Number);
}

/**
 * Asserts that every commit is flushed to disk. It counts system calls, because test machines keep their page cache
 * through a simulated power loss.
 * @param standbys machines of which any one may confirm a commit
 * @param commit runs {@link COMMITS} commits, with either the deployed settings or one that is known to flush less
 */
export async function assertFlushed(
  t: TestContext,
  { machines, standbys = [], user, log }: { machines: Machine[]; standbys?: Machine[]; user: string; log: string },
  commit: (useUnsafeSetting: boolean) => Promise<unknown>,
): Promise<void> {
  const count = async (useUnsafeSetting: boolean): Promise<number[]> => {
    const flushes = await countFlushes([...machines, ...standbys], user, log, () => commit(useUnsafeSetting));
    const onStandbys = flushes.splice(machines.length).reduce((sum, each) => sum + each, 0);
    return standbys.length > 0 ? [...flushes, onStandbys] : flushes;
  };
  const [safeFlushes, unsafeFlushes] = [await count(false), await count(true)];
  t.diagnostic(
    `${COMMITS} commits: ${safeFlushes.join(" and ")} flushes; with the bad setting ${unsafeFlushes.join(" and ")}`,
  );
  assert.ok(Math.min(...safeFlushes) >= COMMITS);
  assert.ok(Math.max(...unsafeFlushes) < COMMITS / 2);
}

/** A script that stops a server's daemons and moves `folder` to a small tmpfs. A power-off loses its contents. */
export function moveToSmallDiskScript(role: string, folder: string): string {
  return `/opt/ha-cluster/farewell.sh ${role} && cp -a ${folder} /var/tmp/moved &&
mount -t tmpfs -o size=1g none ${folder} && cp -a /var/tmp/moved/. ${folder}`;
}
