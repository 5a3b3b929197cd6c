import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { RotationReader } from "../../../clients/ssh/balancers/rotationReader.ts";
import { openOperatorSession, rebuildRelease } from "../../../commands/rebuild/rebuildRelease.ts";
import type { RolloutServer } from "../../../commands/deploy/rollOutRelease.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";

// A group with `release`, whose servers `pulumi up` updates one at a time.

const KEYS = {
  command: "python3 -m http.server -d out $PORT",
  build: 'mkdir out && echo "$(cat version) $BANNER $(cat /proc/sys/kernel/random/uuid)" | tee out/healthz',
  environment: { BANNER: "red" },
  writable: ["var"],
};
const CHANGED_KEYS = { ...KEYS, environment: { BANNER: "blue" } };

let site: Site;
const apps: AppUnderTest[] = [];

before(() => void (site = Site.open()));
after(() => site.close());

async function addServer(): Promise<AppUnderTest> {
  const app = await AppUnderTest.boot(site, "python", undefined, apps.length);
  if (apps.push(app) > 1) await app.machine.output("rm /var/lib/ha-cluster/may-serve-sample");
  return app;
}

async function assertAllServeOneBuild(expected: RegExp): Promise<void> {
  const pages = await Promise.all(apps.map((app) => app.request("/healthz")));
  assert.match(pages[0]!, expected);
  assert.equal(new Set(pages).size, 1, pages.join());
}

test("the first server of a new group builds, and so does the first server of a rollout", async () => {
  const [first, second] = [await addServer(), await addServer()];
  for (const [version, builder, copier] of [
    ["v1", first, second],
    ["v2", second, first],
  ] as const) {
    assert.match(assertDone(await builder.deploy(KEYS, { version })).stdout, new RegExp(`^\\| ${version} red`, "m"));
    assert.match(assertDone(await copier.deploy(KEYS, { version })).stdout, /copied the build/);
    await assertAllServeOneBuild(new RegExp(`^${version} red`));
  }
});

test("an operator's rebuild outlasts later pushes, and a new server copies it", async () => {
  for (const app of apps) assertDone(await app.deploy(CHANGED_KEYS, { version: "v2" }));
  await assertAllServeOneBuild(/^v2 red/);
  const sessions = apps.map(({ machine }) =>
    openOperatorSession({ run: (_, script, options) => machine.run(script, "", options?.echo) }, machine.name),
  );
  const servers = (await Promise.all(sessions)) as RolloutServer[];
  await rebuildRelease(servers, new RotationReader([], () => undefined), { hasPeers: false, force: false });
  await addServer();
  for (const app of apps) assertDone(await app.deploy(CHANGED_KEYS, { version: "v2" }));
  await assertAllServeOneBuild(/^v2 blue/);
});

test("node_modules is transferred only when it differs from the running release's", async () => {
  const [builder, copier] = apps as [AppUnderTest, AppUnderTest];
  // The same seed gives the same 4 MB, which don't compress.
  const fill = `python3 -c 'import random, sys; sys.stdout.buffer.write(random.Random(open("seed").read()).randbytes(4_000_000))'`;
  const keys = { ...KEYS, build: `${KEYS.build} && mkdir node_modules && ${fill} >node_modules/library` };
  const readReceivedBytes = async () => Number(await copier.machine.output("awk '/eth0:/ { print $2 }' /proc/net/dev"));
  const transfers: boolean[] = [];
  for (const [version, seed] of Object.entries({ v3: "a", v4: "a", v5: "b" })) {
    assertDone(await builder.deploy(keys, { version, seed }));
    const before = await readReceivedBytes();
    assertDone(await copier.deploy(keys, { version, seed }));
    transfers.push((await readReceivedBytes()) - before > 4_000_000);
    const checksum = "cksum /srv/app/current/node_modules/library /srv/app/current/out/healthz";
    assert.equal(await copier.machine.output(checksum), await builder.machine.output(checksum));
  }
  assert.deepEqual(transfers, [true, false, true]);
});

test("large logs in a writable folder are rotated, and no other file is touched", async () => {
  const { machine } = apps[0]!;
  await machine.output(`set -e; systemctl is-active app-logs.timer; cd /srv/app/current/var
    install -d -o www-data /srv/outside; truncate -s 21M /srv/outside/upload.log; chown www-data /srv/outside/*
    runuser -u www-data -- sh -c 'mkdir -p a/log; truncate -s 21M 000003.log data; echo >small.log; ln -s /srv/outside link'
    for round in 1 2 3 4 5; do
      runuser -u www-data -- sh -c "echo $round >a/log/app.log; truncate -s 21M a/log/app.log"
      systemctl reset-failed; systemctl start app-logs
    done`);
  const sizes = await machine.output("cd /srv/app/current/var; find -L . -type f -printf '%P %s\\n' | LC_ALL=C sort");
  const large = (path: string): string => `${path} ${21 * 2 ** 20}`;
  assert.deepEqual(sizes.split("\n"), [
    ...["000003.log", ...[1, 2, 3, 4].map((number) => `a/log/app.${number}.log`)].map(large),
    ...["a/log/app.log 0", large("data"), large("link/upload.log"), "small.log 1"],
  ]);
  assert.equal(await machine.output("head -qc 1 /srv/app/current/var/a/log/app.?.log"), "5432");
});
