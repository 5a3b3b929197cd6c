import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { requestFromClient } from "../../../dev/harness/http.ts";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { cluster, lab, STACK_NAME, stackFile, runCli } from "../harness/support.ts";
import { ensureDeployed } from "../harness/ensureDeployed.ts";

const LOST = "test-db-dc3";
const SURVIVORS = ["test-db-dc1", "test-db-dc2"] as const;
const RECOVERY_HINT = /`ha-cluster recover database`\. See docs\/recover-a-database\.md/;

/** The commands under "Bootstrap from the newest node" in docs/recover-a-database.md, grouped by where they run. */
function readBootstrapSteps(): { every: string; newest: string; others: string } {
  const [, block] = /^### Bootstrap from the newest node\n[^]*?^```\n([^]*?)```/m.exec(
    readFileSync(join(ROOT, "docs", "recover-a-database.md"), "utf8"),
  )!;
  const lines = block!.split("\n").map((line) => line.replace(/ +# .*/, ""));
  const at = (start: string): number => lines.findIndex((line) => line.startsWith(start));
  const [bootstrapLine, startLine] = [at("sed "), at("systemctl start mariadb")];
  assert.ok(bootstrapLine > 0 && startLine > bootstrapLine, block);
  const text = (from: number, to?: number): string => lines.slice(from, to).join("\n");
  return { every: text(0, bootstrapLine), newest: text(bootstrapLine, startLine), others: text(startLine) };
}

describe("Galera is not bootstrapped automatically when that could lose data", () => {
  const folder = temporaryFolder();
  const mark = `kept-${Date.now()}`;
  let acknowledged = 0;
  let stack: Stack;

  before(async () => {
    stack = await ensureDeployed(stackFile(), folder.path);
  });
  after(() => folder.remove());

  async function write(rows: number): Promise<void> {
    for (let left = rows; left > 0; left--) {
      const url = cluster.url("ipv4", `/rows/${mark}-${acknowledged}`);
      // Retry, because failover takes a few seconds after a node stops.
      await until(
        "a row to be acknowledged",
        () => requestFromClient(lab, url, { method: "PUT" }),
        ({ status }) => status === 201,
      );
      acknowledged++;
    }
  }

  async function stop(name: string): Promise<void> {
    await lab.sshOrThrow(name, "systemctl stop mariadb");
  }

  async function deleteServer(name: string): Promise<void> {
    await lab.runOpenStackCommand("server", "delete", name);
    await until(`${name} to be gone`, snapshotServers, (list) => !list.has(name), { seconds: 60 });
  }

  async function position(name: string): Promise<string> {
    return lab.sshOrThrow(
      name,
      "grep -E '^(uuid|seqno):' /var/lib/mysql/grastate.dat; systemctl is-active mariadb || :",
    );
  }

  /** Bootstraps the remaining nodes with the commands from docs/recover-a-database.md. */
  async function bootstrapFromNewestNode(): Promise<void> {
    const { every, newest, others } = readBootstrapSteps();
    const found: { name: string; uuid: string; seqno: number }[] = [];
    for (const name of SURVIVORS) {
      const said = await lab.sshOrThrow(name, `${every} 2>&1`);
      const [, uuid, seqno] = /--wsrep_start_position=([\w-]+):(\d+)/.exec(said) ?? assert.fail(said);
      found.push({ name, uuid: uuid!, seqno: Number(seqno) });
    }
    const { name: first, uuid } = found.reduce((most, each) => (each.seqno >= most.seqno ? each : most));
    await lab.sshOrThrow(first, newest.replace("UUID", uuid));
    for (const name of SURVIVORS.filter((each) => each !== first)) await lab.sshOrThrow(name, others);
  }

  async function assertNoRowLost(): Promise<void> {
    const query = `SELECT COUNT(DISTINCT token) FROM app.ha_cluster_rows WHERE token LIKE '${mark}-%'`;
    for (const name of cluster.databases)
      assert.equal((await lab.sshOrThrow(name, `mariadb -BNe "${query}"`)).trim(), `${acknowledged}`, name);
    const { code, stdout, stderr } = await runCli("verify", stack);
    assert.equal(code, 0, stdout + stderr);
  }

  test("with db-dc3 deleted and the other nodes stopped, --repair refuses, and a manual bootstrap keeps all rows", async (t) => {
    await write(5);
    await stop(SURVIVORS[0]);
    await write(5);
    await stop(SURVIVORS[1]);
    await deleteServer(LOST);
    const before = await Promise.all(SURVIVORS.map(position));

    const looked = await runCli("verify", stack);
    assert.equal(looked.code, 1, looked.stdout + looked.stderr);
    const repaired = await runCli("verify", stack, "--repair");
    for (const line of repaired.stderr.split("\n").filter((each) => each.includes("repair"))) t.diagnostic(line);
    assert.equal(repaired.code, 1, repaired.stdout + repaired.stderr);
    assert.match(repaired.stdout + repaired.stderr, /no database is (synced|reachable)/);
    assert.match(repaired.stdout + repaired.stderr, RECOVERY_HINT);
    assert.deepEqual(await Promise.all(SURVIVORS.map(position)), before);
    assert.ok(!(await snapshotServers()).has(LOST));

    await bootstrapFromNewestNode();
    await stack.up(["--refresh"]);
    await assertNoRowLost();
  });

  test("with the last node to stop deleted, `up --refresh` fails, and a manual bootstrap keeps all rows", async (t) => {
    await write(5);
    for (const name of cluster.databases) await stop(name);
    await deleteServer(LOST);
    for (const name of SURVIVORS) {
      const { code, stdout, stderr } = await lab.ssh(name, "systemctl start mariadb");
      t.diagnostic(`${name}: systemctl start mariadb: ${code} ${stdout}${stderr}`.trim());
    }

    const args = ["up", "--yes", "--skip-preview", "--refresh", "--stack", STACK_NAME];
    const { code, stdout, stderr } = await stack.pulumi([...args, "--config-file", stack.options.configFile!]);
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, /docs\/recover-a-database\.md.*, "Galera is down"/);
    for (const name of SURVIVORS) assert.doesNotMatch(await position(name), /^active/m, name);

    await bootstrapFromNewestNode();
    await ensureDeployed(stackFile(), folder.path);
    await assertNoRowLost();
  });
});
