import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { bundleFiles } from "../../core/push/render/bundle.ts";
import { readReleases } from "../../clients/releases/readReleases.ts";
import type { Release } from "../../core/tiers/app/release.ts";
import { parseServerReleases, resolveRelease } from "../../core/tiers/app/runningRelease.ts";
import { appFiles, bootApp, APP_GROUP, allowSampleApp, pushApp } from "./harness/apps.ts";
import { assertDone } from "./harness/databases.ts";
import {
  requestApp,
  uploadRelease,
  deployRelease,
  pushRelease,
  readCurrentRelease,
  wsgiAppReturning,
} from "./harness/releases.ts";
import type { Machine } from "./harness/machine.ts";
import { runSyncOrThrow, type ShellResult } from "./harness/shell.ts";
import { Site } from "./harness/site.ts";

const [FIRST, SECOND] = APP_GROUP;

let folder: string;
let site: Site;
let first: Machine;
let second: Machine;

before(async () => {
  folder = mkdtempSync(join(tmpdir(), "releases-"));
  site = Site.open();
  [first, second] = await Promise.all([bootApp(site, "app1", FIRST), bootApp(site, "app2", SECOND)]);
});
after(() => {
  rmSync(folder, { recursive: true, force: true });
  site.close();
});

async function readRelease(path: string): Promise<Release> {
  const nothing = { servers: [], releases: {}, uploadedReleases: {} };
  const groups = { appServers: [{ name: "app", runtime: "python", release: path }] } as unknown as Parameters<
    typeof readReleases
  >[0];
  const { releases, problems } = await readReleases(groups, { appServers: [] }, folder, nothing);
  assert.deepEqual(problems, []);
  return releases["app"]!;
}

/** Creates a release folder on the operator's machine. */
function buildRelease(name: string, text: string): Promise<Release> {
  mkdirSync(join(folder, name));
  writeFileSync(join(folder, name, "wsgi.py"), text);
  return readRelease(name);
}

test("the first deployment serves the configured release, never the sample", async () => {
  const one = await buildRelease("one", wsgiAppReturning("one"));
  await allowSampleApp(first);
  assert.match(assertDone(await deployRelease(first, FIRST, one)).stdout, new RegExp(`current to ${one.path}`));
  assertDone(await deployRelease(second, SECOND, one));
  for (const [machine, node] of [
    [first, FIRST],
    [second, SECOND],
  ] as const) {
    assert.equal(await requestApp(machine, node), "one");
    assert.equal(await readCurrentRelease(machine), one.path);
    assert.match(assertDone(await pushRelease(machine, node, one)).stdout, /nothing to change/);
    assert.equal(
      await machine.output("ls -A /srv/app /root/.ha-cluster-release 2>/dev/null || :"),
      "/srv/app:\ncurrent\nreleases",
    );
  }
});

test("open requests finish on the old release before the switch; tar and zip archives are supported", async () => {
  await buildRelease("two", wsgiAppReturning("two"));
  execFileSync("tar", ["-czf", join(folder, "two.tar.gz"), "-C", join(folder, "two"), "."]);
  const slow = first.output(`curl -sS --max-time 200 http://${FIRST.internal}:${FIRST.port}/slow`);
  await until(
    "the slow request to connect",
    () => first.output(`ss -Htn state established 'sport = :${FIRST.port}'`),
    (said) => said !== "",
  );
  const two = await readRelease("two.tar.gz");
  const deployed = deployRelease(first, FIRST, two);
  await until("the drain", () => first.output("ls /run/ha-cluster/leaving"), Boolean, { seconds: 120 });
  await first.output("touch /run/draining");
  assertDone(await deployed);
  assert.equal(await slow, "one");
  assert.equal(await requestApp(first, FIRST), "two");

  execFileSync("python3", ["-m", "zipfile", "-c", join(folder, "three.zip"), join(folder, "two", "wsgi.py")]);
  assertDone(await deployRelease(first, FIRST, await readRelease("three.zip")));
  assert.match(await readCurrentRelease(first), /^releases\/three-/);
  assert.equal(await requestApp(first, FIRST), "two");
});

test("a release is rolled back if it does not load, or if its push was killed", async () => {
  const before = await readCurrentRelease(first);
  const broken = await deployRelease(first, FIRST, await buildRelease("broken", "import no_such_module\n"));
  assert.match(broken.stderr, /the release does not load:(.*\n)*.*no_such_module(.*\n)*.*previous files were restored/);
  assert.equal(await readCurrentRelease(first), before);
  assert.equal(await requestApp(first, FIRST), "two");

  const late = await buildRelease("late", `import time\ntime.sleep(4)\n${wsgiAppReturning("late")}`);
  const killed = deployRelease(first, FIRST, late);
  await until(
    "the new release to be linked",
    () => readCurrentRelease(first),
    (path) => path === late.path,
    { seconds: 120, intervalMs: 200 },
  );
  await first.output("systemctl kill -s KILL 'run-*.service'");
  assert.notEqual((await killed).code, 0);
  // The operator reverts the stack file to the previous release.
  const three = await readRelease("three.zip");
  assertDone(await pushRelease(first, FIRST, three));
  assert.equal(await readCurrentRelease(first), before);
  assert.equal(await requestApp(first, FIRST), "two");
  assertDone(await pushRelease(first, FIRST, late));
  assert.equal(await requestApp(first, FIRST), "late");
});

test("a manual rollback holds until the configured release changes, even on a recreated server", async () => {
  const late = await readRelease("late");
  const one = await readRelease("one");
  assertDone(await first.run(`/opt/ha-cluster/switch-release.sh ${one.path.replace("releases/", "")}`));
  assert.equal(await requestApp(first, FIRST), "one");
  assertDone(await pushRelease(first, FIRST, late, 8081));
  assert.equal(await requestApp(first, { ...FIRST, port: 8081 }), "one");
  assertDone(await pushRelease(first, FIRST, late));
  assert.equal(await readCurrentRelease(first), one.path);

  second.powerOff();
  second = await bootApp(site, "app4", SECOND);
  assertDone(await deployRelease(second, SECOND, late));
  assert.equal(await readCurrentRelease(second), one.path);

  const next = await buildRelease("next", wsgiAppReturning("next"));
  second.powerOff();
  second = await bootApp(site, "app5", SECOND);
  // The peer has not received the new release yet.
  assertDone(await deployRelease(second, SECOND, next));
  assert.equal(await requestApp(second, SECOND), "next");
  assertDone(await deployRelease(first, FIRST, next));
  assert.equal(await requestApp(first, FIRST), "next");
});

test("pruning keeps the last five releases, the previous release and manually installed ones", async () => {
  await first.output("mkdir /srv/app/releases/mine");
  const there = async (): Promise<string[]> => (await first.output("ls /srv/app/releases")).split("\n");
  const names = (await there()).map((name) => name.replace(/-[0-9a-f]{12}$/, ""));
  assert.deepEqual(names.sort(), ["broken", "late", "mine", "next", "one", "sample", "three", "two"]);
});

test("a corrupt or oversized release is not unpacked, and the error explains the fix", async () => {
  const fresh = await buildRelease("fresh", wsgiAppReturning("fresh"));
  assert.match(
    (await uploadRelease(first, fresh, 10 ** 12)).stderr,
    /not enough disk space for the release: it needs 1000000000000 KiB/,
  );
  const asked = (name: string): Promise<string> =>
    first.output(`cd && /opt/ha-cluster/release-room.sh ${name} 1 ${10 ** 12} .ha-cluster-release 2>&1 || :`);
  assert.match(
    await asked("fresh-1"),
    /not enough disk space for the release(.*\n)+ +\/.*: needs \d+ KiB more than the \d+ KiB available\n/,
  );
  assert.equal(await asked("mine"), "", "an installed release needs no space for unpacking");
  const packed = await fresh.archive!.packed();
  const cut: Release = {
    ...fresh,
    archive: { ...fresh.archive!, packed: () => Promise.resolve({ ...packed, sha256: "0".repeat(64) }) },
  };
  assert.match((await uploadRelease(first, cut)).stderr, /incomplete or corrupt .*\n.*pulumi up --replace/);
  const withoutUpload = await pushRelease(first, FIRST, fresh);
  assert.match(
    withoutUpload.stderr,
    /refused, nothing was touched(.*\n)*.*the stack file specifies releases\/fresh-\w+, but .* is missing/,
  );
  assert.equal(await requestApp(first, FIRST), "next");
  assertDone(await deployRelease(first, FIRST, fresh));
  assert.equal(await requestApp(first, FIRST), "fresh");
});

test("switch-release.sh lists the releases, and switches back to the previous one", async () => {
  const seen = parseServerReleases("app1", await first.output("/opt/ha-cluster/switch-release.sh --list"));
  const { path } = await readRelease("fresh");
  assert.deepEqual([`releases/${seen.running}`, `releases/${seen.inStackFile}`], [path, path]);
  const previous = resolveRelease(seen, "previous")!;
  assert.match(previous, /^next-/);
  assertDone(await first.run(`/opt/ha-cluster/switch-release.sh ${previous}`));
  assert.equal(await requestApp(first, FIRST), "next");
  const after = parseServerReleases("app1", await first.output("/opt/ha-cluster/switch-release.sh --list"));
  assert.deepEqual([after.running, resolveRelease(after, "previous")], [previous, seen.running]);
  assert.equal(resolveRelease(after, "no-such"), undefined);
});

test("the output of a failed run is found even if the run ended before journald read it", async () => {
  const run = (word: string) => `systemd-run -q --wait --collect --unit=brief sh -c 'echo ${word}; false' || :`;
  const signalJournald = (signal: string) => `systemctl kill -s ${signal} systemd-journald`;
  await first.output(`${run("earlier")}; journalctl --sync
    ${signalJournald("STOP")}; ${run("cause")}; ${signalJournald("CONT")}; journalctl --sync`);
  assert.equal(
    await first.output("HERE=/opt/ha-cluster; . $HERE/worker-state.sh; print_worker_or_app_crash brief.service"),
    "cause",
  );
  assert.equal(await first.output("journalctl -q -o verbose --grep ^cause$ | grep -c INVOCATION_ID || :"), "0");
});

test("workers use the application's release and environment, and are removed with their stack file entry", async () => {
  const release = (await readCurrentRelease(first)).replace("releases/", "");
  const told = (workers: [string, string][]): Promise<ShellResult> => {
    const node = {
      ...FIRST,
      release: `releases/${release}`,
      workers,
      environment: [["QUEUE", "a b"]] as [string, string][],
    };
    return pushApp(first, FIRST, bundleFiles(appFiles(node)));
  };
  const said = (unit: string): Promise<string> => first.output(`journalctl -q -o cat -u app-worker-${unit} -n 5`);
  const queue = "SHARE=100% sh -c 'echo \"$SHARE of $QUEUE in $(pwd)\"' && sleep 1000";
  assertDone(await told([["queue", queue]]));
  assert.match(await said("queue"), new RegExp(`100% of a b in /srv/app/releases/${release}`));
  assert.match(assertDone(await told([["queue", queue]])).stdout, /nothing to change/);
  await first.output("systemctl stop app-worker-queue");
  assert.match(assertDone(await told([["queue", queue]])).stdout, /not in effect on this server/);
  assert.equal(await first.output("systemctl is-active app-worker-queue"), "active");

  const failed = await told([["other", "echo no such queue; false"]]);
  assert.match(
    failed.stderr,
    /worker other failed after it started\. Its output:\n(.*\n)* +no such queue(.*\n)*.*previous files were restored/,
  );
  assert.equal(
    await first.output("systemctl is-active app-worker-queue; systemctl is-active app-worker-other || :"),
    "active\ninactive",
  );
  assertDone(await told([]));
  assert.equal(await first.output("ls /etc/systemd/system/multi-user.target.wants | grep worker || :"), "");
  assert.equal(await first.output("systemctl is-active app-worker-queue || :"), "inactive");
});

test("the migration runs once before the release is activated, and a failed migration blocks the release", async () => {
  const namespace = site.addNamespace("db", ["internal"]);
  runSyncOrThrow("ip", "-n", namespace, "addr", "add", "198.51.100.200/26", "dev", "eth0");
  const greets = `import socket
server = socket.create_server(("198.51.100.200", 3306))
while True: server.accept()[0].sendall(b"hello")`;
  const database = spawn("ip", ["netns", "exec", namespace, "python3", "-c", greets], { stdio: "ignore" });
  try {
    const fresh = await readCurrentRelease(first);
    const schema = await buildRelease("schema", wsgiAppReturning("schema"));
    assertDone(await uploadRelease(first, schema));
    const told = (migrate: string): Promise<ShellResult> =>
      pushApp(first, FIRST, bundleFiles(appFiles({ ...FIRST, release: schema.path, migrate, migrates: true })));
    const failed = await told("echo no such table; exit 3");
    assert.match(
      failed.stderr,
      /migration failed, so releases\/schema-\w+ was not activated: echo no such .*\n +no such table\n/,
    );
    assert.equal(await readCurrentRelease(first), fresh);

    const early =
      'pwd | grep -q /schema- && ! readlink /srv/app/current | grep -q schema && x=app && test "$DATABASE_NAME" = "${x}"';
    assert.match(assertDone(await told(early)).stdout, /release: ran the migration: pwd/);
    assert.equal(await requestApp(first, FIRST), "schema");
    assert.match(assertDone(await told(early)).stdout, /nothing to change/);
  } finally {
    database.kill();
  }
});

test("an application imports from its own release folder until it is reloaded, even if the link changes", async () => {
  const late = `from own import STATUS
def application(environ, start):
    from word import WORD
    start(STATUS, [])
    return [WORD]
`;
  await first.output(`mkdir /srv/app/shared; echo 'STATUS = "200 OK"' >/srv/app/shared/own.py`);
  const settings = 'import sys\nsys.path.append("/srv/app/shared")\n';
  for (const name of ["here", "there"]) {
    await first.output(`mkdir /srv/app/releases/${name}`);
    await first.run(`cat >/srv/app/releases/${name}/wsgi.py`, late);
    await first.run(`cat >/srv/app/releases/${name}/gunicorn.conf.py`, settings);
    await first.run(`cat >/srv/app/releases/${name}/word.py`, `WORD = b"${name}"\n`);
  }
  const link = (name: string): Promise<string> =>
    first.output(`ln -s releases/${name} /srv/app/next && mv -T /srv/app/next /srv/app/current`);
  const answer = (name: string): Promise<string> =>
    until(
      `an answer from ${name}`,
      () => requestApp(first, FIRST),
      (said) => said === name,
    );
  await link("here");
  await first.output("systemctl restart app");
  await until("the proxy to listen", () => first.output(`ss -Hltn 'sport = :${FIRST.port}'`), Boolean);
  await link("there");
  assert.equal(await requestApp(first, FIRST), "here");
  await first.output("systemctl reload app");
  await answer("there");
  await link("here");
  await first.output("systemctl reload app");
  await answer("here");
});
