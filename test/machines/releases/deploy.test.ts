import assert from "node:assert/strict";
import { after, before, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { ExecResult } from "../../../clients/process/exec.ts";
import { until } from "../../../clients/process/poll.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { DeploySite, HA_CLUSTER } from "../harness/deploySite.ts";
import { RENDERED_VIPS } from "../harness/rendered.ts";

const SITE_URL = `http://${RENDERED_VIPS[0]!}`;

const site = new DeploySite({
  command: "node server.js",
  build: "cp page.txt built.txt",
  migrate: "cat page.txt >>/dev/shm/migrations",
  workers: { queue: "sh worker.sh" },
  static: { "/assets": "assets" },
  exclude: ["*.log"],
});
before(() => site.boot());
after(() => site.close());

/** Writes an application whose page is `version`, and whose only asset is named after that page. */
function writeShop(version: string, overrides: Record<string, string> = {}): string {
  writeRelease(site.path(version), {
    "server.js": `const page = require("fs").readFileSync("built.txt");
      require("http").createServer((_, response) => response.end(page)).listen(process.env.PORT);`,
    "worker.sh": "exec sleep 9999",
    "page.txt": version,
    [`assets/${version}.css`]: "asset",
    "debug[1].log": "",
    ...overrides,
  });
  return version;
}

function assertExit(expected: number, { code, stdout, stderr }: ExecResult): string {
  assert.equal(code, expected, stdout + stderr);
  return stdout + stderr;
}

const readFromAll = (command: string) => Promise.all(site.apps.map((app) => app.output(command)));

async function assertAllServe(version: string): Promise<void> {
  for (const [index, { address }] of site.target.servers.entries())
    assert.equal(await site.balancer.output(`curl -sS http://${address}:8080/`), version, site.apps[index]!.name);
}

/** Requests a page and then its asset, like a browser, while `change` runs. */
async function assertNoFailedVisit(t: TestContext, change: () => Promise<void>): Promise<void> {
  const done = new AbortController();
  const visits: string[] = [];
  const visit = async (): Promise<void> => {
    while (!done.signal.aborted) {
      const page = await site.client.get(SITE_URL, 10);
      visits.push(`${page} ${await site.client.get(`${SITE_URL}/assets/${page}.css`, 10)}`);
      await sleep(100);
    }
  };
  await Promise.all([visit(), change().finally(() => done.abort())]);
  t.diagnostic(`${visits.length} visits`);
  assert.deepEqual(
    visits.filter((each) => !/^v\d asset$/.test(each)),
    [],
  );
}

test("a placeholder serves until the first release, which starts the command and the workers", async () => {
  await until(
    "the placeholder",
    () => site.client.get(SITE_URL),
    (body) => body.startsWith("No release has been deployed"),
  );
  writeShop("v1");
  const commit = "git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm a";
  assertExit(0, await site.run(["sh", "-c", `cd v1 && ${commit} && cp ../ann .`]));
  assertExit(0, await site.cli("deploy", "v1", "--key", "v1/ann"));
  await assertAllServe("v1");
  assert.deepEqual(await readFromAll("pgrep -cxf 'sleep 9999'"), ["1"]);
  assert.deepEqual(await readFromAll("ls -A /srv/app/current/ | grep -v ^.ha-cluster | xargs"), [
    "assets built.txt page.txt server.js worker.sh",
  ]);
});

test("a new server copies the release and its origin, and an outdated target file is refused", async (t) => {
  await site.addServer();
  await assertAllServe("v1");
  assert.match(assertExit(2, await site.cli("deploy", "v1")), /target file lacks these servers/);
  site.exportTarget();
  const commit = assertExit(0, await site.run(["git", "-C", "v1", "rev-parse", "--short", "HEAD"])).trim();
  const list = assertExit(0, await site.cli("release"));
  t.diagnostic(list);
  assert.equal(list.match(new RegExp(`app-\\w+  \\d{4}-\\S+Z  ${commit}  ann  \\(running\\)`, "g"))?.length, 2);
});

test("a rollback waits for a running deployment, and neither fails a page or an asset", (t) =>
  assertNoFailedVisit(t, async () => {
    let rollback: Promise<ExecResult> | undefined;
    const echo = (): void => void (rollback ??= site.cli("release", "--to", "previous", "--key", "ann"));
    const output = assertExit(0, await site.run([...HA_CLUSTER, "deploy", writeShop("v2")], { echo }));
    t.diagnostic(output);
    assert.match(output, /app1: uploaded 2 changed files/);
    assert.match(assertExit(0, await rollback!), /app1: waiting for the deployment that ci started/);
    await assertAllServe("v1");
    assert.deepEqual(await readFromAll("cat /dev/shm/migrations"), ["v1", "v2"]);
  }));

test("a release with a syntax error is rolled back on the first server", (t) =>
  assertNoFailedVisit(t, async () => {
    const output = assertExit(1, await site.cli("deploy", writeShop("broken", { "server.js": "(" })));
    assert.match(output, /app1: [^]*SyntaxError[^]*rolled back/);
    assert.doesNotMatch(output, /switched/);
    await assertAllServe("v1");
  }));

test("after a client is killed in a switch, the next run completes the rollout without migrating again", (t) =>
  assertNoFailedVisit(t, async () => {
    let pid = 0;
    const echo = (text: string): void => void (pid ||= parseInt(text));
    const killed = site.run(["sh", "-c", 'echo $$; exec "$@"', "sh", ...HA_CLUSTER, "deploy", writeShop("v3")], {
      echo,
    });
    await until(
      "the first server to drain",
      () => site.apps[0]!.run("test -e /run/ha-cluster/leaving"),
      ({ code }) => code === 0,
      { seconds: 60 },
    );
    assert.ok(pid > 0);
    process.kill(pid, "SIGKILL");
    await killed;
    const output = assertExit(0, await site.cli("deploy", "v3"));
    assert.match(output, /app1: already runs[^]*app2: switched/);
    await assertAllServe("v3");
    assert.equal((await readFromAll("cat /dev/shm/migrations")).join().match(/v3/g)?.length, 1);
  }));

test("beside a drained server, a deployment stops at the last healthy one, and a rollback warns", async (t) => {
  await site.balancer.output("/opt/ha-cluster/rotation.sh drain app2 2027-01-01T00:00:00Z ann -");
  await assertNoFailedVisit(t, async () => {
    const output = assertExit(1, await site.cli("deploy", writeShop("v5")));
    t.diagnostic(output);
    assert.match(output, /app2: switched[^]*app1 is the last healthy server .*app2 is drained[^]*--force/);
  });
  assert.equal(await site.client.get(SITE_URL), "v3");
  assert.match(assertExit(0, await site.cli("deploy", "v5", "--force")), /warning: app1 is the last healthy/);
  assert.match(assertExit(0, await site.cli("release", "--to", "previous")), /^app2: [^]*warning: app1 is the last/);
  await assertAllServe("v3");
  await site.balancer.output("/opt/ha-cluster/rotation.sh ready app2");
});

test("unhealthy servers switch first, even if none is healthy", async () => {
  for (const [version, stopped] of Object.entries({ v6: site.apps.slice(1), v7: site.apps })) {
    for (const app of stopped) await app.output("systemctl stop app");
    const output = assertExit(0, await site.cli("deploy", writeShop(version)));
    if (stopped.length === 1) assert.match(output, /app2: switched[^]*app1: switched/);
    await assertAllServe(version);
  }
});

test("a server that is down is reported, and the other one gets the release only with --force", async () => {
  site.apps[1]!.powerOff();
  const deploy = ["env", "HA_CLUSTER_SSH_TIMEOUT=5", ...HA_CLUSTER, "deploy", writeShop("v4")];
  assert.match(assertExit(1, await site.run(deploy)), /app1 is the last healthy server .*app2 is down/);
  assert.match(
    assertExit(1, await site.run([...deploy, "--force"])),
    /app1: ran the migration[^]*except to these servers:\napp2: /,
  );
  assert.equal(await site.client.get(SITE_URL), "v4");
});
