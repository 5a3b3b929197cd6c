import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { until } from "../../clients/poll";
import { bundleFiles } from "../../core/render/bundle";
import { readReleases } from "../../clients/readReleases";
import type { Release } from "../../core/tiers/app/release";
import { parseServerReleases, resolveRelease } from "../../core/tiers/app/runningRelease";
import { appFiles, bootApp, GROUP, letServeSample, pushApp } from "./harness/apps";
import { assertDone } from "./harness/databases";
import { ask, bring, deploy, push, running, says } from "./harness/releases";
import type { Machine } from "./harness/machine";
import { must, type Result } from "./harness/shell";
import { Site } from "./harness/site";

const [FOUNDER, SECOND] = GROUP;

let folder: string;
let site: Site;
let founder: Machine;
let second: Machine;

before(async () => {
  folder = mkdtempSync(join(tmpdir(), "releases-"));
  site = Site.open();
  [founder, second] = await Promise.all([bootApp(site, "app1", FOUNDER), bootApp(site, "app2", SECOND)]);
});
after(() => {
  rmSync(folder, { recursive: true, force: true });
  site.close();
});

async function released(path: string): Promise<Release> {
  const nothing = { servers: [], releases: {}, brought: {} };
  const groups = { appServers: [{ name: "app", release: path }] } as unknown as Parameters<typeof readReleases>[0];
  const { releases, problems } = await readReleases(groups, { appServers: [] }, folder, nothing);
  assert.deepEqual(problems, []);
  return releases["app"]!;
}

/** Creates a release folder on the operator's machine. */
function build(name: string, text: string): Promise<Release> {
  mkdirSync(join(folder, name));
  writeFileSync(join(folder, name, "wsgi.py"), text);
  return released(name);
}

test("the first deployment serves the configured release, never the sample", async () => {
  const one = await build("one", says("one"));
  await letServeSample(founder);
  assert.match(assertDone(await deploy(founder, FOUNDER, one)).stdout, new RegExp(`current to ${one.path}`));
  assertDone(await deploy(second, SECOND, one));
  for (const [machine, node] of [
    [founder, FOUNDER],
    [second, SECOND],
  ] as const) {
    assert.equal(await ask(machine, node), "one");
    assert.equal(await running(machine), one.path);
    assert.match(assertDone(await push(machine, node, one)).stdout, /nothing to change/);
    assert.equal(
      await machine.output("ls -A /srv/app /root/.ha-cluster-release 2>/dev/null || :"),
      "/srv/app:\ncurrent\nreleases",
    );
  }
});

test("open requests finish on the old release before the switch; tar and zip archives are supported", async () => {
  await build("two", says("two"));
  execFileSync("tar", ["-czf", join(folder, "two.tar.gz"), "-C", join(folder, "two"), "."]);
  const slow = ask(founder, FOUNDER, "/slow");
  await until(
    "the slow request to connect",
    () => founder.output(`ss -Htn state established 'sport = :${FOUNDER.port}'`),
    (said) => said !== "",
  );
  const two = await released("two.tar.gz");
  assertDone(await deploy(founder, FOUNDER, two));
  assert.equal(await slow, "one");
  assert.equal(await ask(founder, FOUNDER), "two");

  execFileSync("python3", ["-m", "zipfile", "-c", join(folder, "three.zip"), join(folder, "two", "wsgi.py")]);
  assertDone(await deploy(founder, FOUNDER, await released("three.zip")));
  assert.match(await running(founder), /^releases\/three-/);
  assert.equal(await ask(founder, FOUNDER), "two");
});

test("a release is rolled back if it does not load, or if its push was killed", async () => {
  const before = await running(founder);
  const broken = await deploy(founder, FOUNDER, await build("broken", "import no_such_module\n"));
  assert.match(broken.stderr, /the release does not load:(.*\n)*.*no_such_module(.*\n)*.*previous files were restored/);
  assert.equal(await running(founder), before);
  assert.equal(await ask(founder, FOUNDER), "two");

  const late = await build("late", `import time\ntime.sleep(4)\n${says("late")}`);
  const killed = deploy(founder, FOUNDER, late);
  await until(
    "the new release to be linked",
    () => running(founder),
    (path) => path === late.path,
  );
  await founder.output("systemctl kill -s KILL 'run-*.service'");
  assert.notEqual((await killed).code, 0);
  // The operator reverts the stack file to the previous release.
  const three = await released("three.zip");
  assertDone(await push(founder, FOUNDER, three));
  assert.equal(await running(founder), before);
  assert.equal(await ask(founder, FOUNDER), "two");
  assertDone(await push(founder, FOUNDER, late));
  assert.equal(await ask(founder, FOUNDER), "late");
});

test("a manual rollback holds until the configured release changes, even on a recreated server", async () => {
  const late = await released("late");
  const one = await released("one");
  assertDone(await founder.run(`/opt/ha-cluster/switch-release.sh ${one.path.replace("releases/", "")}`));
  assert.equal(await ask(founder, FOUNDER), "one");
  assertDone(await push(founder, FOUNDER, late, 8081));
  assert.equal(await ask(founder, { ...FOUNDER, port: 8081 }), "one");
  assertDone(await push(founder, FOUNDER, late));
  assert.equal(await running(founder), one.path);

  second.powerOff();
  second = await bootApp(site, "app4", SECOND);
  assertDone(await deploy(second, SECOND, late));
  assert.equal(await running(second), one.path);

  const next = await build("next", says("next"));
  second.powerOff();
  second = await bootApp(site, "app5", SECOND);
  // The peer has not received the new release yet.
  assertDone(await deploy(second, SECOND, next));
  assert.equal(await ask(second, SECOND), "next");
  assertDone(await deploy(founder, FOUNDER, next));
  assert.equal(await ask(founder, FOUNDER), "next");
});

test("pruning keeps the last five releases, the previous release and manually installed ones", async () => {
  await founder.output("mkdir /srv/app/releases/mine");
  const there = async (): Promise<string[]> => (await founder.output("ls /srv/app/releases")).split("\n");
  const names = (await there()).map((name) => name.replace(/-[0-9a-f]{12}$/, ""));
  assert.deepEqual(names.sort(), ["broken", "late", "mine", "next", "one", "sample", "three", "two"]);
});

test("a corrupt or oversized release is not unpacked, and the error explains the fix", async () => {
  const fresh = await build("fresh", says("fresh"));
  assert.match(
    (await bring(founder, fresh, 10 ** 12)).stderr,
    /not enough disk space for the release: it needs 1000000000000 KiB/,
  );
  const asked = (name: string): Promise<string> =>
    founder.output(`cd && /opt/ha-cluster/release-room.sh ${name} 1 ${10 ** 12} .ha-cluster-release 2>&1 || :`);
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
  assert.match((await bring(founder, cut)).stderr, /incomplete or corrupt .*\n.*pulumi up --replace/);
  const untold = await push(founder, FOUNDER, fresh);
  assert.match(
    untold.stderr,
    /refused, nothing was touched(.*\n)*.*the stack file specifies releases\/fresh-\w+, but .* is missing/,
  );
  assert.equal(await ask(founder, FOUNDER), "next");
  assertDone(await deploy(founder, FOUNDER, fresh));
  assert.equal(await ask(founder, FOUNDER), "fresh");
});

test("switch-release.sh lists the releases, and switches back to the previous one", async () => {
  const seen = parseServerReleases("app1", await founder.output("/opt/ha-cluster/switch-release.sh --list"));
  const { path } = await released("fresh");
  assert.deepEqual([`releases/${seen.runs}`, `releases/${seen.file}`], [path, path]);
  const previous = resolveRelease(seen, "previous")!;
  assert.match(previous, /^next-/);
  assertDone(await founder.run(`/opt/ha-cluster/switch-release.sh ${previous}`));
  assert.equal(await ask(founder, FOUNDER), "next");
  const after = parseServerReleases("app1", await founder.output("/opt/ha-cluster/switch-release.sh --list"));
  assert.deepEqual([after.runs, resolveRelease(after, "previous")], [previous, seen.runs]);
  assert.equal(resolveRelease(after, "no-such"), undefined);
});

test("workers use the application's release and environment, and are removed with their stack file entry", async () => {
  const release = (await running(founder)).replace("releases/", "");
  const told = (workers: [string, string][]): Promise<Result> => {
    const node = {
      ...FOUNDER,
      release: `releases/${release}`,
      workers,
      environment: [["QUEUE", "a b"]] as [string, string][],
    };
    return pushApp(founder, FOUNDER, bundleFiles(appFiles(node)));
  };
  const said = (unit: string): Promise<string> => founder.output(`journalctl -q -o cat -u app-worker-${unit} -n 5`);
  const queue = "SHARE=100% sh -c 'echo \"$SHARE of $QUEUE in $(pwd)\"' && sleep 1000";
  assertDone(await told([["queue", queue]]));
  assert.match(await said("queue"), new RegExp(`100% of a b in /srv/app/releases/${release}`));
  assert.match(assertDone(await told([["queue", queue]])).stdout, /nothing to change/);
  await founder.output("systemctl stop app-worker-queue");
  assert.match(assertDone(await told([["queue", queue]])).stdout, /not in effect on this server/);
  assert.equal(await founder.output("systemctl is-active app-worker-queue"), "active");

  const previous = resolveRelease(
    parseServerReleases("app1", await founder.output("/opt/ha-cluster/switch-release.sh --list")),
    "previous",
  )!;
  const switched = (name: string): Promise<Result> => founder.run(`/opt/ha-cluster/switch-release.sh ${name}`);
  assertDone(
    await told([
      ["queue", queue],
      ["later", `pwd | grep -q /${release} && sleep 1000`],
    ]),
  );
  const { code, stderr } = await switched(previous);
  assert.equal(code, 0, "a worker that needs a newer release must not block a rollback");
  assert.match(stderr, /app-worker-later\.service exited right after it started/);
  assert.match(await said("queue"), new RegExp(`100% of a b in /srv/app/releases/${previous}`));
  assertDone(await switched(release));
  assertDone(await told([["queue", queue]]));

  const failed = await told([["other", "echo no such queue; false"]]);
  assert.match(
    failed.stderr,
    /app-worker-other\.service exited right after it started:\n(.*\n)* +no such queue(.*\n)*.*previous files were restored/,
  );
  assert.equal(
    await founder.output("systemctl is-active app-worker-queue; systemctl is-active app-worker-other || :"),
    "active\ninactive",
  );
  assertDone(await told([]));
  assert.equal(await founder.output("ls /etc/systemd/system/multi-user.target.wants | grep worker || :"), "");
  assert.equal(await founder.output("systemctl is-active app-worker-queue || :"), "inactive");
});

test("the migration runs once before the release is activated, and a failed migration blocks the release", async () => {
  const namespace = site.addNamespace("db", ["internal"]);
  must("ip", "-n", namespace, "addr", "add", "198.51.100.200/26", "dev", "eth0");
  const greets = `import socket
server = socket.create_server(("198.51.100.200", 3306))
while True: server.accept()[0].sendall(b"hello")`;
  const database = spawn("ip", ["netns", "exec", namespace, "python3", "-c", greets], { stdio: "ignore" });
  try {
    const fresh = await running(founder);
    const schema = await build("schema", says("schema"));
    assertDone(await bring(founder, schema));
    const told = (migrate: string): Promise<Result> =>
      pushApp(founder, FOUNDER, bundleFiles(appFiles({ ...FOUNDER, release: schema.path, migrate, migrates: true })));
    const failed = await told("echo no such table; exit 3");
    assert.match(
      failed.stderr,
      /migration failed, so releases\/schema-\w+ was not activated: echo no such .*\n +no such table\n/,
    );
    assert.equal(await running(founder), fresh);

    const early =
      'pwd | grep -q /schema- && ! readlink /srv/app/current | grep -q schema && x=app && test "$DATABASE_NAME" = "${x}"';
    assert.match(assertDone(await told(early)).stdout, /release: ran the migration: pwd/);
    assert.equal(await ask(founder, FOUNDER), "schema");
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
  await founder.output(`mkdir /srv/app/shared; echo 'STATUS = "200 OK"' >/srv/app/shared/own.py`);
  const settings = 'import sys\nsys.path.append("/srv/app/shared")\n';
  for (const name of ["here", "there"]) {
    await founder.output(`mkdir /srv/app/releases/${name}`);
    await founder.run(`cat >/srv/app/releases/${name}/wsgi.py`, late);
    await founder.run(`cat >/srv/app/releases/${name}/gunicorn.conf.py`, settings);
    await founder.run(`cat >/srv/app/releases/${name}/word.py`, `WORD = b"${name}"\n`);
  }
  const link = (name: string): Promise<string> =>
    founder.output(`ln -s releases/${name} /srv/app/next && mv -T /srv/app/next /srv/app/current`);
  const answer = (name: string): Promise<string> =>
    until(
      `an answer from ${name}`,
      () => ask(founder, FOUNDER),
      (said) => said === name,
    );
  await link("here");
  await founder.output("systemctl restart app");
  await link("there");
  assert.equal(await ask(founder, FOUNDER), "here");
  await founder.output("systemctl reload app");
  await answer("there");
  await link("here");
  await founder.output("systemctl reload app");
  await answer("here");
});
