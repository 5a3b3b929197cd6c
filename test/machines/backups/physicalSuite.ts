import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import { type BackupNodes, requireNodeWithRole, runBackupCommand } from "../../../commands/backup/nodes.ts";
import { restorePhysicalBackup } from "../../../commands/restore/restorePhysical.ts";
import { type RestoreSelection, selectRestoreSource } from "../../../commands/restore/selectRestoreSource.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { WITH_WITNESS } from "../../support/specs.ts";
import { assertDone } from "../harness/databases.ts";
import { bootInternalBalancer } from "../harness/internalBalancer.ts";
import { PASSWORD } from "../harness/rendered-databases.ts";
import { Site } from "../harness/site.ts";
import { BackupSite, daysAgo, LOG_CHAIN_FILE, parseBackupId, passwordOf } from "./backupSite.ts";
import { PHYSICAL_FIXTURES } from "./physicalFixtures.ts";

const LOGIN_ERROR = /denied|locked|authentication failed|not permitted to log in/;

/** Tests physical backups on a cluster of three nodes. Each test builds on the previous one. */
export function registerPhysicalBackupSuite(engine: string): void {
  const fixture = PHYSICAL_FIXTURES[engine]!;
  let site: Site;
  let backupSite: BackupSite;
  let id: string;
  let original: string;

  const findNode = async (role: "writer" | "taker") => requireNodeWithRole(role, await backupSite.nodes());
  const runOnBackupNode = async (args: string) => runBackupCommand(await findNode("taker"), args);
  const runAsAdmin = async (sql: string) =>
    assertDone(await backupSite.machine(await findNode("writer")).run(backupSite.dialect.adminClient, sql)).stdout;
  const queryEachNode = (sql: string) =>
    Promise.all(
      backupSite.databaseServers.map(async (each) => (await each.run(backupSite.dialect.adminClient, sql)).text),
    );
  const queryBlog = (sql: string) => backupSite.queryAs("author", "blog", sql);
  const readPosts = () => queryBlog("SELECT id FROM posts ORDER BY id");
  const addPost = async (post: number) => assert.equal(await queryBlog(`INSERT INTO posts VALUES (${post})`), "");
  const select = (nodes: BackupNodes, selection: RestoreSelection) =>
    selectRestoreSource(nodes, engine, selection, () => undefined);

  async function restore(
    selection: RestoreSelection,
    { skipTestRestore = false, discard = false } = {},
    afterStep?: (args: string) => Promise<void>,
  ) {
    const nodes = await (discard ? backupSite.queryNodes() : backupSite.nodes());
    const settings = { skipTestRestore, discard, log: () => undefined, signal: new AbortController().signal };
    const reachable = nodes.reachable.map((node) => ({
      ...node,
      run: (args: string) => node.run(args).finally(() => afterStep?.(args)),
    }));
    const source = await select(nodes, { ...selection, allDatabases: true });
    await restorePhysicalBackup({ ...nodes, reachable }, source, settings).finally(() =>
      backupSite.waitForRunningBackups(),
    );
    await backupSite.waitUntilServing();
  }

  async function assertOriginalData(): Promise<void> {
    for (const found of await queryEachNode(fixture.describe)) assert.equal(found, original);
    if (engine !== "galera") return;
    const enabled = await queryEachNode("SELECT name FROM mysql.event WHERE status = 'ENABLED'");
    assert.equal(enabled.join(""), "name\nnightly\n");
  }

  before(async () => {
    site = Site.open();
    backupSite = new BackupSite(site, engine);
    backupSite.configureUsers(["blog"], { author: { writes: ["blog"] }, guest: { reads: ["blog"] } });
    await backupSite.bootBackupHost(site);
    await backupSite.configureDefaultBackup();
    const { cluster } = backupSite;
    cluster.balancer = await bootInternalBalancer(site, cluster.planned, cluster.plan.internal.vip, "database");
    await backupSite.bootstrapWithoutTimers();
    await backupSite.useFastKey();
    await backupSite.waitUntilServing();
  });
  after(() => site.close());

  test("the timers take one physical backup, which also serves as the base backup and makes old dumps expire", async () => {
    await runAsAdmin(fixture.schema);
    assert.equal(await queryBlog("CREATE TABLE posts (id INT PRIMARY KEY); INSERT INTO posts VALUES (1)"), "");
    original = await runAsAdmin(fixture.describe);
    assert.match(original, fixture.expected);
    await backupSite.createFakeBackup("expired", await runOnBackupNode("data"), daysAgo(40));
    for (let round = 0; round < 2; round++) assert.equal(await backupSite.runScheduledBackups(), "");
    const snapshots = await backupSite.snapshots();
    assert.deepEqual(
      snapshots.map(({ isPhysical }) => isPhysical),
      [true],
    );
    id = snapshots[0]!.id;
    assert.match(await runOnBackupNode("look"), /^newest [1-9]\d+\nnewest-blog [1-9]\d+\nlog [1-9]/m);
    assert.match(await runOnBackupNode("look"), /^tested [1-9]/m);
    assert.match(await runOnBackupNode(`check ${id}`), /the data files are intact/);
  });

  test("a corrupt backup is refused without affecting applications", async () => {
    const { text } = await backupSite.restic(
      `backup --stdin --stdin-filename physical --tag ha-cluster,engine=${engine}`,
      "garbage",
    );
    const from = /snapshot (\w+) saved/.exec(text)![1]!;
    await assert.rejects(restore({ from }), /Cannot load [^]*The databases are unchanged/);
    assert.equal(await readPosts(), "1");
  });

  test("point-in-time recovery restores all databases on every node, and the dataset ID stays the same", async () => {
    const datasetId = await runOnBackupNode("data");
    // The backup and the first part of the log are from an earlier release.
    await backupSite.machine(await findNode("taker")).output(`rm ${LOG_CHAIN_FILE}`);
    await backupSite.runEarlierRelease("4de125c0", await findNode("taker"), "due", "physical");
    await addPost(2);
    const time = await waitForNextSecond();
    await assert.rejects(select(await backupSite.nodes(), { time }), /several: app, blog, undeclared\. Choose one/);
    await runAsAdmin(fixture.damage);
    await restore({ time }, {}, async (step) => {
      // Applications run during the safety backup, and again before the last node has the data.
      if (step === "physical save") await addPost(3);
      if (step === "physical open") await until("the database to serve", readPosts, (posts) => posts === "1\n2");
    });
    await assertOriginalData();
    assert.equal(await readPosts(), "1\n2");
    assert.equal(await runOnBackupNode("data"), datasetId);
  });

  test("a single database is restored from the safety backup with its last write, and from the log chain that the restore started", async () => {
    const from = (await backupSite.snapshots()).findLast(({ why }) => why === "restore")!.id;
    await addPost(4);
    const time = await waitForNextSecond();
    for (const [selection, posts] of [
      [{ from }, "1\n2\n3"],
      [{ time }, "1\n2\n4"],
    ] as const) {
      const dump = await select(await backupSite.nodes(), { ...selection, database: "blog" });
      await backupSite.restore(dump.id, { database: dump.database, discard: true });
      assert.equal(await readPosts(), posts);
    }
    await assertOriginalData();
  });

  test("a restore that fails after deleting the data is rolled back", async () => {
    const from = (await backupSite.snapshots()).find(({ why }) => why === "")!.id;
    const writeAfterSafetyBackup = async (step: string) => {
      if (step === "physical save") await addPost(5);
    };
    await assert.rejects(
      restore({ from }, { skipTestRestore: true }, writeAfterSafetyBackup),
      /Cannot load [^]*rolled back .* can connect again/,
    );
    await backupSite.waitUntilServing();
    await assertOriginalData();
    assert.equal(await readPosts(), "1\n2\n4\n5");
  });

  test("a backup from another major version is refused, even without a test restore", async () => {
    const { text } = await backupSite.restic(
      `backup --stdin --stdin-filename physical --tag ha-cluster,engine=${engine},version=9.6`,
      "old",
    );
    const from = /snapshot (\w+) saved/.exec(text)![1]!;
    await assert.rejects(restore({ from }, { skipTestRestore: true }), /from database version 9\.6[^]*are unchanged/);
  });

  test("a backup survives a target that stalls for 70 s and a concurrent ALTER TABLE, and restores a stopped cluster", async () => {
    const node = await findNode("taker");
    const server = backupSite.machine(node);
    await server.output("systemd-run -q --unit stalled-backup --remain-after-exit /opt/ha-cluster/backup.sh now");
    const restic = await server.output(
      "until pid=$(pgrep -f '^restic .*--stdin-filename physical'); do sleep 0.05; done; kill -STOP $pid; echo $pid",
    );
    await sleep(35_000);
    await runAsAdmin(fixture.rebuildTable);
    await sleep(35_000);
    await server.output(`pgrep -x ${fixture.backupProcess} && kill -CONT ${restic}`);
    const readState = () => server.output("systemctl show -p SubState --value stalled-backup");
    const state = await until("the backup to end", readState, (each) => each !== "running", { seconds: 180 });
    const output = await server.output("journalctl -q -o cat -u stalled-backup");
    assert.equal(state, "exited", output);

    await addPost(6);
    for (const each of backupSite.databaseServers) await each.output(`systemctl stop ${fixture.unit}`);
    await restore({ from: parseBackupId(output) }, { discard: true });
    assert.equal(await backupSite.query("SELECT COUNT(extra) FROM ballast"), "5000");
    assert.equal(await readPosts(), "1\n2\n4\n5");
  });

  test("a new cluster with a witness restores the backup exactly, and keeps its own accounts and dataset ID", async () => {
    const { backupHost, cluster: lost } = backupSite;
    for (const server of lost.servers) server.powerOff();
    backupSite = new BackupSite(site, engine, WITH_WITNESS);
    backupSite.backupHost = backupHost;
    backupSite.cluster.balancer = lost.balancer;
    backupSite.cluster.bootCount = lost.bootCount;
    backupSite.cluster.password = "ThePasswordOfTheNewCluster";
    const password = passwordOf("newAuthor");
    backupSite.configureUsers(["blog", "wiki"], { author: { writes: ["blog", "wiki"], password } });
    await backupSite.configureBackup({ method: "physical" });
    await backupSite.bootstrapWithoutTimers();
    const datasetId = await runOnBackupNode("data");

    await restore({ from: id });
    await assertOriginalData();
    assert.equal(await runOnBackupNode("data"), datasetId);
    assert.equal(await backupSite.queryAs("author", "blog", "SELECT id FROM posts", password), "1");
    assert.equal(await backupSite.queryAs("author", "wiki", "CREATE TABLE pages (id INT PRIMARY KEY)", password), "");
    for (const user of ["author", "guest"])
      assert.match(await backupSite.queryAs(user, "blog", "SELECT 1"), LOGIN_ERROR);
    assert.match(
      await backupSite.cluster.runAsClient(`${backupSite.dialect.client("app")} 2>&1 || :`, PASSWORD),
      LOGIN_ERROR,
    );
    for (const index of [0, 1]) assert.deepEqual((await backupSite.cluster.readStatus(index)).drift, []);
  });

  test("the restored cluster fails over", async () => {
    const writer = await backupSite.cluster.waitForWriter();
    backupSite.cluster.servers[writer]!.powerOff();
    const count = () => backupSite.query("SELECT COUNT(*) FROM ballast");
    await until("the other node to serve", count, (rows) => rows === "5000", { seconds: 120, intervalMs: 2000 });
  });
}
