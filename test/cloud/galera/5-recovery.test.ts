import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { describeStep, openJourneyStack } from "../harness/journey.ts";
import { cluster, lab, runCli, runCliOrFail } from "../harness/support.ts";
import { galeraJourney, waitForGaleraSize, waitForNovaStatus, waitForRow } from "./galeraJourney.ts";
const SURVIVORS = ["test-db-dc1", "test-db-dc2"] as const;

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

function readPosition(name: string): Promise<string> {
  return lab.sshOrThrow(name, "grep -E '^(uuid|seqno):' /var/lib/mysql/grastate.dat; systemctl is-active mariadb || :");
}

describeStep(import.meta.filename, "recovering Galera", galeraJourney, () => {
  test("`recover database` continues without two powered-off nodes, which rejoin when they start", async () => {
    const stack = await openJourneyStack();
    const lost = ["test-db-dc1", "test-db-dc2"];
    await cluster.writeAndReadAcrossDatacenters("before-two-died");
    await Promise.all(lost.map((name) => lab.setServerPower(name, "off")));
    await waitForRow("before-two-died", 503);
    // Nova refuses the command if it has already noticed that a server is off.
    await lab.runOpenStackCommand("server", "stop", ...lost).catch(String);
    for (const name of lost) await waitForNovaStatus(name, "SHUTOFF");

    const refused = await runCli("recover", stack, "database", "--yes");
    assert.notEqual(refused.code, 0, "together, the two nodes could form a quorum");
    await runCliOrFail("recover", stack, "database", "--yes", "--lost", "db-dc1");
    await waitForRow("before-two-died", 200);
    for (const [index, name] of lost.entries()) {
      await lab.runOpenStackCommand("server", "start", name);
      await waitForGaleraSize("test-db-dc3", index + 2);
    }
    await galeraJourney.checkHealth();
  });

  test("with one node deleted and the others stopped, --repair refuses, and the manual's bootstrap keeps all rows", async () => {
    const stack = await openJourneyStack();
    const tokens: string[] = [];
    for (const name of SURVIVORS) {
      for (let count = 0; count < 5; count++) {
        tokens.push(`kept-${tokens.length}`);
        await waitForRow(tokens.at(-1)!, 201, "PUT");
      }
      await lab.sshOrThrow(name, "systemctl stop mariadb");
    }
    await lab.runOpenStackCommand("server", "delete", "--wait", "test-db-dc3");
    const positions = await Promise.all(SURVIVORS.map(readPosition));

    assert.equal((await runCli("verify", stack, "--repair")).code, 1);
    assert.deepEqual(await Promise.all(SURVIVORS.map(readPosition)), positions);
    assert.ok(!(await snapshotServers()).has("test-db-dc3"));

    await bootstrapFromNewestNode();
    await stack.up(["--refresh"]);
    const query = "SELECT COUNT(DISTINCT token) FROM app.ha_cluster_rows WHERE token LIKE 'kept-%'";
    for (const name of cluster.databases)
      assert.equal(Number(await lab.sshOrThrow(name, `mariadb -BNe "${query}"`)), tokens.length, name);
  });
});
