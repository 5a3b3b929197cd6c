import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { assertDone } from "../harness/databases.ts";
import { Site } from "../harness/site.ts";
import { ImportSite } from "./importSite.ts";
import { SOURCES } from "./sources.ts";

const SCHEMA = String.raw`\c postgres
DROP DATABASE shop;
CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US';
\c shop
CREATE SCHEMA extensions; CREATE EXTENSION pg_trgm SCHEMA extensions;
CREATE TABLE guests (name text); CREATE INDEX ON guests USING gin (name extensions.gin_trgm_ops);
INSERT INTO guests VALUES ('Zoe'), ('bob'), ('Émile'), ('apple');
CREATE FUNCTION wipe() RETURNS void LANGUAGE sql SECURITY DEFINER AS 'DELETE FROM public.guests';
CREATE FUNCTION unguarded() RETURNS int SECURITY DEFINER RETURN 1;
REVOKE ALL ON FUNCTION wipe, extensions.show_limit FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC; REVOKE ALL ON DATABASE shop FROM PUBLIC;
ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
CREATE TABLE tenants (id int); ALTER TABLE tenants ENABLE ROW LEVEL SECURITY;
ALTER DATABASE shop SET search_path = public, extensions; ALTER DATABASE shop SET log_statement = 'ddl';
CREATE PUBLICATION everything FOR ALL TABLES;
CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE EVENT TRIGGER note ON ddl_command_end EXECUTE FUNCTION note(); ALTER EVENT TRIGGER note DISABLE;`;
const SORTED_NAMES = "SELECT string_agg(name, ' ' ORDER BY name), similarity('a', 'a') FROM guests";

let site: Site;
let target: ImportSite;

async function dump(options: string): Promise<Buffer> {
  return Buffer.from(
    await target.cluster.balancer.output(`${SOURCES["postgresql"]!.dump} ${options} | base64`),
    "base64",
  );
}

async function assertOriginalBehavior(): Promise<void> {
  assert.match(await target.queryAs("guest", "app", "SELECT wipe()"), /permission denied for function wipe/);
  assert.equal(await target.queryAs("guest", "app", SORTED_NAMES), "apple bob Émile Zoe|1");
  const readPublicRights = `BEGIN; CREATE FUNCTION later() RETURNS int RETURN 1;
SELECT has_function_privilege('public', 'later()', 'EXECUTE'), has_database_privilege('public', 'app', 'CONNECT'); ROLLBACK`;
  assert.equal(await target.query(readPublicRights), "f|f");
}

before(async () => {
  site = Site.open();
  target = new ImportSite(site, "postgresql");
  target.cluster.keys = { ...target.cluster.keys, extensions: ["pg_trgm"] };
  target.configureUsers([], { guest: { reads: ["app"] } });
  await target.buildSingleServer(site);
  const { start, client } = SOURCES["postgresql"]!;
  await target.cluster.balancer.output(start);
  assertDone(await target.cluster.balancer.run(client, SCHEMA));
});
after(() => site.close());

test("an import into the empty database needs a confirmation if it loses the sort order or weakens row security", async () => {
  const options = { replace: false, confirm: () => Promise.resolve(false) };
  const [locale, table] = ["CREATE DATABASE shop LOCALE = 'C';", "CREATE TABLE tenants (id int);"];
  const importLines = (...lines: string[]) =>
    target.import([...lines, SOURCES["postgresql"]!.endMarker, ""].join("\n"), options);
  await assert.rejects(importLines(table), /not confirmed/);
  await assert.rejects(importLines(locale, table, "ALTER TABLE tenants ENABLE ROW LEVEL SECURITY;"), /not confirmed/);
  assert.match(await importLines(locale, table), /^Imported /m);
});

test("an import keeps the locale, settings, revoked privileges and the schemas of extensions", async () => {
  assert.match(await target.import(await dump("--format=tar")), /WARNING: line \d+: skipped a setting .*log_statement/);
  await assertOriginalBehavior();
});

test("the differences are printed before the question whether to replace the data", async () => {
  const lines: string[] = [];
  const options = { print: (line: string) => lines.push(line), confirm: () => Promise.resolve(false) };
  await assert.rejects(target.import(await dump(""), options), /not confirmed/);
  for (const text of [
    "no locale",
    "event trigger note",
    "a publication",
    "show_limit",
    "tenants.*row security",
    "unguarded",
  ])
    assert.match(lines.join("\n"), new RegExp(`^WARNING: .*${text}`, "m"));
});

test("the behavior stays the same after a deployment, a backup and a restore", async () => {
  const { id, output } = await target.deployAndBackUp();
  assert.doesNotMatch(output, /WARNING/);
  assert.equal(await target.query("SELECT wipe()"), "");
  await target.restore(id, { discard: true, skipTestRestore: false });
  await assertOriginalBehavior();
});

test("an export is exact whatever the database's output settings, and omits ha-cluster's tables", async () => {
  const create = `CREATE TABLE meters AS SELECT 1234567::real a, 0.1::float8 + 0.2 b, date '2026-02-01' c, interval '-1 day +2 hours' d;
CREATE TABLE ha_cluster_sessions (id int); ALTER DATABASE app SET extra_float_digits = -3;
ALTER DATABASE app SET datestyle = 'SQL, DMY'; ALTER DATABASE app SET intervalstyle = sql_standard`;
  assert.equal(await target.query(create), "");
  const exported = await target.cluster.servers[0]!.output(
    "/opt/ha-cluster/backup.sh --engine postgresql export live | gzip -d",
  );
  assert.match(exported, /^1\.234567e\+06\t0\.30000000000000004\t2026-02-01\t-1 days \+02:00:00$/m);
  assert.doesNotMatch(exported, /ha_cluster_sessions/);
});

test("a backup is restored although a child table inherited a column after its own", async () => {
  const create = `CREATE TABLE parent (a int); CREATE TABLE child (c int) INHERITS (parent); ALTER TABLE parent ADD b int;
INSERT INTO child (a, b, c) VALUES (1, 2, 3)`;
  assert.equal(await target.query(create), "");
  await target.restore((await target.deployAndBackUp()).id, { discard: true, skipTestRestore: false });
  assert.equal(await target.query("SELECT a, b, c FROM child"), "1|2|3");
});
