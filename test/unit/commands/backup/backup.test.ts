import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { createPlan } from "../../../../core/plan/plan.ts";
import { renderSharedFolderFiles } from "../../../../core/tiers/app/render/sharedFolders.ts";
import { dualStack, specOf } from "../../../support/specs.ts";
import {
  selectLatestBackups,
  parseBackups,
  findBackupById,
  listBackups,
  formatBackupTable,
} from "../../../../commands/backup/list.ts";
import { type BackupNodes, queryBackupNodes, requireNodeWithRole } from "../../../../commands/backup/nodes.ts";
import { restoreFromBackup } from "../../../../commands/restore/restore.ts";
import { BACKUP_SETTINGS_FILE } from "../../../../core/tiers/backup/backupFiles.ts";
import type { SshScriptOptions } from "../../../../clients/ssh/sshClient.ts";

const FILES = [{ path: BACKUP_SETTINGS_FILE, mode: "0644", owner: "root:root", text: "", part: "config" as const }];
const MACHINES = [
  ...["lb1", "lb2"].map((name) => ({ name, role: "load-balancer" as const, files: [] })),
  ...["db1", "db2"].map((name) => ({ name, role: "database" as const, files: FILES })),
  ...["r1", "r2"].map((name) => ({ name, role: "store" as const, files: [{ ...FILES[0]!, text: "ENGINE=redis\n" }] })),
];

/** @param answers the result of each "SERVER COMMAND": a string is its output, and a number is its exit code */
async function createFakeNodes(
  answers: Record<string, string | number>,
  store?: string,
): Promise<{ nodes: BackupNodes; asked: string[] }> {
  const all: typeof answers = { "db1 part": "writer\n", "db2 part": "taker\n", ...answers };
  const asked: string[] = [];
  const run = (name: string, script: string, { triesAllJumpHosts }: SshScriptOptions = {}) => {
    const question = [name, ...script.split(" ").slice(1)].join(" ");
    assert.equal(triesAllJumpHosts === true, question.endsWith(" part"), "only the query may be repeated");
    asked.push(question);
    const answer = all[question] ?? "";
    return Promise.resolve(
      typeof answer === "string"
        ? { code: 0, stdout: answer, stderr: "" }
        : { code: answer, stdout: "", stderr: "simulated error" },
    );
  };
  const nodes = await queryBackupNodes({ run }, MACHINES, store);
  asked.length = 0;
  return { nodes, asked };
}

describe("choosing the server for a backup command", () => {
  test("fails if the server with the required role does not respond", async () => {
    const { nodes } = await createFakeNodes({ "db1 part": 1 });
    assert.throws(
      () => requireNodeWithRole("writer", nodes),
      /^Error: Cannot reach .*\n.*db1: simulated error\n.*HA_CLUSTER_SSH_TIMEOUT/,
    );
  });

  test("listing backups tries each server, and fails only if all of them fail", async () => {
    assert.deepEqual(await listBackups((await createFakeNodes({ "db1 list": 1, "db2 list": "null" })).nodes), []);
    await assert.rejects(
      listBackups((await createFakeNodes({ "db1 list": 1, "db2 list": 1 })).nodes),
      /db1: simulated error\ndb2: simulated error/,
    );
  });

  test("contacts no server if the stack has no `backup` section", () =>
    assert.rejects(queryBackupNodes({ run: () => assert.fail("asked") }, MACHINES.slice(0, 2)), /has no backups/));

  test("says why the shared folders are not backed up", async () => {
    for (const [storage, message] of [
      [{ nfs: "192.0.2.5:/export" }, /your NFS export 192\.0\.2\.5:\/export/],
      [{ size: 10 }, /storage\.backup: true/],
    ] as const) {
      const plan = createPlan(specOf(dualStack({ storage, appServers: { app: { shared: ["uploads"] } } })));
      const app = {
        name: "app",
        role: "app-server" as const,
        files: renderSharedFolderFiles(plan.appServers[0]!, plan).map((file) => ({
          ...file,
          owner: "root:root",
          part: "config" as const,
        })),
      };
      await assert.rejects(queryBackupNodes({ run: () => assert.fail("asked") }, [app], "storage"), message);
    }
  });
});

describe("a restore", () => {
  const STEPS = ["db2 try x", "db1 shut", "db1 disconnect", "db2 disconnect", "db1 replace x"];
  async function run(
    answers: Record<string, string | number>,
    { skipTestRestore = false, discard = false, signal = new AbortController().signal } = {},
  ) {
    const { nodes, asked } = await createFakeNodes(answers);
    const said = await restoreFromBackup(nodes, "x", { skipTestRestore, discard, log: () => undefined, signal }).then(
      () => "done",
      String,
    );
    return { asked, said };
  }

  test("tests the backup on another node, locks out clients and closes all sessions before replacing the data", async () => {
    assert.deepEqual(await run({}), { asked: STEPS, said: "done" });
    assert.equal((await run({}, { discard: true })).asked.at(-1), "db1 replace x discard");
    assert.deepEqual((await run({}, { skipTestRestore: true })).asked, STEPS.with(0, "db1 read x"));
  });

  test("does not lock out clients if the backup is unreadable, or after Ctrl-C", async () => {
    assert.deepEqual(await run({ "db2 try x": 1 }), {
      asked: ["db2 try x"],
      said: "Error: simulated error\nNothing was changed.",
    });
    assert.deepEqual((await run({}, { signal: AbortSignal.abort() })).asked, ["db2 try x"]);
  });

  for (const [step, code, untouched] of [
    ["db1 shut", 1, true],
    ["db2 disconnect", 255, true],
    ["db1 replace x", 3, true],
    ["db1 replace x", 1, false],
    ["db1 replace x", 255, false],
  ] as const)
    for (const shut of ["", "shut"])
      test(`if "${step}" exits with ${code}${shut && " after an unfinished restore"}, access is reopened only if the database is intact`, async () => {
        const { asked, said } = await run({ [step]: code, "db1 part": `writer\n${shut}` });
        const opened = untouched && !shut;
        assert.equal(asked.at(-1) === "db1 resume", opened);
        assert.equal(asked.includes("db1 replace x"), step === "db1 replace x");
        assert.match(said, opened ? /can connect again/ : /locked out.*ha-cluster restore --from x/);
        assert.equal(said.includes("is unchanged"), untouched);
      });

  test("reports that applications stay locked out if reopening access fails", async () => {
    const { said } = await run({ "db1 replace x": 3, "db1 resume": 1 });
    assert.match(
      said,
      /changed nothing, but access could not be reopened: simulated error\nApplications stay locked out/,
    );
    assert.doesNotMatch(said, /is unchanged/);
  });
});

describe("the backup list", () => {
  const createSnapshot = (id: string, time: string, data: string, why: string, engine = "galera") => ({
    ...{ id: id.repeat(64), time, hostname: "acme" },
    tags: ["ha-cluster", `engine=${engine}`, `data=${data}`, `why=${why}`],
  });
  const snapshots = parseBackups(
    JSON.stringify([
      createSnapshot("c", "2026-12-26T05:00:00.123456789Z", "new", "restore"),
      createSnapshot("b", "2026-12-26T05:30:00+01:00", "old", "operator", "postgresql"),
      createSnapshot("a", "2026-12-25T03:00:00Z", "new", "schedule"),
    ]),
  );

  test("groups backups by cluster and sorts them by UTC time", () => {
    assert.equal(
      formatBackupTable(snapshots),
      `cluster acme (postgresql, data old)
  bbbbbbbb  2026-12-26 04:30:00 UTC  manual

cluster acme (galera, data new)
  aaaaaaaa  2026-12-25 03:00:00 UTC  scheduled
  cccccccc  2026-12-26 05:00:00 UTC  before a restore`,
    );
  });

  test("finds a backup by its exact ID, and rejects a backup of a different engine", () => {
    assert.equal(findBackupById("aaaaaaaa", snapshots, "galera").why, "schedule");
    assert.throws(
      () => findBackupById("latest", snapshots, "galera"),
      /Backup latest does not exist\. Available backups:\n[^]*aaaaaaaa/,
    );
    assert.throws(
      () => findBackupById("bbbbbbbb", snapshots, "galera"),
      /is from postgresql, but this cluster runs galera/,
    );
  });
});

describe("restoring a store", () => {
  async function restoreStore(answers: Record<string, string | number>): Promise<string> {
    const { nodes, asked } = await createFakeNodes({ "r1 part": "writer", "r2 part": "taker", ...answers }, "redis");
    const how = { skipTestRestore: false, discard: false, log: () => undefined, signal: new AbortController().signal };
    const said = await restoreFromBackup(nodes, "ID", how).then(() => "done", String);
    return `${asked.join(", ")}: ${said}`;
  }

  test("blocks and reopens client access on each server", async () =>
    assert.equal(
      await restoreStore({}),
      "r2 try ID, r1 shut, r1 disconnect, r2 disconnect, r1 replace ID, r2 follow: done",
    ));

  for (const [what, answers, words] of [
    [
      "reopens access if the failed restore changed nothing",
      { "r1 replace ID": 3 },
      /r1 resume, r2 follow: [^]*can connect again/,
    ],
    [
      "keeps clients locked out if the data is partly loaded",
      { "r1 replace ID": 1 },
      /replace ID: [^]*stay locked out/,
    ],
    [
      "keeps clients locked out if any server was already locked",
      { "r2 part": "taker\nshut", "r1 replace ID": 3 },
      /replace ID: [^]*stay locked out/,
    ],
    [
      "reports a server on which access cannot be reopened",
      { "r2 follow": 255 },
      /still locked out of r2\. .*--reopen/,
    ],
    [
      "tells the operator when to check again if the connection to the writer is lost",
      { "r1 replace ID": 255 },
      /ten minutes after/,
    ],
  ] as const)
    test(what, async () => assert.match(await restoreStore(answers), words));

  test("names the stack key to set if the store has no backups", () =>
    assert.rejects(createFakeNodes({}, "mongodb"), /stores.mongodb.backup: true/));

  test("selects a store's latest backup independently of the database engine", () => {
    const all = ["galera", "redis"].map((id) => ({
      id,
      engine: id,
      data: id,
      time: new Date(),
      cluster: "",
      why: "schedule",
      database: "app",
    }));
    assert.deepEqual(
      [...selectLatestBackups(all), ...selectLatestBackups(all, "redis"), ...selectLatestBackups(all, "mongodb")],
      all,
    );
    assert.equal(findBackupById("redis", all, "galera"), all[1]);
  });
});
