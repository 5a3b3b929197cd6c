import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../dev/harness/lab/paths.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { HaproxySandbox } from "./harness/haproxySandbox.ts";
import { prepareReleaseRoots } from "./harness/roots.ts";

test("a client is disconnected if the writer goes down while HAProxy 3.0 connects to it", async () => {
  const planned = createPlan(specOf(dualStack()));
  const { address, port, nodes } = planned.database!;
  const writer = nodes[0]!;
  for (const { haproxy } of planned.loadBalancers) {
    haproxy.timers = { ...haproxy.timers, connect: 5 };
    // As if the writer had died just after it answered HAProxy's probe.
    for (const backend of haproxy.backends) delete backend.waitsFor;
  }
  const sandbox = await HaproxySandbox.open(planned, (await prepareReleaseRoots())["debian-13"]);
  try {
    const ask = `sh ${join(ROOT, "core/push/server/ask.sh")} unix ${sandbox.tree.hostPath("/run/haproxy/admin.sock")}`;
    const server = `database/${writer.hostname}`;
    const output = sandbox.run(`ip addr add ${address} dev lo
      ip link add dead type veth peer name void && ip link set dead up && ip link set void up
      ip route add ${writer.address} dev dead && ip neigh add ${writer.address} lladdr 02:00:00:00:00:01 dev dead
      ${ask} 'disable health ${server}; set server ${server} health up' >/dev/null
      curl -s --noproxy '*' --max-time 20 gopher://${address}:${port} -w '%{exitcode}' &
      timeout 15 sh -c 'until ss -Htn state syn-sent dst ${writer.address}:${port} | grep -q .; do sleep 0.1; done'
      echo connecting
      ${ask} 'shutdown sessions server ${server}' >/dev/null && wait`);
    // curl exits with 0 if the connection is closed, and with 56 if it is reset.
    assert.match(output, /^connecting\n(0|56)$/);
  } finally {
    await sandbox.close();
  }
});
