import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import type { Machine } from "../harness/machine.ts";
import { wsgiAppReturning } from "../harness/releases.ts";

const site = new DeploySite({ runtime: "python", build: "true", writable: ["data"] });
let first: Machine;
let second: Machine;

before(async () => {
  await site.boot();
  await site.addServer();
  site.exportTarget();
  [first, second] = site.apps as [Machine, Machine];
  assert.equal((await deploy("v1")).code, 0);
});
after(() => site.close());

const run = (...args: string[]) => site.run(["env", "HA_CLUSTER_SSH_TIMEOUT=5", ...HA_CLUSTER, ...args]);

/** The release doesn't load on a server that has the file /etc/broken-VERSION. */
function deploy(version: string, ...args: string[]) {
  const code = `import os\nassert not os.path.exists("/etc/broken-${version}")\n${wsgiAppReturning(version)}`;
  writeRelease(site.path(version), { "wsgi.py": code });
  return run("deploy", version, ...args);
}

/** Requests the page as the load balancer does. Returns an empty text if the server refuses. */
async function request(machine: Machine): Promise<string> {
  const { address } = site.target.servers[site.apps.indexOf(machine)]!;
  return (await site.balancer.run(`curl -sf -m 2 http://${address}:8080/`)).stdout;
}

const readFirstPage = (machine: Machine): Promise<string> =>
  until(`${machine.name} to serve`, () => request(machine), Boolean, { seconds: 150 });

const waitForPage = (machine: Machine, version: string): Promise<string> =>
  until(
    `${machine.name} to serve ${version}`,
    () => request(machine),
    (page) => page === version,
    { seconds: 150 },
  );

async function powerOn(machine: Machine): Promise<void> {
  await machine.powerOn();
  await machine.output("systemctl start --no-block ssh");
}

test("a server that missed a deployment serves nothing else, also if the whole group boots at once", async () => {
  for (const machine of site.apps)
    await machine.output(`echo >/srv/app/current/data/${machine.name}; chown www-data /srv/app/current/data/*; sync`);
  second.powerOff();
  assert.match((await deploy("v2", "--force")).stderr, /They catch up when they are back/);
  first.powerOff();
  await Promise.all(site.apps.map(powerOn));
  assert.deepEqual(await Promise.all(site.apps.map(readFirstPage)), ["v2", "v2"]);
  assert.equal(await second.output("ls /srv/app/current/data"), second.name);
});

test("a rollout that failed half-way does not spread at a reboot", async () => {
  await second.output("touch /etc/broken-v3");
  assert.match((await deploy("v3")).stdout, /app1: switched/);
  await second.output("rm /etc/broken-v3; sync");
  second.powerOff();
  await powerOn(second);
  assert.equal(await readFirstPage(second), "v2");
  assert.equal((await deploy("v3")).code, 0);
});

test("a server that was cut off during a rollback follows it without a reboot", async () => {
  await second.freeze();
  assert.match((await run("release", "--to", "previous")).stderr, /this server catches up when it is back/);
  await second.thaw();
  await waitForPage(second, "v2");
});

test("a server that cannot catch up refuses connections, until no peer with the newer release is left", async () => {
  await second.output("touch /etc/broken-v4; sync");
  second.powerOff();
  await deploy("v4", "--force");
  await powerOn(second);
  await until(
    "the attempt to fail",
    () => second.output("journalctl -b -u app-catch-up.run -o cat"),
    (log) => log.includes("rolled back to"),
    { seconds: 150 },
  );
  assert.equal(await request(second), "");
  first.powerOff();
  assert.equal(await readFirstPage(second), "v2");
});
