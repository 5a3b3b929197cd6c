import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../clients/process/poll.ts";
import type { Stack } from "../../../clients/pulumi/stack.ts";
import type { StackFile } from "../../../dev/harness/stackFile.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { writeRelease } from "../../support/sampleReleases.ts";
import { CERTIFICATE } from "../../support/specs.ts";
import { Browser } from "../examples/browser.ts";
import { appShellIn } from "../harness/application.ts";
import { snapshotServers } from "../harness/deployedResources.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { lab, openTestStack, runCliOrFail, stackFile, VIPS } from "../harness/support.ts";
import { Verifier } from "../harness/verifier.ts";
import { withoutFailedRequests } from "../harness/withoutFailedRequests.ts";
import { checkOutRelease } from "../upgrades/checkOutRelease.ts";
import { backUpWithRelease, finishUpgradeWithPatch, prepareBackups } from "../upgrades/testUpgradeFrom.ts";

/** A value that a dump with six digits would round. */
const PRICE = "1234567.125";

const renderSite = (driver: string, version: number): Record<string, string> => ({
  "index.php": `<?php echo json_encode(["server" => getenv("SERVER_NAME", true), "version" => ${version}]);`,
  "visits.php": `<?php session_start(); echo $_SESSION["visits"] = ($_SESSION["visits"] ?? 0) + 1, " ", getenv("SERVER_NAME", true);`,
  "loopback.php": `<?php readfile("http://${VIPS.www.ipv4}/");`,
  "sql.php": `<?php
$address = "host=" . getenv("DATABASE_HOST") . ";port=" . getenv("DATABASE_PORT") . ";dbname=" . getenv("DATABASE_NAME");
$db = new PDO("${driver}:$address", getenv("DATABASE_USER"), getenv("DATABASE_PASSWORD"));
$result = $db->query($_POST["sql"]);
if ($result->columnCount()) echo implode(" ", $result->fetchAll(PDO::FETCH_COLUMN));`,
});

for (const [engine, driver, double] of [
  ["postgresql", "pgsql", "DOUBLE PRECISION"],
  ["galera", "mysql", "DOUBLE"],
] as const)
  describe(`a PHP site on ${engine} that 0.3.0 built, with only a destination for its backups`, () => {
    const { checkout, folder } = checkOutRelease("4de125c0");
    const [release, caFile] = [join(folder, "shop"), join(folder, "ca.pem")];
    const browser = new Browser(lab, { vip: VIPS.www.ipv4, caFile, cookieFile: join(folder, "cookies") });
    const query = (sql: string) => browser.submit("/sql.php", { sql }, 200);
    const waitForPrices = (expected: string) =>
      until(
        `the prices ${expected}`,
        () => query(`SELECT CAST(price AS ${double}) FROM prices ORDER BY id`).catch(String),
        (prices) => prices === expected,
      );
    let file: StackFile;
    let stack: Stack;
    let oldBackupId: string;

    before(async () => {
      writeFileSync(caFile, CERTIFICATE);
      writeRelease(release, renderSite(driver, 1));
      file = stackFile(checkout)
        .withoutIpv6()
        .set("database", { engine })
        .set("appServers.app", { runtime: "php", release });
      file.set("backup", await prepareBackups(await openTestStack(file, folder, checkout)));
      const oldStack = await openTestStack(file, folder, checkout);
      await oldStack.up();
      await query("CREATE TABLE prices (id INT PRIMARY KEY, price FLOAT(24))");
      await query("INSERT INTO prices VALUES (1, 0.5)");
      oldBackupId = await backUpWithRelease(oldStack);
      stack = await openTestStack(file, folder);
    });
    after(() => removeLeftovers());

    test("the upgrade replaces no server, fails no request and loses no write", async (t) => {
      const built = await snapshotServers();
      const upgrade = () => withoutFailedRequests(t, () => stack.up(), { families: ["ipv4"], path: "/" });
      assert.equal(await countLostWrites(t, engine, appShellIn("dc1"), upgrade), 0);
      assert.deepEqual(await snapshotServers(), built);
    });

    test("`verify` fails until `patch` has finished the upgrade, which loses no write", async (t) => {
      await finishUpgradeWithPatch(t, stack, engine);
      await new Verifier(stack).waitUntilClean();
    });

    test("the application can call its own site", async () => {
      assert.match(await browser.page("/loopback.php"), /"version":1/);
    });

    test("a login survives a second release and its server's power loss", async (t) => {
      const visit = async (expected: number): Promise<string> => {
        const [visits, server] = (await browser.page("/visits.php")).split(" ");
        assert.equal(Number(visits), expected);
        return server!;
      };
      for (const count of [1, 2, 3, 4]) await visit(count);
      writeRelease(release, renderSite(driver, 2));
      await stack.up();
      assert.match(await browser.page("/"), /"version":2/);
      const server = await visit(5);
      await lab.setServerPower(server, "off");
      t.after(() => lab.setServerPower(server, "on"));
      await until(
        "another server to answer",
        () => browser.request("/", "--max-time", "3"),
        ({ status }) => status === 200,
      );
      assert.notEqual(await visit(6), server);
    });

    test("a dropped table is restored to the second before, with exact values", async (t) => {
      await runCliOrFail("backup", stack, "now");
      await query(`INSERT INTO prices VALUES (2, ${PRICE})`);
      await sleep(1000);
      const time = new Date().toISOString().replace(/\.\d+/, "");
      await sleep(1000);
      await query("DROP TABLE prices");
      t.diagnostic(await runCliOrFail("restore", stack, "--at", time, "--yes"));
      await waitForPrices(`0.5 ${PRICE}`);
    });

    test("the backup that 0.3.0 took restores", async () => {
      await runCliOrFail("restore", stack, "--from", oldBackupId, "--yes");
      await waitForPrices("0.5");
    });
  });
