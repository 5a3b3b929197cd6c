import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import type { RawStack } from "../../support/specs.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import type { Machine } from "../harness/machine.ts";

/** Like Next.js, this build has a random ID and embeds a variable. It fails if it has run in these files before. */
const BUILD = `set -e; mkdir out; echo "building with $BANNER" | tee -a /dev/shm/builds
  echo "$(cat version) $BANNER $(cat /proc/sys/kernel/random/uuid)" >out/page; head -c 100000 /dev/urandom >out/secret`;
const SERVER = `const page = require("fs").readFileSync("out/page");
  require("http").createServer((_, response) => response.end(page)).listen(process.env.PORT);`;

const group: RawStack = { command: "node server.js", build: "sh build.sh", environment: { BANNER: "red" } };
const site = new DeploySite(group, "debian-13");

before(async () => {
  await site.boot();
  await site.addServer();
  site.exportTarget();
});
after(() => site.close());

function writeShop(version: string, overrides: Record<string, string> = {}): string {
  writeRelease(site.path("shop"), { "server.js": SERVER, "build.sh": BUILD, version, ...overrides });
  return "shop";
}

function assertExit(expected: number, { code, stdout, stderr }: ExecResult): string {
  assert.equal(code, expected, stdout + stderr);
  return stdout + stderr;
}

const readFromAll = (command: string) => Promise.all(site.apps.map((app) => app.output(command)));
const readPages = () =>
  Promise.all(site.target.servers.map(({ address }) => site.balancer.output(`curl -sS http://${address}:8080/`)));

/** Returns how often each server has built since the last call. */
const countBuilds = async () =>
  (await readFromAll("cat /dev/shm/builds 2>/dev/null | wc -l; rm -f /dev/shm/builds")).map(Number);

async function assertAllServeOneBuild(expected: RegExp): Promise<void> {
  const pages = await readPages();
  assert.match(pages[0]!, expected);
  assert.equal(new Set(pages).size, 1, pages.join());
}

async function changeGroup(keys: RawStack): Promise<void> {
  Object.assign(group, keys);
  await site.pushApps();
}

test("after a failed first deployment, exec runs in the release that failed", async () => {
  assertExit(1, await site.cli("deploy", writeShop("v0", { "build.sh": "false" })));
  const { stdout, stderr } = await site.cli("exec", "cat", "version");
  assert.equal(stdout, "v0");
  assert.match(stderr, /No deployment has succeeded yet/);
});

test("one server builds and shows its output at once, and the other gets an encrypted copy", async (t) => {
  const [builder, copier] = site.apps as [Machine, Machine];
  await copier.output("systemd-run -q --unit capture sh -c 'tcpdump -Z root -U -w - port 9201 >/run/capture'");
  const build = `${BUILD}; echo "password: $DATABASE_PASSWORD"; timeout 60 sh -c 'until [ -e /run/go ]; do sleep 0.1; done'`;
  const echo = (text: string): void => void (text.includes("app1 | building with red") && builder.output(">/run/go"));
  const output = assertExit(
    0,
    await site.run([...HA_CLUSTER, "deploy", writeShop("v1", { "build.sh": build })], { echo }),
  );
  t.diagnostic(output);
  assert.match(output, /app1 \| password: \*\*\*\n/);
  assert.deepEqual(await countBuilds(), [1, 0]);
  await assertAllServeOneBuild(/^v1 red/);
  // Compression leaves random bytes as they are.
  const found = await copier.output(`systemctl stop capture; python3 -c 'capture = open("/run/capture", "rb").read()
secret = open("/srv/app/current/out/secret", "rb").read()
print(len(capture) > len(secret), any(secret[at:at + 32] in capture for at in range(0, 99000, 1000)))'`);
  assert.equal(found, "True False");
  const plain = await copier.output(`curl -sSi http://${site.target.servers[0]!.address}:9201/running`);
  assert.match(plain, /^HTTP\S+ 409 /, "a request without a key gets no release");
});

test("a changed variable is reported, and a rebuild from the sources outlasts a deployment of the same files", async () => {
  await changeGroup({ environment: { BANNER: "blue" } });
  assert.match(assertExit(0, await site.cli("release")), /variables have changed.*ha-cluster rebuild/);
  assert.match(assertExit(0, await site.cli("deploy", "shop")), /already runs[^]*ha-cluster rebuild/);
  assert.match(assertExit(0, await site.cli("rebuild")), /Deployed app-\w+\.r1/);
  assert.deepEqual(await countBuilds(), [1, 0]);
  assert.doesNotMatch(assertExit(0, await site.cli("deploy", "shop")), /switched|warning/);
  await assertAllServeOneBuild(/^v1 blue/);
});

test("a server that cannot copy stops the deployment, and a build that never ran is repeated with new variables", async () => {
  await site.apps[0]!.output("systemctl stop app-release.socket");
  const output = assertExit(1, await site.cli("deploy", writeShop("v2")));
  assert.match(output, /app2: cannot copy the build[^]*connect.* port 9201/);
  assert.deepEqual(await countBuilds(), [1, 0]);
  await changeGroup({ environment: { BANNER: "green" } });
  await assertAllServeOneBuild(/^v1 blue/);
  assertExit(0, await site.cli("deploy", "shop"));
  assert.deepEqual(await countBuilds(), [1, 0]);
  await assertAllServeOneBuild(/^v2 green/);
});

test("a server that missed a deployment gives up its own build for the one that serves", async () => {
  const [first, second] = site.apps as [Machine, Machine];
  for (const app of site.apps)
    await app.output(
      `cd /srv/app; mkdir -m 755 releases/late; tar -xf current/.ha-cluster-source.tar -C releases/late`,
    );
  await first.output("/opt/ha-cluster/switch-release.sh --stage late; systemctl stop app-release.socket");
  assert.match(await second.output("/opt/ha-cluster/switch-release.sh --stage late"), /warning: .* did not answer/);
  await second.output("/opt/ha-cluster/switch-release.sh --deploy late");
  await first.output(`set -e; systemctl start app-release.socket
    /opt/ha-cluster/switch-release.sh --stage late; /opt/ha-cluster/switch-release.sh --deploy late`);
  assert.deepEqual(await countBuilds(), [1, 1]);
  await assertAllServeOneBuild(/^v2 green/);
});

test("with buildOnEachServer, every server builds", async () => {
  await changeGroup({ buildOnEachServer: true });
  assertExit(0, await site.cli("deploy", writeShop("v3")));
  assert.deepEqual(await countBuilds(), [1, 1]);
  await changeGroup({ buildOnEachServer: false });
});

test("a new server on another Debian release builds the running release again, and so does each deployment", async () => {
  await site.addServer("debian-12");
  site.exportTarget();
  assert.deepEqual(await countBuilds(), [0, 0, 1]);
  assert.match((await readPages())[2]!, /^v3 /);
  assertExit(0, await site.cli("deploy", writeShop("v4")));
  assert.deepEqual(await countBuilds(), [1, 0, 1]);
});
