import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { until } from "../../../clients/process/poll.ts";
import { temporaryFolder } from "../../support/folder.ts";
import { countLostWrites } from "../../support/monitors/writes.ts";
import { appShellIn } from "../harness/application.ts";
import { removeLeftovers } from "../harness/leftovers.ts";
import { cluster, lab, openTestStack, runCli, stackFile } from "../harness/support.ts";

const ENGINES = {
  postgresql: {
    client: "PGPASSWORD=$DATABASE_PASSWORD psql -XqtAw -h $DATABASE_HOST -U $DATABASE_USER app -c",
    rows: "generate_series(1, 4000)",
    listDaemons: "pgrep -x 'etcd|patroni' && pgrep -f ': [c]heckpointer'",
  },
  galera: {
    client: "MYSQL_PWD=$DATABASE_PASSWORD mariadb -N -h $DATABASE_HOST -u $DATABASE_USER app -e",
    rows: "seq_1_to_4000",
    listDaemons: "pgrep -x mariadbd",
  },
};

for (const [engine, { client, rows, listDaemons }] of Object.entries(ENGINES))
  describe(`full disks under ${engine}`, () => {
    const folder = temporaryFolder();
    const file = stackFile().set("database", { engine });
    const opened = () => openTestStack(file, folder.path);
    const asApplication = appShellIn("dc1");
    const query = async (sql: string) => (await asApplication(`${client} "${sql}" 2>&1 || :`)).trim();
    const onDatabases = (script: string) => Promise.all(cluster.databases.map((name) => lab.sshOrThrow(name, script)));

    before(async () => {
      await removeLeftovers();
      await (await opened()).up();
    });
    after(async () => {
      folder.remove();
      await removeLeftovers();
    });

    test("steady writes stop at the reserve, and resume after a resize to a larger flavor", async (t) => {
      assert.equal(await query("CREATE TABLE big (id SERIAL PRIMARY KEY, words TEXT)"), "");
      const daemons = await onDatabases(listDaemons);
      const lost = await countLostWrites(t, engine, asApplication, async () => {
        // Stands in for a year of growth.
        await onDatabases("fallocate -l $(($(df -m --output=avail /var/lib | tail -n 1) - 700))M /var/lib/grown");
        const insert = () => query(`INSERT INTO big (words) SELECT repeat('x', 1000) FROM ${rows}`);
        await until("writes to be refused", insert, (said) => /read-only/.test(said), { seconds: 240, intervalMs: 1 });
        assert.ok(Number(await query("SELECT count(*) FROM big")) > 0);
        const { code, stdout } = await runCli("verify", await opened());
        assert.notEqual(code, 0);
        assert.match(stdout, /disk reserve.*writes are refused/s);
        assert.match((await runCli("status", await opened())).stdout, /writes are refused: the disk of .* is full/);
        assert.deepEqual(await onDatabases(listDaemons), daemons);

        file.set("database.flavor", "m1.medium");
        await (await opened()).up();
      });
      assert.equal(lost, 0);
    });
  });
