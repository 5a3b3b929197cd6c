import assert from "node:assert/strict";
import { test } from "node:test";
import { runBackupCommand, requireNodeWithRole } from "../../../operations/backup/nodes";
import { until } from "../../../clients/poll";
import { assertDone, assertRefused } from "../harness/databases";
import { ROWS } from "./dialects";
import { KEEPER, REPOSITORY } from "./backupHost";
import { idIn, type World } from "./backupSite";

/** Tests enabling backups on a running cluster, and restoring lost data. Each test builds on the previous one. */
export function everyday(world: () => World): void {
  let id: string;
  let everything: string;

  test("a backup host with the wrong host key is refused; with the right key, the repository is created without a database restart", async () => {
    const { cluster, dialect, keeper } = world();
    assert.equal(await world().ask(dialect.schema), "");
    assertDone(await cluster.servers[await cluster.writer()]!.run(dialect.operator, dialect.added));
    everything = await world().ask(dialect.everything);
    assert.ok(everything.split("\n").length > ROWS, everything);
    const pids = () => Promise.all(cluster.servers.map((each) => each.output("pgrep -o -x 'mariadbd|postgres'")));
    const before = await pids();
    await world().wants({ hostKey: await keeper.output("cat /root/key.pub") });
    assertRefused(
      await world().push(),
      new RegExp(`Cannot back up to acme@${KEEPER}:${REPOSITORY}: Host key verification failed`),
    );
    await world().wants();
    assert.match(assertDone(await world().push()).stdout, /created a new repository/);
    assert.deepEqual(await pids(), before);
  });

  test("the three timers take exactly one backup, on a node other than the writer", async () => {
    const nodes = await world().nodes();
    assert.notEqual(requireNodeWithRole("taker", nodes), requireNodeWithRole("writer", nodes));
    for (let round = 0; round < 2; round++) {
      assert.equal(await world().tick(), "");
      assert.equal((await world().snapshots()).length, 1);
    }
    id = (await world().snapshots())[0]!.id;
    const look = await runBackupCommand(requireNodeWithRole("writer", nodes), "look");
    assert.ok(Date.now() / 1000 - Number(/^newest (\d+)$/m.exec(look)?.[1]) < 600, look);
    assert.equal(await world().keeper.output(`grep -rl -e Zoë -e 'line items' ${REPOSITORY} || :`), "");
  });

  test("`check` restores a backup into a scratch instance, counts the rows of every table, and cleans up", async () => {
    const taker = requireNodeWithRole("taker", await world().nodes());
    const said = await runBackupCommand(taker, `check ${id}`);
    assert.match(said, new RegExp(`^ +${ROWS} rows +\\w{16} +\\S*orders$`, "m"));
    assert.match(said, /^ +3 rows +\w{16} +\S*line items"?$/m);
    assert.match(said, /^ +0 rows +0{16} +\S*none"?$/m);
    const left =
      "ls -d /var/lib/ha-cluster-scratch /var/lib/ha-cluster/backup/work 2>/dev/null; pgrep -f 'ha-cluster-[s]cratch/' || :";
    assert.equal(await world().machine(taker).output(left), "");
  });

  test("a backup with a flipped bit is refused without affecting applications", async () => {
    await world().damaged(async () => {
      await assert.rejects(
        world().restore(id),
        /Cannot read backup \w+: .*verification failed[^]*\nNothing was changed/,
      );
      assert.equal(await world().ask("SELECT COUNT(*) FROM orders"), `${ROWS}`);
    });
  });

  test("a restore closes application sessions, backs up the current data, and restores every row", async () => {
    const { dialect } = world();
    assert.equal(
      await world().ask(
        "DELETE FROM orders WHERE id > 9; CREATE TABLE later (id INT PRIMARY KEY); INSERT INTO later VALUES (7);",
      ),
      "",
    );
    const session = world().ask(dialect.stays);
    const writer = requireNodeWithRole("writer", await world().nodes());
    await until(
      "the application's session to open",
      () =>
        world()
          .machine(writer)
          .output(
            "ss -Htn state established '( sport = :3306 or sport = :5432 )' | grep -wF " +
              world().cluster.planned.internal,
          ),
      Boolean,
    );
    const said = await world().restore(id, { untried: false });
    assert.match(await session, /Lost connection|was killed|terminating connection/);
    assert.equal(await world().ask(dialect.everything), everything);
    assert.match(await world().ask("SELECT * FROM later"), /exist/);
    assert.equal(await world().ask("INSERT INTO orders (words) VALUES ('after')"), "");

    const before = idIn(said);
    await runBackupCommand(writer, `beside ${before}`);
    assert.equal(await world().ask("SELECT id FROM later", `app_${before}`), "7");
    await assert.rejects(runBackupCommand(writer, `beside ${before}`), /Database app_\w+ already exists/);
    assert.equal(await world().ask("SELECT COUNT(*) FROM orders"), `${ROWS + 1}`);
  });
}
