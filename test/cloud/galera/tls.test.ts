import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { interruptRun, recoverRun } from "../harness/interruptRun.ts";
import { drillWriter } from "../harness/runDrill.ts";
import { INTERNAL_VIP, lab, STACK_NAME, openTestStack, stackFile } from "../harness/support.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { Verifier } from "../harness/verifier.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";
import { removeLeftovers } from "../harness/leftovers.ts";

describe("database TLS on a running cluster", () => {
  const folder = temporaryFolder();
  const file = stackFile();
  const at = (tls: string) => openTestStack(file.set("database.tls", tls), folder.path);
  const WRITE_TRAFFIC = { path: "/", perSecond: 5 };
  const queryDatabase = (how: string): Promise<string> =>
    lab.sshOrThrow(
      "test-app-dc1-1",
      `. /etc/ha-cluster/secrets/app.env; MYSQL_PWD=$DATABASE_PASSWORD mariadb ${how} -h ${INTERNAL_VIP} -u app -Ne 'SELECT 1' 2>&1 || :`,
    );
  before(() => ensureDeployed(stackFile(), folder.path));
  after(() => removeLeftovers().finally(() => folder.remove()));

  for (const step of ["offered", "used", "required"])
    test(`changing to \`tls: ${step}\` fails no write request`, async (t) => {
      const stack = await at(step);
      const { output } = await withoutFailedRequests(t, () => stack.up(), WRITE_TRAFFIC);
      assert.match(output, new RegExp(`database.tls: ${step}: `));
      assert.match(await queryDatabase("--skip-ssl"), step === "required" ? /^ERROR/ : /^1/);
    });

  test("certificates rotate with the database password, even if the first run is killed", async (t) => {
    await lab.sshOrThrow("test-app-dc1-1", "cp /etc/app-database-ca.pem /run/old.pem");
    file.set("secretVersions", { databasePassword: 2 });
    const stack = await at("required");
    const rotate = async (): Promise<string> => {
      const cut = { at: /app-dc\d-1-secrets updated/, nth: 1, signal: "SIGKILL", whom: "engine" } as const;
      assert.notEqual((await interruptRun(stack, "up", cut)) ?? 0, 0);
      await recoverRun(stack);
      return stack.up();
    };
    await withoutFailedRequests(t, rotate, WRITE_TRAFFIC);
    assert.match(await queryDatabase("--ssl-verify-server-cert --ssl-ca=/run/old.pem"), /TLS\/SSL error/);
    assert.match(await queryDatabase("--ssl-verify-server-cert --ssl-ca=/etc/app-database-ca.pem"), /^1/);
    const key = await lab.sshOrThrow("test-db-dc1", "sed -n 2p /etc/mysql/ha-cluster-tls/node.pem");
    assert.ok(!(await stack.runOrThrow(["stack", "export", "--stack", STACK_NAME])).includes(key.trim()));
    await stack.up(["--expect-no-changes"]);
    await new Verifier(stack).waitUntilClean();
  });

  test("in a drill, writes resume while the writer is killed, and none is lost", async (t) =>
    drillWriter(t, await at("required"), "database", "writer-killed"));
});
