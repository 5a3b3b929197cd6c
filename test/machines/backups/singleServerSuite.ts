import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ROOT } from "../../../dev/harness/lab/paths.ts";
import { until } from "../../../clients/process/poll.ts";
import { type RestoreSelection, selectRestoreSource } from "../../../commands/restore/selectRestoreSource.ts";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { ImportSite } from "../imports/importSite.ts";
import { PASSWORD, REPOSITORY } from "./backupHost.ts";
import { EARLIER_RELEASES, parseBackupId } from "./backupSite.ts";

const WIDE_COLUMNS = Array.from({ length: 60 }, (_, index) => `c${index} CHAR(200) CHARACTER SET latin1`).join();

/** For each engine, a schema that loads only with the settings. */
const DEMANDING_SCHEMAS: Record<string, { settings: object; sql: string }> = {
  galera: {
    settings: { innodb_strict_mode: false, event_scheduler: true },
    sql: `CREATE TABLE wide (id INT PRIMARY KEY, ${WIDE_COLUMNS});`,
  },
  // The locks stand in for those of a dump of many tables, which would take minutes to create.
  postgresql: {
    settings: { max_locks_per_transaction: 512 },
    sql: `CREATE FUNCTION public.lock_many() RETURNS bigint RETURN (SELECT count(pg_advisory_xact_lock(n)) FROM generate_series(1, 60000) n);
CREATE TABLE public.locking (id int CHECK (public.lock_many() > 0)); INSERT INTO public.locking VALUES (1);`,
  },
};

const REPAIR_STEPS = [
  .../^## Repair the repository\n[^]*?^## /m
    .exec(readFileSync(join(ROOT, "docs", "backups.md"), "utf8"))![0]
    .matchAll(/```\n([^]*?)```/g),
].map(([, block]) => block!.replace("/srv/backups/acme", REPOSITORY));

/** Tests of temporary instances and of an append-only repository, which need only one database server. */
export function registerSingleServerBackupTests(engine: string): void {
  const { settings, sql } = DEMANDING_SCHEMAS[engine]!;
  let site: Site;
  let target: ImportSite;
  let backupId: string;

  const onServer = (script: string) => target.cluster.servers[0]!.output(script);
  const runBackupScript = (args: string) => onServer(`/opt/ha-cluster/backup.sh ${args}`);

  /** Restores a copy, and returns its posts and the output. */
  async function restoreCopy(selection: RestoreSelection): Promise<{ posts: string; output: string }> {
    const lines: string[] = [];
    const { id } = await selectRestoreSource(await target.nodes(), engine, { ...selection, asCopy: true }, (line) =>
      lines.push(line),
    );
    await runBackupScript(`beside ${id}`);
    return { posts: await target.query("SELECT id FROM posts ORDER BY id", `app_${id}`), output: lines.join("\n") };
  }

  /** Runs the backup service, and waits for the check that it may start. @returns the backup status */
  async function runTimer(): Promise<string> {
    await target.runScheduledBackups();
    const readState = () => onServer("systemctl is-active ha-cluster-backup-check || :");
    await until("the check to end", readState, (state) => state === "inactive", { seconds: 120, intervalMs: 1000 });
    return runBackupScript("look");
  }

  before(async () => {
    site = Site.open();
    target = new ImportSite(site, engine);
    target.cluster.keys = { ...target.cluster.keys, settings };
    await target.bootBackupHost(site);
    await target.authorizeKey(`restrict,command="rclone serve restic --stdio --append-only ${REPOSITORY}"`);
    await target.configureDefaultBackup({ appendOnly: true });
    await target.buildSingleServer(site);
    await target.stopTimers();
    await target.useFastKey();
  });
  after(() => site.close());

  test("an import and a copy of a physical backup load a schema that needs database.settings", async () => {
    await target.import(`${sql}\nCREATE TABLE posts (id INT PRIMARY KEY); INSERT INTO posts VALUES (1);\n`, {
      skipEndCheck: true,
    });
    backupId = parseBackupId(await runBackupScript("now"));
    assert.equal(await target.query("INSERT INTO posts VALUES (2)"), "");
    await runBackupScript("send");
    const { posts, output } = await restoreCopy({ from: backupId });
    assert.equal(posts, "1");
    assert.match(output, /log reaches further than this backup.*--at latest/);
  });

  if (engine === "galera")
    test("the writer keeps passing the load balancers' check while its own backup desyncs it", async () => {
      const check = `/opt/ha-cluster/ask.sh http ${target.cluster.address(0)} 9200 /synced 3 >/run/answer 2>&1`;
      const checkWhileLocked = `mariadb <<'SQL'
BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT; DO SLEEP(2);
system ${check}
SQL`;
      assert.match(await onServer(`${checkWhileLocked}\ncat /run/answer`), /not synced: Donor/);
      await until(
        "the node to be synced again",
        () => runBackupScript("part"),
        (flags) => flags.includes("writer"),
      );
      const wrapper = "/usr/bin/mariadb-backup";
      await target.cluster.servers[0]!.run(
        `rm /run/answer && mv ${wrapper} ${wrapper}.real && cat >${wrapper} && chmod +x ${wrapper}`,
        `#!/bin/sh\n${checkWhileLocked.replace("mariadb", "mariadb >&2")}\nexec ${wrapper}.real "$@"\n`,
      );
      await runBackupScript("now").finally(() => onServer(`mv ${wrapper}.real ${wrapper}`));
      assert.match(await onServer("cat /run/answer"), /^synced$/m);
    });

  test("--at latest includes a write from the second of the last upload", async () => {
    const nodes = await target.nodes();
    // Pretends that the upload below was the server's last.
    const [node] = nodes.reachable;
    const reachable = [{ ...node!, run: (args: string) => node!.run(args === "send" ? "part" : args) }];
    await onServer(`${target.dialect.adminClient} <<'SQL' && /opt/ha-cluster/backup.sh send
${engine === "galera" ? "USE app; DO SLEEP(1 - MICROSECOND(NOW(6)) / 1e6)" : "\\c app\nSELECT pg_sleep(1 - extract(epoch FROM now()) % 1)"};
INSERT INTO posts VALUES (3);
SQL`);
    const { id } = await selectRestoreSource(
      { ...nodes, reachable },
      engine,
      { time: "latest", asCopy: true },
      () => undefined,
    );
    assert.match(await runBackupScript(`try ${id}`), /^ *3 rows +\w+ +\S*posts$/m);
  });

  if (engine === "postgresql")
    test("an import names the function that needs a search path, and the fix works", async () => {
      const dump = (
        fix: string,
      ) => `SELECT pg_catalog.set_config('search_path', '', false); SET check_function_bodies = false;
CREATE EXTENSION unaccent WITH SCHEMA public;
CREATE FUNCTION public.plain(text) RETURNS text LANGUAGE sql IMMUTABLE AS 'select unaccent($1)';
${fix}
CREATE TABLE public.names (name text, plain text GENERATED ALWAYS AS (public.plain(name)) STORED);
INSERT INTO public.names VALUES ('é');\n`;
      const error = await target.import(dump(""), { skipEndCheck: true }).catch(String);
      const [fix] = /ALTER FUNCTION "plain" SET search_path = public$/m.exec(error) ?? assert.fail(error);
      await target.import(dump(`SET search_path = public; ${fix}; SET search_path = '';`), { skipEndCheck: true });
      assert.equal(await target.query("SELECT plain FROM names"), "e");
    });

  test("the daily check writes nothing to the repository, and does not wait for a backup", async () => {
    assert.doesNotMatch(await runTimer(), /^damaged/m);
    assert.match(await onServer("journalctl -u ha-cluster-backup-check"), /no errors in its structure/);
    const listFiles = () => target.backupHost.output(`find ${REPOSITORY} -printf '%p %T@\\n' | sort | cksum`);
    const files = await listFiles();
    await onServer("flock /var/lib/ha-cluster/backup/lock /opt/ha-cluster/backup.sh check-repository");
    assert.equal(await listFiles(), files);
  });

  test("a lost file is reported while backups continue, until the manual's repair", async () => {
    await target.backupHost.output(`rm $(ls -S ${REPOSITORY}/data/*/* | head -n 1)`);
    await onServer("touch -d '-1 day' /var/lib/ha-cluster/backup/checked");
    for (let run = 1; run < 3; run++) assert.doesNotMatch(await runTimer(), /^damaged/m);
    assert.match(await runTimer(), /^damaged pack \w+: does not exist/m);
    assert.match(await runBackupScript("now"), /: taken .*\nWARNING: the repository is damaged/);

    const script = `cd && cat >PASSWORD\n${REPAIR_STEPS.join("\n")}`;
    await target.backupHost.run("cat >/home/acme/repair", script);
    const { stdout } = await target.backupHost.run(
      "runuser -u acme -- env HOME=/home/acme sh /home/acme/repair",
      PASSWORD,
    );
    const damaged = stdout.match(/^[0-9a-f]{64}$/gm) ?? assert.fail(stdout);
    assertDone(await target.restic(`forget ${damaged.join(" ")}`));
    const id = parseBackupId(await runBackupScript("now"));
    assert.match(await runBackupScript(`try ${id}`), /the data files are intact/);
    await onServer("touch -d '-1 hour' /var/lib/ha-cluster/backup/check-failures");
    assert.doesNotMatch(await runTimer(), /^damaged/m);
  });

  test("a dump that each earlier release took is restored with every row", async () => {
    const { schema, selectAll } = target.dialect;
    assert.equal(await target.query(schema), "");
    for (const release of Object.keys(EARLIER_RELEASES) as (keyof typeof EARLIER_RELEASES)[]) {
      assert.equal(await target.query(`UPDATE orders SET words = '${release}' WHERE id = 7`), "");
      const rows = await target.query(selectAll);
      const id = parseBackupId(await target.runEarlierRelease(release, target.cluster.servers[0]!, "now"));
      assert.equal(await target.query("DELETE FROM orders WHERE id > 5; DROP VIEW dear"), "");
      await target.restore(id, { discard: true });
      assert.equal(await target.query(selectAll), rows, release);
    }
  });
}
