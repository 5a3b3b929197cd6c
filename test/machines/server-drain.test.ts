import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { after, before, test, type TestContext } from "node:test";
import { setTimeout } from "node:timers/promises";
import { until } from "../../clients/process/poll.ts";
import type { DrainRecord } from "../../clients/ssh/balancers/rotationState.ts";
import {
  drainServers,
  type ServerDrainActions,
  queryBackendStatesByBalancer,
  returnToRotation,
} from "../../commands/server/drain.ts";
import {
  listReachableBalancers,
  countOpenConnections,
  formatBackendStatusTable,
} from "../../commands/server/messages.ts";
import { SlowAppServer } from "./harness/app.ts";
import { replaceOrThrow } from "./harness/bundles.ts";
import {
  ExternalClient,
  assertDone,
  countMasterTransitions,
  ensureInitialMaster,
  generateCertificate,
  balancerSecretsBundle,
  listHeldVips,
} from "./harness/load-balancers.ts";
import type { Machine } from "./harness/machine.ts";
import { RENDERED_APP_ADDRESS, RENDERED_VIPS, renderBalancerBundles } from "./harness/rendered.ts";
import { Site } from "./harness/site.ts";

const URL = "http://203.0.113.48";
const [FIRST_APP, SECOND_APP, THIRD_APP] = ["dev-app-dc1-1", "dev-app-dc2-1", "dev-app-dc3-1"] as const;
const [FIRST_DATABASE, SECOND_DATABASE] = ["dev-db-dc1", "dev-db-dc2"] as const;
const DATABASES = ["198.51.100.213", "198.51.100.214"];
const NO_WAIT = { seconds: 0, force: false };

let site: Site;
let lb1: Machine, lb2: Machine;
let client: ExternalClient;
let app: SlowAppServer;
let actions: ServerDrainActions;
const messages: string[] = [];

before(async () => {
  site = Site.open();
  client = ExternalClient.create(site);
  app = await SlowAppServer.start(site, RENDERED_APP_ADDRESS, "198.51.100.224", "198.51.100.225", ...DATABASES);
  [lb1, lb2] = await Promise.all([
    site.boot("lb1", ["external", "internal"]),
    site.boot("lb2", ["external", "internal"]),
  ]);
  const secrets = balancerSecretsBundle(await generateCertificate(lb1, "www"));
  const bundles = renderBalancerBundles();
  for (const [index, machine] of [lb1, lb2].entries()) {
    assertDone(await machine.push("load-balancer", "secrets", secrets));
    assertDone(await machine.push("load-balancer", "files", bundles[index]!));
  }
  await ensureInitialMaster(lb1, [lb2], RENDERED_VIPS);
  actions = {
    balancers: ["lb1", "lb2"],
    runRotationScript: (name, words) => (name === "lb1" ? lb1 : lb2).run(`/opt/ha-cluster/rotation.sh ${words}`),
    log: (text) => messages.push(text),
    signal: new AbortController().signal,
  };
  await until("all servers are up", statuses, (seen) => seen.join() === "UP,UP,UP,UP,UP,UP", { seconds: 30 });
});
after(() => {
  app.stop();
  site.close();
});

function createDrainRecord(server: string): DrainRecord {
  return { server, since: "2026-12-22T03:00:00Z", who: "ann@admin1", machine: "-" };
}

/** Returns the status of the three application servers on each load balancer. */
async function statuses(): Promise<string[]> {
  const seen = await queryBackendStatesByBalancer(actions);
  return [...seen.values()].flatMap((rotation) =>
    [FIRST_APP, SECOND_APP, THIRD_APP].map((server) =>
      typeof rotation === "string" ? rotation : rotation.backendServers.find((each) => each.server === server)!.status,
    ),
  );
}

/** Returns how many requests HAProxy has sent to a server since it started. */
async function countRequestsSent(machine: Machine, server: string): Promise<number> {
  const ask = "/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show stat'";
  return Number(await machine.output(`${ask} | awk -F, '$2 == "${server}" { print $8 }'`));
}

/**
 * Starts long-running requests until one reaches the first application server. Round robin guarantees no order, and
 * on a busy host the VIPs may have moved.
 */
async function holdRequestOnFirstApp(context: TestContext): Promise<{ by: string; bodies: Promise<string>[] }> {
  context.after(() => client.get(`${URL}/release`));
  const bodies: Promise<string>[] = [];
  while (bodies.length < 6) {
    bodies.push(client.get(`${URL}/held`, 300));
    const seen = await until(
      `${bodies.length} requests to be open`,
      async () => listReachableBalancers(await queryBackendStatesByBalancer(actions)),
      (all) =>
        all.flatMap(([, { backendServers }]) => backendServers).reduce((sum, { open }) => sum + open, 0) ===
        bodies.length,
    );
    const by = seen.find(([, rotation]) => countOpenConnections(rotation, FIRST_APP) > 0)?.[0];
    if (by) return { by, bodies };
  }
  assert.fail(
    `none of six went to ${FIRST_APP}:\n${formatBackendStatusTable(await queryBackendStatesByBalancer(actions), [FIRST_APP, SECOND_APP, THIRD_APP])}`,
  );
}

test("a drain waits for open requests, and reports them if it times out", async (context) => {
  const { by, bodies } = await holdRequestOnFirstApp(context);
  assert.match(
    formatBackendStatusTable(await queryBackendStatesByBalancer(actions), [FIRST_APP]),
    /^dev-app-dc1-1 .*up, 1 open/m,
  );
  assert.equal(await drainServers([createDrainRecord(FIRST_APP)], NO_WAIT, actions), false);
  assert.match(messages.join("\n"), new RegExp(`^dev-app-dc1-1: open connections: 1 through ${by}$`, "m"));
  await (by === "lb1" ? lb1 : lb2).output("systemctl reload haproxy");
  assert.equal(
    await drainServers([createDrainRecord(FIRST_APP)], NO_WAIT, actions),
    false,
    "the old worker's open request must be counted",
  );
  const waits = drainServers([createDrainRecord(FIRST_APP)], { ...NO_WAIT, seconds: 30 }, actions);
  assert.equal(await client.get(`${URL}/release`), "released");
  assert.equal(await waits, true, messages.join("\n"));
  for (const body of await Promise.all(bodies)) assert.match(body, /\nend\n$/);
});

for (const [what, change] of [
  ["a reload", () => lb1.output("systemctl reload haproxy")],
  ["a restart", () => lb1.output("systemctl restart haproxy")],
  ["a crash", () => lb1.output("systemctl kill -s KILL haproxy")],
  [
    "a push that changes haproxy.cfg",
    async () => {
      const result = await lb1.push(
        "load-balancer",
        "files",
        replaceOrThrow(renderBalancerBundles()[0], "retries ", "retries 1"),
      );
      assertDone(result);
      assert.match(result.stdout, /haproxy: reloaded/);
    },
  ],
  [
    "a push that is rolled back",
    async () => {
      const bad = replaceOrThrow(
        renderBalancerBundles()[0],
        "frontend http-in\n",
        "frontend http-in\n    tcp-request connection reject\n",
      );
      const result = await lb1.push("load-balancer", "files", bad);
      assert.match(result.stderr, /previous files were restored and applied/);
    },
  ],
  [
    "a reboot",
    async () => {
      lb1.powerOff();
      await lb1.powerOn();
    },
  ],
] as [string, () => Promise<unknown>][])
  test(`a drained server gets no requests after ${what}`, async () => {
    const before = await lb1.output("/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show info' | grep ^Pid");
    const elsewhere = await countRequestsSent(lb2, FIRST_APP);
    await change();
    const transitions = await countMasterTransitions(lb2);
    await until(
      "a new HAProxy worker to respond",
      () => lb1.run("/opt/ha-cluster/ask.sh unix /run/haproxy/admin.sock 'show info' | grep ^Pid"),
      ({ stdout }) => stdout !== "" && stdout.trim() !== before,
    );
    const bodies = [];
    for (let count = 0; count < 6; count++) bodies.push(await client.get(`${URL}/`));
    await until(
      "all servers except the drained one to be up",
      statuses,
      (seen) => seen.join() === "DRAIN,UP,UP,DRAIN,UP,UP",
    );
    // While HAProxy was down, a failover may have begun, which cuts the request that is open when the VIPs move.
    const mayFail = (await countMasterTransitions(lb2)) > transitions ? 1 : 0;
    assert.ok(bodies.filter((body) => body !== "served").length <= mayFail, bodies.join());
    assert.equal(await countRequestsSent(lb1, FIRST_APP), 0);
    assert.equal(await countRequestsSent(lb2, FIRST_APP), elsewhere);
  });

test("the last healthy server cannot be drained, and `ready` survives a restart", async () => {
  assert.equal(
    await drainServers([createDrainRecord(SECOND_APP), createDrainRecord(THIRD_APP)], NO_WAIT, actions),
    false,
  );
  assert.match(messages.at(-2)!, /^lb1: no other server is up for web$/m);
  assert.equal(await drainServers([createDrainRecord(THIRD_APP)], NO_WAIT, actions), true, messages.join("\n"));
  const { code, stderr } = await lb1.run(`/opt/ha-cluster/rotation.sh drain ${SECOND_APP} now ann -`);
  assert.deepEqual([code, stderr], [3, "no other server is up for web\n"]);
  assert.equal(await returnToRotation([FIRST_APP, THIRD_APP], 30, actions), true, messages.join("\n"));
  const up = "UP,UP,UP,UP,UP,UP";
  assert.equal((await statuses()).join(), up);
  await lb1.output("systemctl restart haproxy");
  await until("all are up after a restart", statuses, (seen) => seen.join() === up);
});

test("a push that removes a server waits for that server's open requests", async (context) => {
  const { by, bodies } = await holdRequestOnFirstApp(context);
  const [machine, text] = by === "lb1" ? [lb1, renderBalancerBundles()[0]] : [lb2, renderBalancerBundles()[1]];
  const without = text.replaceAll(new RegExp(`^ +(use-)?server ${FIRST_APP} .*\n`, "gm"), "");
  let over = false;
  const push = machine.push("load-balancer", "files", without).finally(() => (over = true));
  await until(
    "the push to wait",
    () => machine.run("test -s /var/lib/ha-cluster/incoming/forgotten"),
    ({ code }) => code === 0,
    { seconds: 60 },
  );
  // Wait longer than the 10 s that the push allows for idle keep-alive connections.
  await setTimeout(13_000);
  assert.equal(over, false);
  assert.equal(await client.get(`${URL}/release`), "released");
  const result = await push;
  assertDone(result);
  assert.doesNotMatch(result.stdout, /will break when the removed servers/);
  for (const body of await Promise.all(bodies)) assert.match(body, /\nend\n$/);
  assertDone(await machine.push("load-balancer", "files", text));
});

test("draining a database node closes its sessions, so that two nodes never receive writes at once", async () => {
  const script = `
    const { createServer } = require("node:http");
    createServer((_, response) => response.end()).listen(9200, "0.0.0.0");
    require("node:net").createServer((socket) => socket.on("error", () => {}).write(socket.localAddress)).listen(3306, "0.0.0.0");
    process.stdin.on("end", () => process.exit()).resume();`;
  const database = spawn("ip", ["netns", "exec", `${site.name}-app`, process.execPath, "-e", script], {
    stdio: ["pipe", "inherit", "inherit"],
  });
  try {
    const connect =
      "timeout 20 perl -MIO::Socket::INET -e '$| = 1; $s = IO::Socket::INET->new(\"198.51.100.200:3306\"); print while sysread($s, $_, 99)'";
    const master = (await listHeldVips(lb1, RENDERED_VIPS)).length > 0 ? lb1 : lb2;
    const places = (server: string) => async () =>
      [...(await queryBackendStatesByBalancer(actions)).values()].every(
        (seen) =>
          typeof seen !== "string" &&
          seen.backendServers.some((each) => each.server === server && /^UP/.test(each.status)),
      );
    for (const server of [FIRST_DATABASE, SECOND_DATABASE]) await until(`${server} is up`, places(server), Boolean);
    const session = master.run(connect);
    await until(
      "a session on the first database node",
      () => queryBackendStatesByBalancer(actions),
      (seen) => /up, 1 open/.test(formatBackendStatusTable(seen, [FIRST_DATABASE])),
    );
    assert.equal(
      await drainServers([createDrainRecord(FIRST_DATABASE)], { ...NO_WAIT, seconds: 10 }, actions),
      true,
      messages.join("\n"),
    );
    assert.deepEqual((await session).stdout, DATABASES[0]);
    const next = master.run(connect);
    await until(
      "a session on the second database node",
      () => queryBackendStatesByBalancer(actions),
      (seen) => /up, 1 open/.test(formatBackendStatusTable(seen, [SECOND_DATABASE])),
    );
    assert.equal(await returnToRotation([FIRST_DATABASE], 10, actions), true);
    assert.equal(
      await drainServers([createDrainRecord(SECOND_DATABASE)], { ...NO_WAIT, seconds: 10 }, actions),
      true,
      messages.join("\n"),
    );
    assert.equal((await next).stdout, DATABASES[1]);
  } finally {
    database.stdin.end();
  }
});
