import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { formatBackupTable, parseBackups, selectLatestBackups } from "../../../../commands/backup/list.ts";
import type { BackupNodes } from "../../../../commands/backup/nodes.ts";
import { restorePhysicalBackup } from "../../../../commands/restore/restorePhysical.ts";
import { RestoreSelectionError, selectRestoreSource } from "../../../../commands/restore/selectRestoreSource.ts";

const SNAPSHOTS = JSON.stringify(
  ["/dump-blog.sql", "/physical"].map((path, index) => ({
    ...{ id: `${index}`.repeat(64), time: `2026-12-2${index}T03:00:00Z`, hostname: "acme", paths: [path] },
    tags: ["engine=galera", "data=d", "why=schedule"],
  })),
);
const OUTPUTS: Record<string, string> = { databases: "app blog", save: "backup 5afe5afe: taken", list: SNAPSHOTS };

/** @param exitCodes the exit code of each "SERVER COMMAND" that fails */
function createNodes(exitCodes: Record<string, number> = {}, flags = ["writer"], errors: string[] = []) {
  const steps: string[] = [];
  const reachable = ["db1", "db2", "db3"].map((name) => ({
    name,
    flags: name === "db1" ? flags : [],
    run: (args: string) => {
      const command = args.replace("physical ", "");
      steps.push(`${name} ${command}`);
      return Promise.resolve({
        code: exitCodes[`${name} ${command}`] ?? 0,
        stdout: OUTPUTS[command] ?? "",
        stderr: "",
      });
    },
  }));
  return { nodes: { reachable, errors } satisfies BackupNodes, steps };
}

async function restore({ nodes, steps }: ReturnType<typeof createNodes>, discard = false) {
  const settings = { discard, skipTestRestore: false, log: () => undefined, signal: new AbortController().signal };
  const result = await restorePhysicalBackup(nodes, { id: "x" }, settings).then(() => "done", String);
  return `${steps.join(", ")}\n${result}`;
}

describe("a physical restore", () => {
  test("loads and saves before the lockout, erases the other nodes once the first one runs, and reopens with two nodes", async () => {
    assert.match(
      await restore(createNodes()),
      /^db1 stage x, db1 save, .*db1 shut, .*blog shut, .*db1 complete 5afe5afe, db1 send, .*db1 install x, db2 erase, db3 erase, db2 join, db1 open, db3 join, .*db3 archive\ndone/,
    );
  });

  test("is refused if a server is unreachable, or if there is no writer to take the safety backup", async () => {
    assert.match(await restore(createNodes({}, ["writer"], ["db3 is down"])), /^\n.*\n.*needs all database servers/);
    assert.match(await restore(createNodes({}, [])), /^\n.*add --discard/);
    assert.match(await restore(createNodes({}, []), true), /db1 open.*\ndone/);
  });

  test("locks nobody out if the safety backup fails", async () => {
    assert.match(await restore(createNodes({ "db1 save": 1 })), /^db1 stage x, db1 save, db1 unstage\n[^]*--discard/);
  });

  test("takes a second safety backup if the first cannot be completed from the log", async () => {
    assert.match(await restore(createNodes({ "db1 complete 5afe5afe": 1 })), /complete 5afe5afe, db1 save, .*\ndone/);
  });

  test("reopens every database if the lockout fails", async () => {
    assert.match(
      await restore(createNodes({ "db2 disconnect": 1 })),
      /db1 resume, db1 --database blog resume, db1 unstage\n[^]*can connect again/,
    );
  });

  test("is rolled back after a failure, and keeps the lockout of an earlier restore", async () => {
    const failure = { "db1 install x": 1 };
    assert.match(await restore(createNodes(failure)), /install 5afe5afe, .*db1 open[^]*rolled back/);
    assert.match(
      await restore(createNodes(failure, ["writer", "shut blog"])),
      /db2 join, db3 join\n[^]*stay locked out/,
    );
    assert.match(
      await restore(createNodes({ ...failure, "db1 install 5afe5afe": 1 })),
      /install 5afe5afe\n[^]*rollback also failed[^]*--from 5afe5afe --all-databases --discard/,
    );
  });

  test("is not rolled back with --discard, or while the step may still be running", async () => {
    assert.match(await restore(createNodes({ "db1 install x": 1 }), true), /install x\n[^]*are unavailable/);
    assert.match(await restore(createNodes({ "db1 install x": 255 })), /install x\n[^]*are unavailable/);
  });

  test("deletes no data if a server cannot be stopped", async () => {
    assert.match(
      await restore(createNodes({ "db2 stop": 1 })),
      /send(, db1 stop, db2 stop, db3 stop){2}\n[^]*data is unchanged/,
    );
  });

  test("reports a node that cannot join, but lets applications connect", async () => {
    assert.match(
      await restore(createNodes({ "db2 join": 1 })),
      /db3 join, db1 open[^]*db2 has not rejoined[^]*were restored/,
    );
  });
});

test("a physical backup is listed for all databases, and supersedes older dumps in `backup check`", () => {
  const backups = parseBackups(SNAPSHOTS);
  assert.match(formatBackupTable(backups), /00000000 .* blog .*\n +11111111 .* all databases \(physical\)/);
  assert.deepEqual(selectLatestBackups(backups), [backups[1]]);
});

test("--database is refused for a dump", () =>
  assert.rejects(
    selectRestoreSource(createNodes().nodes, "galera", { from: "00000000", database: "app" }, () => undefined),
    RestoreSelectionError,
  ));
