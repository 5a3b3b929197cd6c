import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { renderSharedFolderFiles, SHARED_MOUNT_POINT } from "../../core/tiers/app/render/sharedFolders.ts";
import { bundleFiles } from "../../core/push/render/bundle.ts";
import { RUNTIMES } from "../../core/tiers/app/runtimes.ts";
import { allowSampleApp, type App, APP_GROUP, appFiles, bootApp, pushApp } from "./harness/apps.ts";
import { assertDone } from "./harness/databases.ts";
import { installFakeNfs } from "./harness/installFakeNfs.ts";
import type { Machine } from "./harness/machine.ts";
import { requestApp } from "./harness/releases.ts";
import { Site } from "./harness/site.ts";

const [FIRST, SECOND, THIRD] = APP_GROUP;
const shared = ["data/uploads"];
const [LOCAL, STORED] = ["/srv/app/current/data/uploads", "/export/data/uploads"];

/** Creates the requested file in the shared folder, along with any missing parent. `/slow` waits for a drain. */
const UPLOAD_APP = `<?php
if ($_SERVER["REQUEST_URI"] === "/healthz") exit;
if ($_SERVER["REQUEST_URI"] === "/slow") {
  while (!file_exists("/run/draining")) usleep(100000);
  sleep(2);
}
@mkdir("data/uploads", 0755, true);
echo @file_put_contents("data/uploads" . $_SERVER["REQUEST_URI"], "uploaded") ? "saved" : "failed";`;

const withRuntime = (node: App, runtime: string): App => ({ ...node, runtime, capacity: RUNTIMES[runtime]!.capacity });
const NODE: App = { ...withRuntime(FIRST, "php"), keepReleases: 2 };

const OWN_STORAGE = { storage: { vip: "198.51.100.201" } };

let site: Site;
let app: Machine;

async function boot(name: string, node: App): Promise<Machine> {
  const machine = await bootApp(site, name, node);
  await installFakeNfs(machine);
  return machine;
}

function push(node: App, machine = app, source: Parameters<typeof renderSharedFolderFiles>[1] = OWN_STORAGE) {
  // Without DATABASE_HOST, a migration does not wait for a database.
  const files = appFiles(node).map((file) => ({ ...file, text: file.text.replace(/^DATABASE_HOST=.*\n/m, "") }));
  return pushApp(machine, node, bundleFiles([...files, ...renderSharedFolderFiles(node, source)]));
}

const list = (folder: string) => app.output(`cd ${folder} && echo *`);

async function installRelease(name: string, prepare = ":"): Promise<void> {
  const script = `cd $(mktemp -d) && cat >index.php && mkdir -p data/uploads && touch data/uploads/shipped && ${prepare} &&
tar -cf ../release . && /opt/ha-cluster/bring-release.sh ${name} tar $(sha256sum <../release | cut -c1-64) 8 ../release`;
  assertDone(await app.run(script, UPLOAD_APP));
}

before(async () => {
  site = Site.open();
  app = await boot("app1", NODE);
  await allowSampleApp(app);
  await installRelease("a");
  assertDone(await push({ ...NODE, release: "releases/a" }));
  await app.output(`chown www-data ${LOCAL}`);
  assert.equal(await requestApp(app, NODE, "/early"), "saved");
});
after(() => site.close());

test("a push that is rolled back restores the local folder", async () => {
  await installRelease("broken", "echo '<?php function (' >index.php");
  const { stderr } = await push({ ...NODE, shared, release: "releases/broken" });
  assert.match(stderr, /does not load[^]*restored and applied/);
  assert.equal(await requestApp(app, NODE, "/late"), "saved");
  assert.deepEqual([await list(LOCAL), await list(STORED)], ["early late shipped", "early shipped"]);
});

test("existing files and uploads in progress are copied in; the application and its workers write to the storage", async () => {
  const node: App = { ...NODE, shared, workers: [["job", "touch data/uploads/job && exec sleep 600"]] };
  const slow = app.output(`curl -sS --max-time 200 http://${NODE.internal}:${NODE.port}/slow`);
  const pushed = push(node);
  await until(
    "the drain",
    () => app.run("test -e /run/ha-cluster/leaving"),
    ({ code }) => code === 0,
    { seconds: 120 },
  );
  await app.output("touch /run/draining");
  assertDone(await pushed);
  assert.equal(await slow, "saved");
  assert.equal(await requestApp(app, NODE, "/new"), "saved");
  assert.equal(await list(STORED), "early job late new shipped slow");
  assert.equal(await requestApp(app, NODE, "/data/uploads/early"), "uploaded");
  await app.output(`echo '<?php echo "ran";' >${STORED}/a.php`);
  assert.match(await app.output(`curl -sI http://${NODE.internal}:${NODE.port}/data/uploads/a.php`), / 403 /);
  await app.output(`rm ${STORED}/a.php`);
  assert.match(assertDone(await push(node)).stdout, /nothing to change/);
});

test("manual deployments, migrations and pruning keep the files, and deleted files do not return", async () => {
  await app.output(`cd ${STORED} && rm late new shipped slow`);
  await installRelease("b");
  await app.output("/opt/ha-cluster/switch-release.sh b");
  assert.equal(await list(LOCAL), "early job");
  await installRelease("c");
  const migrate = "touch data/uploads/migrated";
  assertDone(await push({ ...NODE, shared, release: "releases/c", migrates: true, migrate }));
  assert.equal(await list("/srv/app/releases"), "b c sample");
  assert.equal(await list("/srv/app/before-sharing"), "a b c");
  assert.equal(await list(STORED), "early job migrated");
});

test("a release is refused if a parent of the shared folder is a symlink", async () => {
  await installRelease("linked", "mv data /outside && ln -s /outside data");
  assert.match((await app.run("/opt/ha-cluster/switch-release.sh linked")).stderr, /data is a symlink or a file/);
  assert.equal(await list("/outside/uploads"), "shipped");
  assert.equal(await app.output("readlink /srv/app/current"), "releases/c");
});

test("a new server copies the release from its peer without the shared files", async () => {
  const node = { ...withRuntime(SECOND, "php"), shared };
  const second = await boot("app2", node);
  assert.match(assertDone(await push(node, second)).stdout, /copied releases\/c/);
  assert.equal(await second.output(`readlink ${LOCAL}`), `${SHARED_MOUNT_POINT}/data/uploads`);
  assert.equal(await second.output("find /srv /export -name early"), "");
});

test("after a reboot without the storage, writes fail until the mount returns by itself", async () => {
  await app.output("mv /export /offline");
  app.powerOff();
  await app.powerOn();
  const upload = () => requestApp(app, NODE, "/rebooted").catch(String);
  await until("the upload to fail", upload, (body) => body === "failed", { seconds: 60 });
  const countFailures = () => app.output("journalctl -b -u srv-app_shared.mount | grep -c 'Failed to mount' || :");
  await until("three mount attempts", countFailures, (count) => Number(count) >= 3, { seconds: 60 });
  await app.output("mv /offline /export");
  await until("the upload to succeed", upload, (body) => body === "saved", { seconds: 60 });
});

test("unsharing restores the release's own folder, and leaves the data on the storage", async () => {
  assertDone(await push({ ...NODE, shared: [] }));
  assert.deepEqual([await list(LOCAL), await list(STORED)], ["shipped", "early job migrated rebooted"]);
  assert.equal(await app.output("systemctl list-units --no-legend 'srv-app*'; find /etc/systemd -name 'srv-app*'"), "");
  await app.output("/opt/ha-cluster/switch-release.sh b");
  assert.equal(await list(LOCAL), "shipped");
});

test("an export of the operator's is refused until the application can write to it", async () => {
  const pushWithExport = () => push({ ...NODE, shared }, app, { nfsExport: "198.51.100.202:/volume" });
  assert.match((await pushWithExport()).stderr, /storage\.nfs: cannot write[^]*does not exist[^]*restored and applied/);
  await app.output("mkdir /volume");
  assert.match((await pushWithExport()).stderr, /storage\.nfs: cannot write[^]*Permission denied[^]*restored and/);
  assert.equal(await list(LOCAL), "shipped");
  await app.output("chown www-data /volume");
  assertDone(await pushWithExport());
  assert.equal(await requestApp(app, NODE, "/exported"), "saved");
  assert.equal(await list(`/volume/${NODE.serversNamed}`), "data");
  assert.equal(await list(`/volume/${NODE.serversNamed}/data/uploads`), "exported shipped");
  assert.equal(await app.output("grep -c ' /mnt ' /proc/1/mounts || :"), "0");
});

test("Tomcat serves shared files, even if the release does not contain the folder, and runs no uploaded page", async () => {
  const node = { ...withRuntime(THIRD, "java"), shared, writable: ["tmp.d"] };
  const third = await boot("app3", node);
  await allowSampleApp(third);
  assertDone(await push(node, third));
  await third.output(`echo stored >${STORED}/file.txt && mkdir /srv/app/releases/empty &&
cd /srv/app/releases/empty && touch healthz && ln -s data/uploads media && echo '<%= 6 * 7 %>' >own.jsp &&
/opt/ha-cluster/switch-release.sh empty && for name in ${STORED}/index.jsp ${STORED}/a.jspx tmp.d/a.jsp; do cp own.jsp $name; done`);
  assert.equal(await requestApp(third, node, "/data/uploads/file.txt"), "stored");
  assert.equal(await requestApp(third, node, "/own.jsp"), "42");
  for (const path of [
    "data/uploads/index.jsp",
    "data/uploads/",
    "data/uploads/a.jspx",
    "data/%75ploads;a/index.js%70;b.png",
    "media/index.jsp",
    "tmp.d/a.jsp",
  ]) {
    const curl = `curl -s -o /dev/null -w '%{http_code}' 'http://${node.internal}:${node.port}/${path}'`;
    assert.equal(await third.output(curl), "403", path);
  }
});

/** Returns a shell in a temporary folder. Its command `copy RELEASE` copies RELEASE/up to storage/up. */
async function openShell(): Promise<(script: string) => Promise<string>> {
  const folder = await app.output("mktemp -d");
  const copy = `copy() { /opt/ha-cluster/copy-shared-folder.sh "$1" up ${folder}/storage; }`;
  return (script) => app.output(`cd ${folder} || exit; ${copy}; ${script}`);
}

test("folders are merged without overwriting files or restoring deleted ones", async () => {
  const sh = await openShell();
  await sh("mkdir -p a/up/old && echo a | tee a/up/same a/up/conflict a/up/old/file && cp -r a b");
  await sh("copy a && rm -r storage/up/old && echo user >storage/up/upload");
  await sh("echo b | tee b/up/conflict b/up/upload 'b/up/new name'");
  // Two files of the same size can differ although they were written in the same second.
  await sh("touch -d @1000.1 storage/up/conflict && touch -d @1000.2 b/up/conflict");
  assert.deepEqual((await sh("copy b")).match(/up\/\w+/g), ["up/conflict", "up/upload"]);
  assert.equal(await sh("cd storage/up && grep . *"), "conflict:a\nnew name:b\nsame:a\nupload:user");
});

test("a folder that is a symlink is copied by content, but symlinks inside it are not followed", async () => {
  const sh = await openShell();
  await sh(
    "mkdir a real && ln -s ../real a/up && ln -s ../a real/link && touch real/file && chmod 444 real/file && copy a",
  );
  assert.equal(
    await sh("cd storage && stat -c '%n %A' up up/*"),
    "up drwxr-xr-x\nup/file -rw-r--r--\nup/link lrwxrwxrwx",
  );
});
