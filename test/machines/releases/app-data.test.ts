import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { quoteForShell } from "../../../core/base/shell.ts";
import { LIST_DATA_COMMAND, LIST_DATA_SCRIPT_PATH } from "../../../core/tiers/app/serverData.ts";
import type { RawStack } from "../../support/specs.ts";
import { AppUnderTest } from "../harness/appUnderTest.ts";
import { assertDone } from "../harness/databases.ts";
import { wsgiAppReturning } from "../harness/releases.ts";
import { Site } from "../harness/site.ts";

const KEYS = {
  writable: ["storage", "bootstrap/cache"],
  disposable: ["storage/scratch"],
  keepReleases: 2,
};

let site: Site;
let app: AppUnderTest;

before(async () => {
  site = Site.open();
  app = await AppUnderTest.boot(site, "python");
});
after(() => site.close());

function deploy(version: string, keys: RawStack = {}, files: Record<string, string> = {}) {
  const shipped = { "storage/seed": "seed", "storage/theme": version, [`storage/only-${version}`]: version };
  return app.deploy({ ...KEYS, ...keys }, { "wsgi.py": wsgiAppReturning(version), ...shipped, ...files });
}

const asApp = (script: string): Promise<string> =>
  app.machine.output(`cd /srv/app/current && runuser -u www-data -- sh -ec ${quoteForShell(script)}`);

const write = (...paths: string[]): Promise<string> =>
  asApp(paths.map((path) => `echo written | install -D -m 644 /dev/stdin ${path}`).join("\n"));

async function readFiles(): Promise<string[]> {
  return (await asApp("grep -r . storage bootstrap | LC_ALL=C sort")).replaceAll("storage/", "").split("\n");
}

async function listData(): Promise<string> {
  return assertDone(await app.machine.run(LIST_DATA_COMMAND, readFileSync(LIST_DATA_SCRIPT_PATH, "utf8"))).stdout;
}

const switchTo = (release: string) => app.machine.run(`/opt/ha-cluster/switch-release.sh ${release}`);
const readRunning = (): Promise<string> => app.machine.output("basename $(readlink /srv/app/current)");

/** What the folders hold in a release, once the application has written its files. */
const expectFiles = (version: string, ...more: string[]): string[] =>
  [
    ...["app/users/cache/photo:written", "logs/app.log:written", "seed:written"],
    ...[`only-${version}:${version}`, `theme:${version}`, ...more],
  ].sort();

test("a server that holds only caches, logs and disposable files has no data", async () => {
  assertDone(await deploy("v1"));
  await write("bootstrap/cache/routes", "storage/framework/views/page", "storage/cache/page", "storage/scratch/a");
  await write("storage/logs/app.log");
  assert.equal(await listData(), "");
  await write("storage/app/users/cache/photo", "storage/seed");
  assert.match(await listData(), /^\S+\/storage\/app\/users\/cache\/photo\n\S+\/storage\/seed\n$/);
});

test("written files survive a release and a rollback, while caches and shipped files follow the release", async () => {
  const first = await readRunning();
  assertDone(await deploy("v2"));
  assert.deepEqual(await readFiles(), expectFiles("v2"));
  await write("storage/later");
  const second = await readRunning();
  assertDone(await switchTo(first));
  const files = (await readFiles()).filter((line) => !/routes|page|scratch/.test(line));
  assert.deepEqual(files, expectFiles("v1", "later:written"));
  await asApp("rm storage/later");
  assertDone(await switchTo(second));
  assert.deepEqual(await readFiles(), expectFiles("v2"));
});

test("a release that fails gives the files back, and replaces none with its own", async () => {
  const broken = {
    "at its start": 'def application(_, start): start("500 Error", []); return []',
    "to load": 'import os; os.remove("storage/seed"); open("storage/seed", "w").write("junk"); raise SystemExit(1)',
  };
  for (const [version, text] of Object.entries(broken)) {
    assert.equal((await deploy("broken", {}, { "wsgi.py": text })).code, 1, version);
    assert.deepEqual(await readFiles(), expectFiles("v2"), version);
  }
});

test("a running application finds its files through /srv/app/current while the next release is checked", async () => {
  const check = 'assert open("/srv/app/current/storage/seed").read() == "written\\n"';
  assertDone(await deploy("v2", {}, { "wsgi.py": `${check}\n${wsgiAppReturning("checked")}` }));
});

test("a migration works on the running release's files", async () => {
  // The site has no database, for which a migration would wait.
  await app.machine.output(`sed -i '/^DATABASE_HOST=/d' /etc/ha-cluster/app.env`);
  await asApp(`python3 -c 'import sqlite3; sqlite3.connect("storage/db").execute("create table old (id)")'`);
  const release = "/srv/app/releases/migrated";
  const migration = `python3 -c 'import sqlite3; sqlite3.connect("storage/db").execute("alter table old rename to new")'`;
  await app.machine.output(`umask 022; mkdir -p ${release}/storage && cp /srv/app/current/wsgi.py ${release}
    echo ${quoteForShell(migration)} >/etc/ha-cluster/migrate`);
  assertDone(await switchTo("--migrate migrated"));
  await app.machine.output("rm /etc/ha-cluster/migrate");
  assertDone(await switchTo("migrated"));
  await asApp(
    `test ! -L storage/db; python3 -c 'import sqlite3; sqlite3.connect("storage/db").execute("drop table new")'`,
  );
  await asApp("rm storage/db");
});

test("a move that a power loss interrupted is finished at boot", async () => {
  const previous = await app.machine.output("cat /var/lib/ha-cluster/previous-release");
  await app.machine
    .output(`systemctl stop app app-catch-up; readlink -e /srv/app/current >/var/lib/ha-cluster/data-releases
    ln -sfn ${previous} /srv/app/current; systemctl start app app-catch-up`);
  assert.deepEqual(await readFiles(), expectFiles("v2"));
});

test("the files of releases without a record, as 0.3.0 left them, are carried or kept, but never pruned", async () => {
  const stranded = await readRunning();
  assertDone(await deploy("v3"));
  await app.machine.output(`rm /srv/app/releases/*/.ha-cluster-shipped; cd /srv/app/releases/${stranded}/storage
    echo stranded | install -o www-data /dev/stdin upload; mkdir -m 700 /srv/outside; echo secret >/srv/outside/file
    ln -s /srv/outside link`);
  await write("storage/seed");
  const { stdout } = assertDone(await deploy("v4"));
  assert.deepEqual(await readFiles(), expectFiles("v4", "only-v3:v3"));
  assert.match(stdout, /warning: the application left files in .* They are now in \/srv\/app\/kept/);
  assert.equal(
    await app.machine.output(`cat /srv/app/kept/${stranded}/storage/upload /srv/outside/file`),
    "stranded\nsecret",
  );
  assert.notEqual((await app.machine.run(`test -e /srv/app/releases/${stranded}`)).code, 0);
  await asApp("rm -r storage/*");
  assert.match(await listData(), /\/srv\/app\/kept\//);
});
