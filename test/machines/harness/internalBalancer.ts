import assert from "node:assert/strict";
import type { PlannedLoadBalancer } from "../../../core/plan/plan.ts";
import { renderHaproxy } from "../../../core/tiers/balancer/render/haproxy.ts";
import { listRequiredLuaFiles } from "../../../core/tiers/balancer/render/requestQueue.ts";
import { assertDone } from "./databases.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

/** Boots a machine with the internal VIP, and only the HAProxy sections whose names start with `namePrefix`. */
export async function bootInternalBalancer(
  site: Site,
  { haproxy, internal }: PlannedLoadBalancer,
  vip: string,
  namePrefix: string,
): Promise<Machine> {
  const machine = await site.boot("lb1", ["internal"]);
  const filterByPrefix = <T extends { name: string }>(all: T[]): T[] =>
    all.filter(({ name }) => name.startsWith(namePrefix));
  const part = { ...haproxy, frontends: filterByPrefix(haproxy.frontends), backends: filterByPrefix(haproxy.backends) };
  await machine.output(`ip addr add ${internal}/26 dev eth0 && ip addr add ${vip}/32 dev eth0`);
  for (const { path, text } of listRequiredLuaFiles(part)) assertDone(await machine.run(`cat >${path}`, text));
  assertDone(await machine.run("cat >/etc/haproxy/haproxy.cfg && systemctl start haproxy", renderHaproxy(part)));
  return machine;
}

/** Starts twenty clients within two seconds, each on a new connection, and asserts that all print `expected`. */
export async function assertNewClientsWait(
  runAsClient: (script: string) => Promise<string>,
  command: string,
  expected: string,
): Promise<void> {
  const output = await runAsClient(`for _ in $(seq 20); do ${command} & sleep 0.1; done; wait`);
  assert.deepEqual(output.split("\n"), Array<string>(20).fill(expected));
}

export async function assertNoServerMarkedDown(balancer: Machine, work: () => Promise<unknown>): Promise<void> {
  const countOutages = () =>
    balancer.output("/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat -1 4 -1' | cut -d , -f 1,2,23");
  const before = await countOutages();
  await work();
  assert.equal(await countOutages(), before);
}
