import assert from "node:assert/strict";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { exec } from "../../../clients/process/exec.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { startProcess } from "../../support/startProcess.ts";
import { appShellIn } from "../harness/application.ts";
import { Fleet } from "../../../clients/ssh/fleet.ts";
import { checkClusterHealth } from "../../../commands/drill/health.ts";
import { upWithoutLeaks } from "../harness/storeAccess.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { cluster, runCliOrFail, INTERNAL_VIP, lab, openTestStack, stackFile, runCli } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";

describe("a cluster with PostgreSQL", () => {
  const folder = temporaryFolder();
  const file = stackFile().set("database", { engine: "postgresql" });
  const opened = () => openTestStack(file, folder.path);
  const up = async (...options: string[]) => (await opened()).up(options);
  const clean = async () => new Verifier(await opened()).waitUntilClean();
  const asApplication = appShellIn("dc1");
  const runOnStack = async (name: string, ...words: string[]) => runCliOrFail(name, await opened(), ...words);

  after(async () => {
    folder.remove();
    await removeLeftovers();
  });

  test("one run builds the cluster, and it passes verify and the drill's health check", async (t) => {
    await upWithoutLeaks(await opened(), async () => [await asApplication("echo $DATABASE_PASSWORD")]);
    await cluster.writeAndReadAcrossDatacenters("first");
    await clean();
    const fleet = await Fleet.open(await opened());
    t.after(() => fleet.close());
    assert.deepEqual((await checkClusterHealth(fleet, [{ address: INTERNAL_VIP, kind: "internal" }])).problems, []);
    await up("--expect-no-changes");
  });

  test("`sql` and `export` reach the data, and the tunnel needs a password", async (t) => {
    await runOnStack("sql", "--", "-c", "CREATE TABLE notes AS SELECT 'from the operator' AS note");
    assert.match(await runOnStack("export", "--table", "notes", "-"), /^from the operator$/m);
    const stack = await opened();
    const args = ["sql", "--tunnel", "--stack", stack.options.name];
    const tunnel = startProcess(join(ROOT, "commands/bin.js"), args, { env: stack.env });
    t.after(() => tunnel.signal("SIGTERM"));
    await tunnel.waitFor(/Press Ctrl-C/);
    const logIn = (user: string, password: string) =>
      exec("psql", ["-XAtw", `postgresql://${user}@127.0.0.1:15432/app`, "-c", "TABLE notes"], {
        env: { ...process.env, PGPASSWORD: password },
      });
    const account = await runOnStack("exec", "--", "printenv", "DATABASE_USER", "DATABASE_PASSWORD");
    const [user, password] = account.split("\n") as [string, string];
    assert.equal((await logIn(user, password)).stdout, "from the operator\n");
    assert.match((await logIn(user, "wrong")).stderr, /password authentication failed/);
    assert.match((await logIn("postgres", "")).stderr, /pg_hba.conf rejects/);
  });

  test("in a drill, writes resume while the writer is partitioned, and none is lost", async (t) =>
    drillWriter(t, await opened(), "database", "writer-cut-off", 45));

  test("rotating the password and enabling strict mode fails no write request", async (t) => {
    const [user, password] = (await asApplication("echo $DATABASE_USER $DATABASE_PASSWORD")).trim().split(" ");
    file.set("secretVersions", { databasePassword: 2 }).set("database.strict", true);
    await withoutFailedRequests(t, () => up(), { path: "/" });
    const psql = `PGPASSWORD=${password!} psql -Xw -h $DATABASE_HOST -U ${user!} app -c '' 2>&1 || :`;
    assert.match(await asApplication(psql), /authentication failed/);
    assert.ok(!(await (await opened()).runOrThrow(["stack", "export", "--stack", "test"])).includes(password!));
  });

  test("a group gets its own database, rotates its password and returns, without a failed request", async (t) => {
    const change = () => withoutFailedRequests(t, () => up(), { path: "/" });
    file.set("appServers.app.database", "blog");
    assert.match((await change()).output, /the servers switch from app to blog/);
    file.set("secretVersions", { databasePassword: 3 });
    await change();
    await up("--expect-no-changes");
    const url = (await asApplication("echo $DATABASE_URL")).trim();
    const logIn = (database: string) =>
      asApplication(`psql -Xwt ${url.replace(/\w+$/, database)} -c 'SELECT 7' 2>&1 || :`);
    assert.equal((await logIn("blog")).trim(), "7");
    assert.match(await logIn("app"), /permission denied for database/);

    file.set("appServers.app.database", "app");
    await change();
    assert.match(await logIn("blog"), /authentication failed/);
    await up("--expect-no-changes");
    await clean();
  });

  test("verify --repair detects and starts a stopped Patroni", async () => {
    await lab.sshOrThrow("test-db-dc3", "systemctl stop patroni");
    const fleet = await Fleet.open(await opened());
    const { problems } = await checkClusterHealth(fleet, [{ address: INTERNAL_VIP, kind: "internal" }]).finally(() =>
      fleet.close(),
    );
    assert.match(problems.join(), /test-db-dc3 is not a healthy cluster member/);
    const drain = await runCli("server", await opened(), "drain", "db-dc3");
    assert.match(drain.stderr, /elect their writer/);
    assert.match(await runOnStack("verify", "--repair"), /PostgreSQL.*does not answer/s);
  });
});
