import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { createPlan } from "../../../core/plan/plan.ts";
import { TICKLE_SERVICE, TICKLE_UNIT_FILE } from "../../../core/tiers/app/render/tickle.ts";
import { BalancerTrio } from "../harness/balancerTrio.ts";
import type { Machine } from "../harness/machine.ts";
import { renderBalancerBundles, testNetworkSpec } from "../harness/rendered.ts";
import { Site } from "../harness/site.ts";

/* psql with its default settings waits for a query, while the VIPs move between load balancers with port security. */

const STACK = { database: { engine: "postgresql" } };
const plan = createPlan(testNetworkSpec(STACK));
const { nodes, statusPort, address: vip } = plan.database!;

const STATUS_SCRIPT = "#!/bin/sh\nread -r _\nprintf 'HTTP/1.0 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\n{}'\n";

let site: Site;
let trio: BalancerTrio;
let server: Machine;

/** One machine is both the client and a single PostgreSQL server, whose status port stands in for Patroni's. */
async function bootServer(): Promise<Machine> {
  const machine = await site.boot("app1", ["internal"]);
  await machine.run(`cat >${TICKLE_UNIT_FILE.path}`, TICKLE_UNIT_FILE.text);
  await machine.run("cat >/root/status && chmod +x /root/status", STATUS_SCRIPT);
  await machine.output(`set -e; ip address add ${nodes[0]!.address}/26 dev eth0; ip route add default via ${vip}
    install -d -o postgres /run/data /run/postgresql; cd /; bin=$(echo /usr/lib/postgresql/*/bin)
    runuser -u postgres -- $bin/initdb --no-sync -A trust /run/data
    echo 'host all all samenet trust' >>/run/data/pg_hba.conf
    runuser -u postgres -- $bin/pg_ctl -D /run/data -l /run/data/log -o '-h ${nodes[0]!.address}' start
    systemd-run -q socat TCP-LISTEN:${statusPort},fork,reuseaddr EXEC:/root/status
    systemctl daemon-reload; systemctl start ${TICKLE_SERVICE}`);
  return machine;
}

before(async () => {
  site = Site.open({ cloud: true });
  [trio, server] = await Promise.all([BalancerTrio.boot(site, renderBalancerBundles(STACK)), bootServer()]);
});
after(() => {
  trio.stop();
  site.close();
});

/** Starts a query that takes `seconds`. Returns a function that waits for psql to exit, and returns its output. */
async function startQuery(name: string, seconds: number): Promise<() => Promise<string>> {
  const psql = `psql -XqtA -h ${vip} -U postgres -c`;
  await server.output(
    `(${psql} "SELECT '${name}' FROM pg_sleep(${seconds})"; echo "exit $?") >/run/${name} 2>&1 </dev/null &`,
  );
  const count = `${psql} "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query ~ '${name}'"`;
  await until(
    "the query to run",
    () => server.output(count),
    (running) => running === "1",
  );
  return () =>
    until(
      "psql to exit",
      () => server.output(`cat /run/${name}`),
      (text) => text.includes("exit "),
      { seconds: 60 },
    );
}

async function handOver(active: Machine): Promise<void> {
  await active.output("touch /run/ha-cluster/maintenance");
  await trio.untilServedWithout(active);
  await active.output("rm /run/ha-cluster/maintenance");
}

async function assertErrorAfterPowerFailure(t: TestContext, name: string): Promise<void> {
  const active = await trio.untilSettled();
  const untilExit = await startQuery(name, 600);
  active.powerOff();
  const start = Date.now();
  assert.match(await untilExit(), /server closed the connection unexpectedly|Connection reset by peer/);
  t.diagnostic(`the client got its error after ${Date.now() - start} ms`);
  await active.powerOn();
}

test("a long query survives a planned handover", async () => {
  const active = await trio.untilSettled();
  const untilExit = await startQuery("planned", 20);
  await handOver(active);
  assert.equal(await untilExit(), "planned\nexit 0");
});

test("a waiting client gets an error when the active load balancer loses power", (t) =>
  assertErrorAfterPowerFailure(t, "unplanned"));

test("a waiting client also gets an error while a former master is still draining", async (t) => {
  const former = await trio.untilSettled();
  await startQuery("pooled", 600);
  await handOver(former);
  await former.output("sleep 4; systemctl is-active ha-cluster-drain");
  await assertErrorAfterPowerFailure(t, "draining");
});
