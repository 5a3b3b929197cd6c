import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { appShellIn } from "../harness/application.ts";
import { createBackupHost } from "../harness/backupHost.ts";
import { cluster, runCliOrFail, INTERNAL_VIP, lab, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { waitForNextSecond } from "../../support/nextSecond.ts";
import { formatUtc } from "../../../commands/backup/list.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { removeLeftovers } from "../harness/leftovers.ts";

const REDIS = { downAfter: 3000 };

describe("backups of a running cluster", () => {
  const folder = temporaryFolder();
  const password = randomBytes(24).toString("base64");
  const authorPassword = randomBytes(16).toString("hex");
  let privateKey: string;
  let stack: Stack;
  let id: string;
  let physicalId: string;

  const where = ["--stack", "test", "--config-file", join(folder.path, "Pulumi.test.yaml")];
  const setSecret = (key: string, input: string): Promise<string> =>
    stack.runOrThrow(["config", "set", "--secret", "--path", `ha-cluster:${key}`, ...where], { input });
  const haCluster = async (name: string, ...words: string[]) => runCliOrFail(name, stack, ...words);
  const row = async (token: string, method = "GET"): Promise<number | undefined> =>
    (await requestFromClient(lab, cluster.url("ipv4", `/rows/${token}`), { method })).status;
  /** Runs a statement through the internal VIP, and returns the number of rows that it selected or changed. */
  const asAuthor = async (statement: string): Promise<number> => {
    const connect = `pymysql.connect(host="${INTERNAL_VIP}", user="author", password="${authorPassword}", database="blog", autocommit=True)`;
    const script = `import pymysql; print(${connect}.cursor().execute("${statement}"))`;
    return Number(await lab.sshOrThrow("test-app-dc1-1", `python3 -c '${script}'`));
  };

  before(async () => {
    const backupHost = await createBackupHost();
    privateKey = backupHost.privateKey;
    await ensureDeployed(stackFile().set("stores", { redis: REDIS }), folder.path);
    stack = await openTestStack(
      stackFile()
        .set("backup", { ...backupHost.keys, method: "dump" })
        .set("stores", { redis: REDIS })
        .set("database.databases", ["blog"])
        .set("database.users", { author: { writes: ["blog"] } }),
      folder.path,
    );
    await setSecret("backup.privateKey", privateKey);
    await setSecret("backup.password", password);
    await setSecret("database.users.author.password", `${authorPassword}\n`);
  });
  after(() => removeLeftovers().finally(() => folder.remove()));

  test("enabling backups fails no request, and leaks no secret into the output or the state", async (t) => {
    let said = await stack.runOrThrow([
      "preview",
      "--diff",
      "--stack",
      "test",
      "--config-file",
      stack.options.configFile!,
    ]);
    assert.match(said, /\+ +KEEP_DAYS=30/);
    await withoutFailedRequests(t, async () => (said += await stack.up()));
    assert.match(said, /the database restarts[^]*database\.users\.author: writes blog/);
    said += await stack.runOrThrow(["stack", "export", "--stack", "test"]);
    for (const secret of [password, authorPassword, privateKey.split("\n")[3]!]) assert.ok(!said.includes(secret));
  });

  test("the timer's service takes the scheduled backups, and `verify` reports nothing", async () => {
    for (const role of ["db", "redis"])
      for (const datacenter of ["dc1", "dc2", "dc3"])
        await lab.sshOrThrow(`test-${role}-${datacenter}`, "systemctl start ha-cluster-backup.service");
    const list = await haCluster("backup", "list");
    assert.match(list, /blog +scheduled/);
    assert.match(list, /\(redis,/);
    await new Verifier(stack).waitUntilClean();
  });

  test("`backup now` and `backup check` succeed without a failed request", async (t) => {
    assert.equal(await row("before-the-backup", "PUT"), 201);
    const writer = await appShellIn("dc1")(
      "MYSQL_PWD=$DATABASE_PASSWORD mariadb -h $DATABASE_HOST -u $DATABASE_USER -Ne 'SELECT @@hostname'",
    );
    assert.ok(cluster.databases.includes(writer), writer);
    const backupNode = cluster.databases.findLast((name) => name !== writer)!;
    await withoutFailedRequests(t, async () => {
      const taken = await haCluster("backup", "now");
      id = new RegExp(`^backup (\\w{8}): taken on ${backupNode} `, "m").exec(taken)?.[1] ?? assert.fail(taken);
      const checked = await haCluster("backup", "check");
      t.diagnostic(taken + checked);
      assert.match(checked, new RegExp(`backup ${id}: restored into a scratch instance`));
      assert.match(checked, /of blog of cluster test[^]*part\(s\) replayed[^]*of redis of cluster test/);
      return checked;
    });
  });

  test("`restore` requires confirmation, restores the backed-up rows and discards later ones", async (t) => {
    assert.equal(await row("after-the-backup", "PUT"), 201);
    const unconfirmed = await runCli("restore", stack, "--from", id);
    assert.deepEqual([unconfirmed.code, await row("after-the-backup")], [1, 200]);
    t.diagnostic(await haCluster("restore", "--from", id, "--yes"));
    await until(
      "the application to read the restored row",
      () => row("before-the-backup"),
      (status) => status === 200,
    );
    assert.equal(await row("after-the-backup"), 404);
    t.diagnostic(await haCluster("backup", "list"));
  });

  test("point-in-time recovery of an additional database undoes DROP TABLE without a failed request", async (t) => {
    await asAuthor("CREATE TABLE posts (id INT PRIMARY KEY)");
    await asAuthor("INSERT INTO posts VALUES (1), (2)");
    const at = formatUtc(new Date((await waitForNextSecond()) * 1000));
    await asAuthor("DROP TABLE posts");
    await withoutFailedRequests(t, async () => {
      const said = await haCluster("restore", "--at", at, "--database", "blog", "--yes");
      t.diagnostic(said);
      return said;
    });
    assert.equal(await asAuthor("SELECT * FROM posts"), 2);
  });

  test("Redis is restored; `verify` reports a server that still locks clients out, and --reopen fixes it", async (t) => {
    const login = ". /etc/ha-cluster/store; . /etc/ha-cluster/secrets/store; export REDISCLI_AUTH=$CLIENT_PASSWORD";
    const onAll = (words: string) =>
      lab.sshOrThrow("test-redis-dc1", `${login}; for each in $PLACES; do redis-cli -h $each ${words}; done`);
    await onAll("SET cart full");
    const [, taken] = /^backup (\w{8}): taken on test-redis/m.exec(await haCluster("backup", "now"))!;
    await onAll("FLUSHALL");
    await withoutFailedRequests(t, async () => {
      const said = await haCluster("restore", "--from", taken!, "--yes");
      t.diagnostic(said);
      return said;
    });
    assert.match(await onAll("GET cart"), /^(full\s*){3}$/);
    await lab.sshOrThrow("test-redis-dc2", "/opt/ha-cluster/backup.sh shut");
    assert.match((await runCli("verify", stack)).stdout, /locked out by a running or unfinished restore.*\(redis\)/);
    await haCluster("restore", "--reopen", "--yes");
    await new Verifier(stack).waitUntilClean();
  });

  test("`verify` reports an interrupted restore and a stopped backup timer", async () => {
    await lab.sshOrThrow("test-db-dc1", "/opt/ha-cluster/backup.sh shut");
    assert.match((await runCli("verify", stack)).stdout, /locked out by a running or unfinished restore/);
    await haCluster("restore", "--reopen", "--yes");
    await lab.sshOrThrow("test-db-dc2", "systemctl stop ha-cluster-backup.timer");
    assert.match(await haCluster("verify", "--repair"), /test-db-dc2[^]*timer/);
  });

  test("switching to physical backups, taking one and checking it fail no request", async (t) => {
    await stack.runOrThrow(["config", "set", "--path", "ha-cluster:backup.method", "physical", ...where]);
    await withoutFailedRequests(t, async () => {
      await stack.up();
      const taken = await haCluster("backup", "now");
      physicalId = /^backup (\w{8}): taken on test-db/m.exec(taken)?.[1] ?? assert.fail(taken);
      const checked = await haCluster("backup", "check");
      t.diagnostic(taken + checked);
      assert.match(checked, /of all databases of cluster test[^]*the data files are intact/);
      return checked;
    });
  });

  test("`restore --as-copy` copies one database out of a physical backup without a failed request", async (t) => {
    await asAuthor("INSERT INTO posts VALUES (3)");
    await withoutFailedRequests(t, async () => {
      const output = await haCluster("restore", "--from", physicalId, "--database", "blog", "--as-copy");
      t.diagnostic(output);
      const copy = /restored as database (blog_\w{8})/.exec(output)?.[1] ?? assert.fail(output);
      assert.equal(await asAuthor(`SELECT * FROM ${copy}.posts`), 2);
      return output;
    });
    assert.equal(await asAuthor("SELECT * FROM posts"), 3);
  });

  test("a physical restore requires confirmation, and replaces all databases on every server", async (t) => {
    assert.equal(await row("after-the-physical-backup", "PUT"), 201);
    const unscoped = await runCli("restore", stack, "--from", physicalId, "--yes");
    assert.equal(unscoped.code, 2);
    assert.match(unscoped.stderr, /several: app, blog/);
    const unconfirmed = await runCli("restore", stack, "--from", physicalId, "--all-databases");
    assert.match(unconfirmed.stdout, /ALL databases and database accounts/);
    assert.deepEqual([unconfirmed.code, await row("after-the-physical-backup")], [1, 200]);
    t.diagnostic(await haCluster("restore", "--from", physicalId, "--all-databases", "--yes"));
    await until(
      "the application to read the restored row",
      () => row("before-the-backup"),
      (status) => status === 200,
    );
    assert.equal(await row("after-the-physical-backup"), 404);
    await asAuthor("INSERT INTO posts VALUES (4)");
    const query = "SET wsrep_sync_wait = 1; SHOW DATABASES LIKE 'blog%'; SELECT id FROM blog.posts ORDER BY id";
    for (const name of cluster.databases)
      assert.equal((await lab.sshOrThrow(name, `mariadb -Ne "${query}"`)).trim(), "blog\n1\n2\n4", name);
    await until(
      "a base backup to close the gap that the restore has left",
      () => new Verifier(stack).findings(),
      ({ found }) => found.map(({ severity, what }) => `${severity}: ${what}`).join() === "warning: recovery gap",
      { seconds: 120 },
    );
    assert.match(await haCluster("status"), /Gaps in point-in-time recovery.*\n +database +from /);
    assert.match(await haCluster("backup", "list"), /^GAP: no log from /m);
  });

  test("disabling backups removes their files and timer without a failed request", async (t) => {
    stack = await openTestStack(stackFile().set("stores", { redis: REDIS }), folder.path);
    await withoutFailedRequests(t, () => stack.up());
    assert.doesNotMatch(
      await lab.sshOrThrow("test-redis-dc1", "ls -R /etc/ha-cluster; systemctl list-timers 'ha-*'"),
      /backup/,
    );

    assert.match((await runCli("backup", stack, "now")).stderr, /This cluster has no backups/);
  });
});
