import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { until } from "../../../clients/poll";
import type { Machine } from "./machine";

/** Of one client, one after the other: no two can share a flush. */
export const COMMITS = 200;

/** @param user whose processes are watched @param log a part of the path of what they have to flush */
async function flushesOf(machines: Machine[], user: string, log: string, commit: () => Promise<unknown>) {
  const onAll = (script: string) => Promise.all(machines.map((each) => each.output(script)));
  await onAll(`pgrep -u ${user} >/run/traced
strace -qq -f -y -e trace=fsync,fdatasync -o /run/flushes -p "$(cat /run/traced)" >/dev/null 2>&1 & echo $! >/run/tracer`);
  const untraced = () => onAll("grep -ls 'TracerPid:.0' $(sed 's|.*|/proc/&/task/*/status|' /run/traced) || :");
  await until("strace", untraced, (said) => said.join("") === "");
  await commit().finally(() => onAll("read -r pid </run/tracer; kill $pid; tail -s 0.1 --pid $pid -f /dev/null"));
  return (await onAll(`grep -c 'sync(.*${log}' /run/flushes || :`)).map(Number);
}

/**
 * Machines of the tests keep their page cache when they lose their power, so calls of the kernel are counted.
 *
 * @param commit makes {@link COMMITS}: as it is set up, then with a setting that is known to flush less
 */
export async function assertFlushed(
  t: TestContext,
  { machines, user, log }: { machines: Machine[]; user: string; log: string },
  commit: (careless: boolean) => Promise<unknown>,
): Promise<void> {
  const good = await flushesOf(machines, user, log, () => commit(false));
  const bad = await flushesOf(machines, user, log, () => commit(true));
  t.diagnostic(`${COMMITS} commits: ${good.join(" and ")} flushes; with the bad setting ${bad.join(" and ")}`);
  assert.ok(Math.min(...good) >= COMMITS);
  assert.ok(Math.max(...bad) < COMMITS / 2);
}

/** Stops a server, and moves this folder to a file system that can be filled. It does not outlast the power. */
export function ontoSmallDisk(role: string, folder: string): string {
  return `/opt/ha-cluster/farewell.sh ${role} && cp -a ${folder} /var/tmp/moved &&
mount -t tmpfs -o size=1g none ${folder} && cp -a /var/tmp/moved/. ${folder}`;
}
