import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { until } from "../../clients/process/poll.ts";
import { file } from "../../core/base/file.ts";
import { createPlan } from "../../core/plan/plan.ts";
import { renderStorageSecretFiles, renderStorageServerFiles } from "../../core/tiers/storage/render/storageFiles.ts";
import { listBackups, selectLatestBackups } from "../../commands/backup/list.ts";
import { queryBackupNodes } from "../../commands/backup/nodes.ts";
import { restoreFromBackup } from "../../commands/restore/restore.ts";
import { dualStack, specOf } from "../support/specs.ts";
import { parseBackupId } from "./backups/backupSite.ts";
import { bootBackupProxy, installFiles } from "./backups/bootBackupProxy.ts";
import { readScripts } from "./harness/bundles.ts";
import type { Machine } from "./harness/machine.ts";
import { Site } from "./harness/site.ts";

/* Backs up and restores the shared storage through a backup proxy. A tmpfs stands in for the DRBD device. */

const SECRETS = { password: "the password of the repository", privateKey: "" };
const PLAN = createPlan(
  specOf(
    dualStack({
      backup: { path: "/mnt", password: SECRETS.password },
      storage: { size: 1 },
      appServers: { app: { runtime: "python", port: 8080, shared: ["uploads", "var/new"] } },
    }),
  ),
);
const DATA_NODE = PLAN.storage!.servers.find(({ volume }) => volume)!;
const CONFIG_FILES = renderStorageServerFiles(PLAN, DATA_NODE).filter(({ path }) => /backup|folders/.test(path));
const SCRIPT = "/opt/ha-cluster/backup.sh";
const EXPORT = "/srv/storage/shared/app";

let site: Site;
let server: Machine;
let proxy: Machine;
let id: string;
let original: string;

const runRestic = (args: string) =>
  proxy.output(`RESTIC_PASSWORD='${SECRETS.password}' restic -q --no-cache -r /mnt ${args}`);
/** Sends a request to the backup proxy with the storage server's own key. */
const askProxy = (request: string, input = "") =>
  server.run(
    `. /opt/ha-cluster/common.sh; . /opt/ha-cluster/backup-repository.sh; repository_run_restic 60 '${request}'`,
    input,
  );
const runAsApp = async (script: string) =>
  assert.equal((await server.run(`cd ${EXPORT} && runuser -u www-data -- sh -e`, script)).text, "");
const mountEmptyVolume = (size = "32m") =>
  server.output(
    `mount -t tmpfs -o size=${size},mode=755 volume /srv/storage && install -d -o www-data -g www-data ${EXPORT} ${EXPORT}/uploads`,
  );
const describeFiles = (folder = EXPORT) =>
  server.output(`cd ${folder} && find uploads -printf '%p %M %U:%G %n %Ts %l\\n' -type f -exec sha256sum {} + | sort`);
const queryNodes = () =>
  queryBackupNodes(
    { run: (_, script) => server.run(script) },
    [
      {
        name: server.name,
        role: "storage",
        files: CONFIG_FILES.map((each) => ({ ...each, owner: "root:root", part: "config" })),
      },
    ],
    "storage",
  );

async function restore(discard = true): Promise<string> {
  const lines: string[] = [];
  const { signal } = new AbortController();
  await restoreFromBackup(await queryNodes(), id, {
    skipTestRestore: false,
    discard,
    signal,
    log: (line) => lines.push(line),
  });
  return lines.join("\n");
}

/** Runs `action`, and pauses the tar process that has the given option while `interruption` runs. */
async function interruptTar<T>(
  option: string,
  action: () => Promise<T>,
  interruption: () => Promise<unknown>,
): Promise<T> {
  await server.output(`touch /run/pause${option}`);
  const result = action();
  await until(
    "tar to start",
    () => server.run(`pgrep -f '^/bin/sh /usr/sbin/tar ${option}'`),
    ({ code }) => code === 0,
    { seconds: 120 },
  );
  await interruption().finally(() => server.output(`rm /run/pause${option}`));
  return result;
}

/** Unmounts as Pacemaker's Filesystem agent does. The first attempt must fail, or nothing would kill the users. */
async function forceUnmount(): Promise<void> {
  assert.match((await server.run("umount /srv/storage")).text, /busy/);
  await until(
    "the unmount",
    () => server.run("fuser -Mmk -TERM /srv/storage; umount /srv/storage"),
    ({ code }) => code === 0,
    { seconds: 10 },
  );
  assert.equal((await server.run("grep -ls /srv/storage /proc/[0-9]*/mountinfo")).stdout, "");
}

before(async () => {
  site = Site.open({ image: "debian-12" });
  server = await site.boot("storage", ["internal"]);
  proxy = await bootBackupProxy(site, PLAN, SECRETS);
  await proxy.output("mount -t tmpfs repository /mnt");
  await runRestic("init");
  const pausableTar = `#!/bin/sh
while [ -e "/run/pause$1" ]; do sleep 0.1; done
if [ -e "/run/fail$1" ] && mkdir /tmp/failed-once 2>/dev/null; then /usr/bin/tar "$@"; exit 2; fi
exec /usr/bin/tar "$@"
`;
  await installFiles(server, [
    ...CONFIG_FILES,
    ...renderStorageSecretFiles(PLAN, DATA_NODE, "", SECRETS),
    ...Object.entries(readScripts("storage")).map(([name, text]) => ({
      ...file(`/opt/ha-cluster/${name}`, text),
      mode: "0755",
    })),
    { ...file("/usr/sbin/tar", pausableTar), mode: "0755" },
  ]);
  await server.output(`mkdir -p /srv/storage && ip addr add ${DATA_NODE.internal}/26 dev eth0`);
  await mountEmptyVolume();
  await runAsApp(`cd uploads; mkdir 2026 empty; head -c 3M /dev/urandom >2026/photo; echo a >'-a b\nä'; echo b >private
    chmod 600 private; ln private hard-link; ln -s ../missing link; chmod 555 2026`);
  original = await describeFiles();
  id = parseBackupId(await server.output(`${SCRIPT} now`));
});
after(() => site.close());

test("a restore gives identical files, keeps mounted folders and concurrent uploads, and takes a safety backup", async () => {
  assert.match(await server.output(`${SCRIPT} check ${id}`), /read 5 files/);
  await runAsApp(
    "mkdir -p var/new; touch var/new/file; cd uploads; echo c >private; rm link; mkdir -p link/x; touch -d tomorrow extra; ln extra extra-link",
  );
  const readInodes = () => server.output(`cd ${EXPORT} && stat -c %i .. . uploads var/new`);
  const [inodes, changed] = [await readInodes(), await describeFiles()];
  const output = await interruptTar(
    "--create",
    () => restore(false),
    () => runAsApp("touch -d 2001-01-01 var/new/concurrent"),
  );
  assert.equal(await describeFiles(), original);
  assert.equal(await readInodes(), inodes);
  assert.equal(await server.output(`ls ${EXPORT}/var/new`), "concurrent");
  await server.output(`${SCRIPT} beside ${parseBackupId(output)}`);
  assert.equal(await describeFiles(`/srv/storage/restored-${parseBackupId(output)}/app`), changed);
});

test("a storage server cannot list, read, forge or remove a database backup", async () => {
  const tags = "ha-cluster,why=schedule,engine=galera,data=db";
  await runRestic(`backup --stdin --stdin-filename physical --tag ${tags} </etc/passwd`);
  const listAll = async () =>
    JSON.parse(await runRestic("snapshots --json")) as { short_id: string; paths: string[] }[];
  const before = await listAll();
  const secret = before.find(({ paths }) => paths.includes("/physical"))!.short_id;
  const listed = (await askProxy("--no-lock snapshots --json --tag ha-cluster")).stdout;
  assert.deepEqual([listed.includes(id), listed.includes(secret)], [true, false]);
  const save = `backup --stdin --stdin-filename storage.tar --host ${PLAN.database!.name} --force --tag`;
  for (const request of [
    "--no-lock snapshots --json",
    `--no-lock dump ${secret} /physical`,
    `--no-lock dump ${secret} /`,
    `--no-lock dump ${secret} /storage.tar/../physical`,
    "--no-lock cat masterkey",
    "unlock\ncat masterkey",
    "unlock --remove-all",
    `forget ${secret}`,
    "forget --quiet --prune --tag ha-cluster,engine=galera,data=db --group-by paths --keep-within 0d",
    `${save} ${tags}`,
    "id",
  ])
    assert.match((await askProxy(request)).text, /^The backup proxy on \S+ refused the request/, request);
  assert.notEqual((await askProxy(`${save} ${tags.replace("galera", "storage")}`, "a dump without its end")).code, 0);
  assert.deepEqual(await listAll(), before);
  assert.equal(await server.output(`grep -rlF '${SECRETS.password}' /etc || :`), "");
});

test("backups go through another database server if the first is down", async () => {
  const [, first, second] = PLAN.database!.nodes.map(({ address }) => address);
  const move = (from: string, to: string) =>
    proxy.output(`ip addr del ${from}/26 dev eth0 && ip addr add ${to}/26 dev eth0`);
  await move(first!, second!);
  const listed = await server.run(`${SCRIPT} list`).finally(() => move(second!, first!));
  await server.output("ip neighbor flush all");
  assert.ok(listed.stdout.includes(id), listed.text);
});

test("a rollback removes the files of the failed restore, and keeps concurrent uploads", async () => {
  await runAsApp("cd uploads; chmod 755 2026; rm -r ./*; echo d >only");
  const previous = await describeFiles();
  await server.output("touch /run/fail--extract");
  await interruptTar(
    "--extract",
    () => assert.rejects(restore(false), /rolled back/),
    () => runAsApp("touch -d 2001-01-01 var/new/late"),
  );
  assert.equal(await describeFiles(), previous);
  assert.equal(await server.output(`ls ${EXPORT}/var/new`), "concurrent\nlate");
});

test("an unmount ends a restore, and a node without the mount writes nothing to its root disk", async () => {
  await interruptTar(
    "--extract",
    () => assert.rejects(restore(), /only partly restored/),
    async () => {
      assert.match(await server.output(`${SCRIPT} look`), /^shut storage$/m);
      await forceUnmount();
    },
  );
  assert.match((await server.run(`${SCRIPT} shut`)).stderr, /is not mounted/);
  assert.equal(await server.output(`${SCRIPT} due && ${SCRIPT} part && ls -A /srv/storage`), "");
  assert.doesNotMatch(await server.output(`${SCRIPT} look`), /newest|trouble/);
});

test("an unmount ends a scheduled backup, which saves no snapshot and keeps no mount in its sandbox", async () => {
  await mountEmptyVolume();
  const { code } = await interruptTar("--create", () => server.run("systemctl start ha-cluster-backup"), forceUnmount);
  assert.equal(code, 1);
  assert.equal(selectLatestBackups(await listBackups(await queryNodes()), "storage")[0]!.id, id);
});

test("a new cluster restores a backup if its volume is large enough, and then takes its own backups", async () => {
  await mountEmptyVolume("2m");
  await assert.rejects(restore(), /larger `storage.size`[^]*Nothing was changed/);
  await server.output("mount -o remount,size=5m /srv/storage");
  await restore();
  assert.equal(await describeFiles(), original);
  assert.match(await server.output(`${SCRIPT} look`), /^newest 0$/m);
  assert.match(await server.output(`systemctl start ha-cluster-backup && ${SCRIPT} look`), /^newest [1-9]/m);
});
