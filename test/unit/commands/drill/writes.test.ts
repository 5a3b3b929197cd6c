import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { faultDurationSeconds } from "../../../../commands/drill/runTrial.ts";
import { computeDrillMetrics, computeWriteMetrics } from "../../../../commands/drill/figures.ts";
import { checkFailoverGuarantees } from "../../../../commands/drill/guarantees.ts";
import { parseTestWriteResults } from "../../../../commands/drill/record.ts";
import {
  findDataServiceUnderTest,
  mayLoseWrites,
  findWriterServer,
  buildTestWriteScript,
} from "../../../../commands/drill/writes.ts";
import { until } from "../../../../clients/process/poll.ts";
import { createPlan } from "../../../../core/plan/plan.ts";
import { fc } from "../../../support/randomCases.ts";
import { temporaryFolder } from "../../../support/folder.ts";
import { dualStack, type RawStack, specOf } from "../../../support/specs.ts";
import { minimalStoreConfig } from "../../../support/vendors.ts";
import { createDrillRecord } from "./record.ts";

const tierOf = (name: string, keys: RawStack = {}) =>
  findDataServiceUnderTest(createPlan(specOf(dualStack(keys))), name);

describe("choosing the tier and writer for a drill", () => {
  test("derives the failover guarantee from the tier's settings, and makes the fault last longer", () => {
    const tiers = [
      tierOf("database", { database: { port: 3310 } }),
      tierOf("database", { database: { engine: "postgresql", leaderTtl: 20 } }),
      tierOf("redis", { stores: { redis: { downAfter: 5500 } } }),
      ...["mongodb", "elasticsearch"].map((name) => tierOf(name, { stores: { [name]: minimalStoreConfig(name) } })),
    ];
    assert.deepEqual(
      tiers.map((tier) => [
        tier.backend,
        tier.port,
        tier.guarantee.seconds,
        tier.guarantee.keepsAcknowledgedWrites,
        faultDurationSeconds({ tier }),
      ]),
      [
        ["database", 3310, 4, true, 10],
        ["database.writer", 5432, 28, true, 32],
        ["redis.writer", 6379, 8.5, false, 13],
        ["mongodb.writer", 27017, 28, true, 32],
        ["elasticsearch.all", 9200, 9, true, 13],
      ],
    );
    for (const tier of tiers)
      assert.match(buildTestWriteScript(tier).text, /^write_drill_record\(\)[^]*^measure_write\(\)/m);
    assert.deepEqual(
      tiers.map((tier) => buildTestWriteScript(tier).args[0]),
      [0.2, 0.2, 0.2, 1, 0.2],
    );
  });

  test("warns only for tiers that may lose acknowledged writes", () => {
    const planned = createPlan(specOf(dualStack({ stores: { redis: {}, mongodb: minimalStoreConfig("mongodb") } })));
    const warned = ["redis", "mongodb", "db"].filter((each) => mayLoseWrites(planned, `dev-${each}-dc2`));
    assert.deepEqual(warned, ["redis"]);
  });

  test("refuses an unknown tier, a tier that would lose quorum, and one whose watchdog may reset the server", () => {
    assert.throws(() => tierOf("reddis", { stores: { redis: {} } }), /Use --of database or --of redis\.$/);
    const two = { datacenters: { dc1: {}, dc2: {} }, quorumRisk: { acceptedBy: "J. Doe", on: "2026-11-22" } };
    assert.throws(() => tierOf("database", two), /no quorum/);
    const database = { engine: "postgresql", watchdog: true };
    assert.throws(() => tierOf("database", { database }), /database.watchdog, .* may reset/);
  });

  test("takes the writer from the stick table, or else the first healthy server, and refuses if a server is drained", async () => {
    let recorded = "";
    const row = (backend: string, name: string, status: string) => `${backend} ${name} ${status}\n`;
    const among = (...states: string[]) => {
      const said =
        row("database.readers", "db0", "UP") +
        row("database", "BACKEND", "UP") +
        states.map((each, at) => row("database", `db${at}`, each)).join("");
      const must = (_: string, command: string) => Promise.resolve(command.includes("show table") ? recorded : said);
      return findWriterServer({ runOrThrow: must }, "lb", tierOf("database"));
    };
    assert.deepEqual(await among("DOWN", "UP 1/3", "UP"), { machine: "db1", units: ["mariadb.service"] });
    recorded = "db1\n";
    assert.equal((await among("UP", "UP", "UP")).machine, "db1");
    assert.equal((await among("UP", "DOWN", "UP")).machine, "db0");
    await assert.rejects(among("DOWN", "DOWN", "DOWN"), /reports no writer/);
    await assert.rejects(among("UP", "DRAIN", "UP"), /db1 is out of rotation/);
  });
});

describe("a storage drill", () => {
  const storageTier = (shared = ["uploads"]) =>
    tierOf("storage", { storage: { size: 1 }, appServers: { app: { runtime: "python", perDatacenter: 1, shared } } });

  test("disrupts the DRBD primary, and needs a connected secondary and an application server with the mount", async () => {
    const find = (role: string) =>
      findWriterServer(
        { runOrThrow: (name) => Promise.resolve(name.endsWith("dc2") ? role : "") },
        "lb",
        storageTier(),
      );
    assert.equal((await find("Primary/Secondary\n")).machine, "dev-storage-dc2");
    await assert.rejects(find("Primary/Unknown\n"), /no primary with a connected secondary/);
    assert.match(storageTier().client!, /^dev-app-/);
    assert.throws(() => storageTier([]), /no application server mounts/);
  });

  test("reads back exactly the written numbers, and fails without the mount", (t) => {
    const folder = temporaryFolder();
    t.after(() => folder.remove());
    const script = `${readFileSync(storageTier().script, "utf8")}
VIP=198.51.100.9 OUTPUT=seen SOURCE=$1
findmnt() { echo "$SOURCE ."; }
create_drill_table; write_drill_record 12; write_drill_record 1; list_drill_records; drop_drill_table`;
    const run = (source: string) =>
      spawnSync("sh", ["-euc", script, "probe", source], { cwd: folder.path, encoding: "utf8" });
    assert.equal(run("198.51.100.9:/srv/storage/shared/app").stdout, "1\n12\n");
    assert.ok(!existsSync(join(folder.path, "ha_cluster_drill")));
    assert.match(run("198.51.100.8:/other").stderr, /not mounted/);
  });
});

describe("a drill's test writes", () => {
  test("a write counts as lost exactly if it was acknowledged and cannot be read back", async () => {
    await fc.assert(
      fc.property(fc.array(fc.record({ ok: fc.boolean(), there: fc.boolean() })), (all) => {
        const lines = all.map(({ ok }, at) => `${at * 200} ${at} ${ok ? 5 : "-"}\n`).join("");
        const kept = all.flatMap(({ there }, at) => (there ? at : [])).join(" ");
        const { lost, acknowledged } = computeWriteMetrics(parseTestWriteResults(`${lines}kept ${kept}\n`, 0), 0);
        assert.equal(lost, all.filter(({ ok, there }) => ok && !there).length);
        assert.equal(acknowledged, all.filter(({ ok }) => ok).length);
      }),
    );
  });

  function listFailedGuarantees(text: string, keepsAcknowledgedWrites = true): string[] {
    const seen = createDrillRecord({
      writes: {
        tier: "database",
        guarantee: { seconds: 4, keepsAcknowledgedWrites },
        ...parseTestWriteResults(text, 0),
      },
    });
    return checkFailoverGuarantees({ record: seen, finalHealth: { problems: [] } }, computeDrillMetrics(seen), 0.3, 20)
      .filter(({ isMet }) => !isMet)
      .map(({ text }) => text.split(" ")[0]!);
  }

  test("the failover guarantee fails if writes are acknowledged too late, never resume, or the probe dies", () => {
    assert.deepEqual(listFailedGuarantees("16000 1 0\n19000 2 1400\nkept 1 2\n"), []);
    assert.deepEqual(listFailedGuarantees("16000 1 0\n19000 2 1401\nkept 1 2\n"), ["Writes"]);
    assert.deepEqual(listFailedGuarantees("19000 1 0\n29000 2 -\nkept 1\n"), ["Writes"]);
    assert.deepEqual(listFailedGuarantees("9000 1 0\nkept 1\n"), ["Writes"]);
  });

  test("the durability guarantee, if the tier has one, fails if a write is missing or none can be read back", () => {
    assert.deepEqual(listFailedGuarantees("19000 1 0\nkept 2\n"), ["Every"]);
    assert.deepEqual(listFailedGuarantees("19000 1 0\n"), ["Every"]);
    assert.deepEqual(listFailedGuarantees("19000 1 0\nkept 2\n", false), []);
  });

  test("the probe reads back and deletes its writes when it is stopped", async (t) => {
    const folder = temporaryFolder();
    t.after(() => folder.remove());
    const [script, seen] = [join(folder.path, "tier"), join(folder.path, "seen")];
    writeFileSync(
      script,
      `create_drill_table() { : >data; }
write_drill_record() { case $1 in 2) false ;; 3) true ;; *) echo "$1" >>data ;; esac; }
list_drill_records() { if [ -e asked ]; then cat data; else : >asked && false; fi; }
drop_drill_table() { rm data; }\n`,
    );
    writeFileSync(seen, "");
    const { text, args } = buildTestWriteScript({ ...tierOf("database"), script });
    const probe = spawn("sh", ["-c", text, "probe", seen, "90", ...args.map(String)], { cwd: folder.path });
    const ended = once(probe, "close");
    const read = () => Promise.resolve(parseTestWriteResults(readFileSync(seen, "utf8"), 0));
    await until("four writes", read, ({ attempts }) => attempts.length >= 4, { seconds: 60 }).finally(() =>
      probe.kill(),
    );
    await ended;
    const writes = await read();
    assert.deepEqual(
      writes.attempts.filter(({ ok }) => !ok).map(({ url }) => url),
      ["2"],
    );
    assert.equal(computeWriteMetrics(writes, 0).lost, 1);
    assert.ok(!existsSync(join(folder.path, "data")));
  });
});
